//! The log of commands that keep running.

use std::io::{IsTerminal, Write};
use std::sync::{OnceLock, mpsc};
use std::time::Duration;

use tracing_appender::non_blocking::{NonBlocking, NonBlockingBuilder, WorkerGuard};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::field::MakeExt as _;
use tracing_subscriber::filter::{Directive, LevelFilter};
use tracing_subscriber::fmt::format::{Writer, debug_fn};

use crate::exit::Failure;
use crate::output::Format;

/// How many lines of the log wait for a slow reader.
const LOG_LINES_MAX: usize = 8_192;

const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

static QUEUES: OnceLock<Queues> = OnceLock::new();

#[derive(Clone, Debug)]
pub struct Queues {
    pub output: NonBlocking,
    pub notes: NonBlocking,
}

/// How the names of the modules that log begin.
const MODULES: [&str; 10] = [
    "quorate",
    "axum",
    "h2",
    "hyper",
    "opentelemetry",
    "rustls",
    "tokio",
    "tonic",
    "tower",
    "tungstenite",
];

/// A user's log filter, which silences warnings only where it says so.
pub struct Filter {
    /// For [`start`].
    pub directives: String,
    /// Describes each directive that matches nothing, and so is left out.
    pub slips: Vec<String>,
}

impl Filter {
    /// `tracing` takes any unknown word for a module, and logs nothing of modules that no directive
    /// names. So `warning` would turn the log off.
    pub fn parse(text: &str) -> Result<Self, String> {
        let describe = |why: &str| {
            format!(
                "`log_filter` is `{text}`: {why}; write a level (error, warn, info, debug, trace, \
                 off), or pairs such as `info,quorate_server=debug`"
            )
        };
        let is_level = |word: &str| word.parse::<LevelFilter>().is_ok();
        let given = text.split(',').map(str::trim).filter(|it| !it.is_empty());
        let has_level = given.clone().any(is_level);
        let (mut kept, mut slips) = (Vec::new(), Vec::new());
        for directive in given {
            (directive.parse::<Directive>()).map_err(|error| describe(&error.to_string()))?;
            let module = directive.split(['=', '[']).next().unwrap_or_default();
            // Beside a level for all, a pair may name any crate.
            let is_known = MODULES.iter().any(|it| module.starts_with(it))
                || has_level && directive.contains('=');
            match is_level(directive) || is_known && !module.contains('-') || module.is_empty() {
                true => kept.push(directive),
                false => slips.push(describe(&format!("`{module}` is no level and no module"))),
            }
        }
        if !has_level {
            kept.insert(0, "warn");
        }
        let directives = kept.join(",");
        Ok(Self { directives, slips })
    }
}

/// Writes the waiting lines when it is dropped.
pub struct Log(Option<WorkerGuard>);

impl Drop for Log {
    /// If its queue is full, the guard says so on standard output, which may be stalled too.
    fn drop(&mut self) {
        let (guard, (flushing, flushed)) = (self.0.take(), mpsc::channel::<()>());
        let flush = move || drop((guard, flushing));
        if std::thread::Builder::new().spawn(flush).is_ok() {
            let _ = flushed.recv_timeout(FLUSH_TIMEOUT);
        }
    }
}

/// A user's text in a field must not begin a line of its own.
fn write_field(
    to: &mut Writer<'_>,
    field: &tracing::field::Field,
    value: &dyn std::fmt::Debug,
) -> std::fmt::Result {
    to.write_str(&quorate_text::printable(&match field.name() {
        "message" => format!("{value:?}"),
        name => format!("{name}={value:?}"),
    }))
}

/// Logs to standard error until the result is dropped. While its reader stalls or is gone, lines
/// are dropped.
pub fn start(filter: &str, format: Format) -> anyhow::Result<Log> {
    let filter: EnvFilter = filter.parse().map_err(|error| {
        Failure::usage(format!("`log_filter` is `{filter}`: {error}"))
            .with_hint("write a level (error, warn, info, debug) or module=level pairs")
    })?;
    let (writer, log) = queued(std::io::stderr());
    let lines = tracing_subscriber::fmt()
        .log_internal_errors(false)
        .with_env_filter(filter)
        .with_writer(writer);
    match format {
        Format::Json => lines.json().flatten_event(true).init(),
        Format::Table => lines
            .fmt_fields(debug_fn(write_field).delimited(" "))
            .with_ansi(std::io::stderr().is_terminal())
            .init(),
    }
    Ok(log)
}

/// Logs the SDK's warnings about servers that it cannot reach and certificates that it cannot use.
pub fn start_for_client() -> anyhow::Result<Log> {
    let filter = "quorate_client::unreachable=warn,quorate_client::client=warn";
    start(filter, Format::Table)
}

/// Writes output and [notes](crate::output::note) through queues until the result is dropped, so
/// that a command that holds a lease does not block on a pipe that nobody reads.
pub fn queue_output() -> [Log; 2] {
    let (output, output_log) = queued(std::io::stdout());
    let (notes, notes_log) = queued(std::io::stderr());
    (QUEUES.set(Queues { output, notes })).expect("output is queued once");
    [output_log, notes_log]
}

pub fn queues() -> Option<Queues> {
    QUEUES.get().cloned()
}

fn queued(to: impl Write + Send + 'static) -> (NonBlocking, Log) {
    let (writer, guard) = NonBlockingBuilder::default()
        .buffered_lines_limit(LOG_LINES_MAX)
        .finish(to);
    (writer, Log(Some(guard)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_level_silences_warnings() {
        for (text, directives, slips) in [
            ("off", "off", 0),
            ("", "warn", 0),
            ("INFO, h2=debug", "INFO,h2=debug", 0),
            ("quorate_server=debug", "warn,quorate_server=debug", 0),
            ("info,mio=off", "info,mio=off", 0),
            ("warning", "warn", 1),
            ("level=debug,", "warn", 1),
            ("info,quorate-server=debug", "info", 1),
        ] {
            let filter = Filter::parse(text).unwrap();
            assert_eq!(
                (&*filter.directives, filter.slips.len()),
                (directives, slips)
            );
        }
        assert!(Filter::parse("quorate_server=loud").is_err());
    }
}

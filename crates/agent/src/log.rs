//! The agent's log on standard error. A reader that is gone or stalls must not stop the agent.

use std::io::{self, Write};
use std::sync::LazyLock;
use std::sync::mpsc::{Sender, SyncSender, channel, sync_channel};
use std::time::Duration;

/// How many lines wait for a stalled reader. Later ones are dropped.
const LINES_MAX: usize = 256;
/// How long a caller waits for its line to be written, so that an exit does not lose it.
const WRITE_TIMEOUT: Duration = Duration::from_millis(50);

struct Log {
    /// The writer drops each line's sender once the line is written.
    lines: SyncSender<(String, Sender<()>)>,
}

impl Log {
    fn new(mut to: impl Write + Send + 'static) -> Self {
        let (lines, queue) = sync_channel::<(String, Sender<()>)>(LINES_MAX);
        std::thread::spawn(move || {
            for (line, _written) in queue {
                let _ = to.write_all(line.as_bytes());
            }
        });
        Self { lines }
    }

    fn write(&self, line: &str) {
        let (written, wait) = channel();
        if self.lines.try_send((format!("{line}\n"), written)).is_ok() {
            let _ = wait.recv_timeout(WRITE_TIMEOUT);
        }
    }
}

/// Writes a line to standard error, without ever failing or waiting for long.
pub fn log(line: &str) {
    static STDERR: LazyLock<Log> = LazyLock::new(|| Log::new(io::stderr()));
    STDERR.write(&quorate_text::printable(line));
}

/// An error's message, followed by that of its source.
pub(crate) fn with_cause(error: &impl std::error::Error) -> String {
    match error.source() {
        Some(cause) => format!("{error}: {cause}"),
        None => error.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};

    use super::*;

    #[test]
    fn lines_wait_for_a_stalled_reader_but_their_caller_does_not() {
        let (reader, writer) = io::pipe().unwrap();
        let log = Log::new(writer);
        log.write(&"x".repeat(2 << 20));
        log.write("next");
        let second = BufReader::new(reader).lines().nth(1).unwrap();
        assert_eq!(second.unwrap(), "next");
    }
}

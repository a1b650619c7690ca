//! Runs one step of an operation: its command and then its check, or its undo command.

use std::process::Stdio;
use std::time::Duration;

use quorate_client::{NodeName, StepOrder, StepProgress};
use rustix::process::{Signal, kill_process_group};
use tokio::io::{AsyncBufReadExt, AsyncRead, BufReader};
use tokio::time::{Instant, sleep, timeout_at};

use crate::config::Recipe;
use crate::process;

/// Pause between two checks after a command.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Runs a step. The error is the text that the servers show to operators.
pub(crate) async fn run_step(
    recipe: Option<Recipe>,
    node: NodeName,
    order: StepOrder,
    progress: StepProgress,
) -> Result<(), String> {
    let recipe = recipe.ok_or_else(|| format!("the agent knows no {:?}", order.run))?;
    let until = Instant::now() + recipe.timeout().map_err(|error| error.to_string())?;
    let run =
        |words: &[String]| run_command(words.to_vec(), &node, &order, until, progress.clone());
    let what = format!("step {} of operation {}", order.step, order.operation);
    if order.undoes {
        eprintln!("{what}: undo {}", order.run);
        return match recipe.undo.is_empty() {
            true => Ok(()),
            false => run(&recipe.undo).await,
        };
    }
    if order.is_repeated && !recipe.check.is_empty() && run(&recipe.check).await.is_ok() {
        eprintln!("{what}: {} was done before", order.run);
        return Ok(());
    }
    eprintln!("{what}: {} {}", order.run, order.arguments.join(" "));
    run(&recipe.run).await?;
    while !recipe.check.is_empty() {
        match run(&recipe.check).await {
            Ok(()) => break,
            Err(why) if Instant::now() + CHECK_INTERVAL >= until => {
                return Err(format!("it is done, but the check fails: {why}"));
            }
            Err(why) => progress.say(format!("checking: {why}")),
        }
        sleep(CHECK_INTERVAL).await;
    }
    Ok(())
}

/// Kills a command with all that it started when the step is taken away.
struct ProcessGroup(u32);

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        // Fails if all of it has ended.
        let _ = kill_process_group(process::pid(self.0), Signal::KILL);
    }
}

/// Runs a command, never through a shell, and reports its output as progress.
async fn run_command(
    words: Vec<String>,
    node: &NodeName,
    order: &StepOrder,
    until: Instant,
    progress: StepProgress,
) -> Result<(), String> {
    let mut command = tokio::process::Command::from(process::dying_with_us());
    command
        .args(["__exec", "--"])
        .args(&words)
        .args(&order.arguments)
        .env("QUORATE_NODE", node.as_str())
        .env("QUORATE_OPERATION", order.operation.to_string())
        .env("QUORATE_STEP", order.step.to_string())
        .env("QUORATE_TOKEN", order.token.to_string())
        .process_group(0)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let program = words.join(" ");
    let mut child = command
        .spawn()
        .map_err(|error| format!("run `{program}`: {error}"))?;
    let _group = ProcessGroup(child.id().expect("it was not awaited yet"));
    let (out, err) = (child.stdout.take(), child.stderr.take());
    let ended = async {
        let (_, last, status) = tokio::join!(
            last_line(out.expect("piped"), &progress),
            last_line(err.expect("piped"), &progress),
            child.wait()
        );
        (last, status)
    };
    match timeout_at(until, ended).await {
        Ok((_, Ok(status))) if status.success() => Ok(()),
        Ok((last, Ok(status))) => Err(format!("`{program}` ended with {status}: {last}")),
        Ok((_, Err(error))) => Err(format!("wait for `{program}`: {error}")),
        Err(_) => Err(format!("`{program}` took too long")),
    }
}

async fn last_line(from: impl AsyncRead + Unpin, progress: &StepProgress) -> String {
    let mut lines = BufReader::new(from).lines();
    let mut last = String::new();
    while let Ok(Some(line)) = lines.next_line().await {
        progress.say(line.clone());
        last = line;
    }
    last
}

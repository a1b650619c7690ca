//! Runs the program under test, and waits for what it does.

use std::path::Path;
use std::process::{Command, Output};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

/// The program under test. It dies with the test.
pub(crate) fn quorate() -> Command {
    quorate_kit::quorate_at(env!("CARGO_BIN_EXE_quorate"))
}

/// The result of a finished command.
#[derive(Debug)]
pub(crate) struct Said {
    pub(crate) code: i32,
    pub(crate) out: String,
    pub(crate) err: String,
}

pub(crate) fn said(output: &Output) -> Said {
    let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).expect("output is UTF-8");
    Said {
        code: output.status.code().unwrap_or(-1),
        out: text(&output.stdout),
        err: text(&output.stderr),
    }
}

pub(crate) fn run(command: &mut Command) -> Said {
    said(&command.output().expect("the binary runs"))
}

/// Writes an executable file, through another process. A child that some other test forks would
/// inherit this one's descriptor, and running the file would fail with "text file busy".
pub(crate) fn install_program(from: impl AsRef<Path>, to: &Path) {
    run(Command::new("install").arg(from.as_ref()).arg(to)).ok();
}

/// Like [`install_program`], from a text.
pub(crate) fn install_script(text: &str, to: &Path) {
    let source = to.with_extension("source");
    std::fs::write(&source, text).unwrap();
    install_program(source, to);
}

impl Said {
    /// The output of a command that must succeed.
    #[track_caller]
    pub(crate) fn ok(self) -> String {
        assert_eq!(self.code, 0, "{self:?}");
        self.out
    }

    /// Checks the exit code of a failure, that its message contains `needle`, and that the hint has
    /// its own line.
    #[track_caller]
    pub(crate) fn fails(&self, code: i32, needle: &str) {
        assert_eq!(self.code, code, "{self:?}");
        assert!(self.err.contains(needle), "{needle:?} is not in {self:?}");
        assert_eq!(self.out, "", "{self:?}");
    }

    #[track_caller]
    pub(crate) fn hints(&self, needle: &str) {
        let hint = self.err.lines().find(|line| line.starts_with("hint: "));
        assert!(
            hint.is_some_and(|hint| hint.contains(needle)),
            "{needle:?} is not hinted at in {self:?}"
        );
    }
}

/// Polls until something holds, if there is nothing to await.
#[track_caller]
pub(crate) fn eventually<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let begin = Instant::now();
    loop {
        let looked = Instant::now();
        if let Some(found) = look() {
            return found;
        }
        assert!(
            begin.elapsed() < Duration::from_secs(30),
            "{what}: not so after 30 s"
        );
        // A look that starts a process must leave the processors to those that it waits for.
        let pause = 3 * looked.elapsed();
        std::thread::sleep(pause.clamp(Duration::from_millis(10), Duration::from_millis(200)));
    }
}

pub(crate) fn signal(id: u32, signal: Signal) {
    let pid = Pid::from_raw(i32::try_from(id).expect("process ids fit")).expect("not zero");
    kill_process(pid, signal).expect("the process is there");
}

/// Whether a process exists and is not a zombie.
pub(crate) fn is_alive(id: u32) -> bool {
    let Ok(stat) = std::fs::read_to_string(format!("/proc/{id}/stat")) else {
        return false;
    };
    let state = stat
        .rsplit_once(')')
        .and_then(|(_, rest)| rest.split_whitespace().next().map(str::to_owned));
    state.is_some_and(|state| state != "Z" && state != "X")
}

pub(crate) fn children(parent: u32) -> Vec<u32> {
    let path = format!("/proc/{parent}/task");
    let tasks = std::fs::read_dir(path).into_iter().flatten().flatten();
    let lists = tasks.filter_map(|task| std::fs::read_to_string(task.path().join("children")).ok());
    lists
        .flat_map(|list| {
            list.split_whitespace()
                .map(|id| id.parse().unwrap())
                .collect::<Vec<u32>>()
        })
        .collect()
}

/// A process that is killed when the test ends.
pub(crate) struct Process(pub(crate) quorate_kit::Process);

impl Process {
    pub(crate) fn spawn(command: &mut Command) -> Self {
        Self(quorate_kit::Process::spawn(command).expect("the binary starts"))
    }

    pub(crate) fn id(&self) -> u32 {
        self.0.id()
    }

    pub(crate) fn signal(&self, what: Signal) {
        signal(self.id(), what);
    }

    pub(crate) fn wait(&mut self) -> i32 {
        use std::os::unix::process::ExitStatusExt;
        let status = eventually("the process ends", || {
            self.0.try_wait().expect("it is ours")
        });
        status
            .code()
            .unwrap_or_else(|| -status.signal().unwrap_or(0))
    }

    /// `kill -9`.
    pub(crate) fn kill(&mut self) {
        self.0.kill().expect("it is ours");
        self.0.wait().expect("it is ours");
    }
}

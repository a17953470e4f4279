//! Terminates a process whose final message has no reader. Unlike the log, that message is written directly to standard
//! error, and a replica that blocks there neither serves nor is restarted.

use std::convert::Infallible;
use std::panic::{set_hook, take_hook};
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::time::Duration;

/// Long enough for a backtrace on a busy machine.
const WRITING_MAX: Duration = Duration::from_secs(10);

/// The exit code of a panic in `main`.
const PANIC_CODE: i32 = 101;

/// Installs a panic hook that terminates the process if a panic cannot be reported, even one that would have been
/// caught.
pub fn watch_panics() {
    let usual = take_hook();
    set_hook(Box::new(move |panic| {
        let _until_reported = arm(PANIC_CODE);
        usual(panic);
    }));
}

/// Ensures that the process exits with this code, even if it cannot write the reason.
pub fn watch_exit(code: i32) {
    std::mem::forget(arm(code));
}

/// Exits unless the returned value is dropped in time.
fn arm(code: i32) -> Sender<Infallible> {
    let (armed, disarmed) = mpsc::channel();
    let watch = move || {
        if disarmed.recv_timeout(WRITING_MAX) == Err(RecvTimeoutError::Timeout) {
            std::process::exit(code);
        }
    };
    if let Err(error) = std::thread::Builder::new().name("watchdog".into()).spawn(watch) {
        tracing::warn!(%error, "failed to start the watchdog thread; this process may hang on exit if its standard error is not read");
    }
    armed
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::os::fd::OwnedFd;
    use std::os::unix::net::UnixStream;
    use std::process::Stdio;

    use clap::Parser;
    use tokio::process::Command;
    use tokio::time::{sleep, timeout};

    use super::*;

    /// Set in the watched child process, which runs the test again.
    const IS_CHILD: &str = "IS_WATCHED";

    /// The exit code of a test in a process of its own.
    async fn code_of(test: &str, errors: Stdio) -> Option<i32> {
        let mut again = Command::new(std::env::current_exe().unwrap());
        again.args([test, "--nocapture"]).env(IS_CHILD, "1").stdout(Stdio::null()).stderr(errors).kill_on_drop(true);
        timeout(6 * WRITING_MAX, again.status()).await.expect("it still waits").unwrap().code()
    }

    /// Like `code_of`, with a standard error that is full and never read.
    async fn code_if_unread(test: &str) -> Option<i32> {
        let (_unread, mut errors) = UnixStream::pair().unwrap();
        errors.set_nonblocking(true).unwrap();
        while errors.write(b"a").is_ok() {}
        errors.set_nonblocking(false).unwrap();
        code_of(test, OwnedFd::from(errors).into()).await
    }

    #[tokio::test]
    async fn a_panic_that_is_caught_ends_the_process_only_if_it_cannot_be_told() {
        if std::env::var_os(IS_CHILD).is_some() {
            watch_panics();
            std::panic::catch_unwind(|| panic!("a bug")).unwrap_err();
            return sleep(WRITING_MAX + Duration::from_secs(1)).await;
        }
        let name = "a_panic_that_is_caught_ends_the_process_only_if_it_cannot_be_told";
        assert_eq!(tokio::join!(code_of(name, Stdio::null()), code_if_unread(name)), (Some(0), Some(PANIC_CODE)));
    }

    #[derive(Parser)]
    struct Flags {
        #[command(flatten)]
        options: crate::Options,
    }

    #[test]
    fn a_replica_that_fails_ends_though_it_cannot_say_why() {
        if std::env::var_os(IS_CHILD).is_some() {
            let flags = "cell --cluster a --cell c0 --replica c0-0 --data /dev/null/a --peer-token /dev/null/a --token-key /dev/null/a \
                --client 127.0.0.1:0 --peer 127.0.0.1:0 --admin 127.0.0.1:0 --metrics 127.0.0.1:0 --peers c0-0=127.0.0.1:1";
            let error = crate::run(Flags::parse_from(flags.split_whitespace()).options).unwrap_err();
            return eprintln!("{error:#}");
        }
        let runtime = tokio::runtime::Runtime::new().unwrap();
        assert_eq!(runtime.block_on(code_if_unread("a_replica_that_fails_ends_though_it_cannot_say_why")), Some(1));
    }
}

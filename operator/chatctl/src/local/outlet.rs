//! Output that never blocks or terminates `up`, so that reconciliation continues behind a pager, a paused terminal or a
//! closed pipe.

use std::io::{self, Write};
use std::sync::mpsc::{Receiver, SyncSender, channel, sync_channel};
use std::thread;
use std::time::Duration;

/// The most writes that are queued for a slow reader. Further ones are dropped.
const WAITING_MAX: usize = 32_768;

/// How long dropping the writer waits for the queue to drain.
const END_MAX: Duration = Duration::from_secs(1);

/// Writes on a dedicated thread. Each write is either queued in full or dropped.
pub(crate) struct Outlet {
    waiting: Option<SyncSender<Vec<u8>>>,
    /// Disconnects when the thread exits.
    ended: Receiver<()>,
}

impl Outlet {
    pub(crate) fn to(mut out: impl Write + Send + 'static) -> io::Result<Self> {
        let (waiting, taken) = sync_channel::<Vec<u8>>(WAITING_MAX);
        let (running, ended) = channel();
        thread::Builder::new().spawn(move || {
            let _running = running;
            // Stops at the first error, which means that the reader has closed its end.
            taken.iter().try_for_each(|bytes| out.write_all(&bytes).and_then(|()| out.flush()))
        })?;
        Ok(Self { waiting: Some(waiting), ended })
    }

    pub(crate) fn say(&self, bytes: Vec<u8>) {
        // A full or closed queue cannot be reported anywhere.
        drop(self.waiting.as_ref().map(|waiting| waiting.try_send(bytes)));
    }
}

impl Write for Outlet {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.say(bytes.to_vec());
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for Outlet {
    fn drop(&mut self) {
        self.waiting = None;
        // Either the thread has exited, or it is blocked on the reader.
        let _either = self.ended.recv_timeout(END_MAX);
    }
}

/// Prints a line to standard error. Unlike `eprintln!`, it does not panic if the terminal is closed.
pub(crate) fn complain(text: impl std::fmt::Display) {
    drop(writeln!(io::stderr(), "chatctl: {text}"));
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use super::*;

    #[test]
    fn a_reader_that_waits_holds_nobody_up_and_gets_whole_lines() {
        let (mut reader, writer) = io::pipe().unwrap();
        let (mut outlet, line) = (Outlet::to(writer).unwrap(), format!("{}\n", "x".repeat(99)));
        (0..3 * WAITING_MAX).for_each(|_| outlet.write_all(line.as_bytes()).unwrap());
        drop(outlet);
        let mut read = String::new();
        reader.read_to_string(&mut read).unwrap();
        assert!(read.lines().all(|line| line.len() == 99));
        assert!((WAITING_MAX..2 * WAITING_MAX).contains(&read.lines().count()));
    }
}

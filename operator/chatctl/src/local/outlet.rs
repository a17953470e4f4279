//! What `up` prints never holds it up or ends it: behind a pager, a paused terminal or a closed pipe the cluster is looked after as ever.

use std::io::{self, Write};
use std::sync::mpsc::{Receiver, SyncSender, channel, sync_channel};
use std::thread;
use std::time::Duration;

/// Writes that wait for a reader; more are lost.
const WAITING_MAX: usize = 32_768;

/// For the last of them.
const END_MAX: Duration = Duration::from_secs(1);

/// Each write goes out whole or not at all, in a thread of its own.
pub(crate) struct Outlet {
    waiting: Option<SyncSender<Vec<u8>>>,
    /// Closes when the thread ends.
    ended: Receiver<()>,
}

impl Outlet {
    pub(crate) fn to(mut out: impl Write + Send + 'static) -> io::Result<Self> {
        let (waiting, taken) = sync_channel::<Vec<u8>>(WAITING_MAX);
        let (running, ended) = channel();
        thread::Builder::new().spawn(move || {
            let _running = running;
            // After an error nobody reads any more.
            taken.iter().try_for_each(|bytes| out.write_all(&bytes).and_then(|()| out.flush()))
        })?;
        Ok(Self { waiting: Some(waiting), ended })
    }

    pub(crate) fn say(&self, bytes: Vec<u8>) {
        // There is nobody to tell that nobody reads.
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
        // It has ended, or nobody reads.
        let _either = self.ended.recv_timeout(END_MAX);
    }
}

/// A line on standard error. `eprintln!` would panic when the terminal is gone.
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

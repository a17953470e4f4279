//! Output that never blocks or terminates `up`, so that reconciliation continues behind a pager, a paused terminal or a
//! closed pipe.

use std::io::{self, Write};
use std::sync::mpsc::{Receiver, SyncSender, channel, sync_channel};
use std::thread;
use std::time::Duration;

/// The most writes that are queued for a slow reader. Further ones are dropped.
const QUEUE_LEN_MAX: usize = 32_768;

/// How long dropping the writer waits for the queue to drain.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// Writes on a dedicated thread. Each write is either queued in full or dropped.
pub(crate) struct BackgroundWriter {
    queue: Option<SyncSender<Vec<u8>>>,
    /// Disconnects when the thread exits.
    exited: Receiver<()>,
}

impl BackgroundWriter {
    pub(crate) fn spawn(mut out: impl Write + Send + 'static) -> io::Result<Self> {
        let (queue, receiver) = sync_channel::<Vec<u8>>(QUEUE_LEN_MAX);
        let (running, exited) = channel();
        thread::Builder::new().spawn(move || {
            let _running = running;
            // Stops at the first error, which means that the reader has closed its end.
            receiver.iter().try_for_each(|bytes| out.write_all(&bytes).and_then(|()| out.flush()))
        })?;
        Ok(Self { queue: Some(queue), exited })
    }

    pub(crate) fn enqueue(&self, bytes: Vec<u8>) {
        // A full or closed queue cannot be reported anywhere.
        drop(self.queue.as_ref().map(|queue| queue.try_send(bytes)));
    }
}

impl Write for BackgroundWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.enqueue(bytes.to_vec());
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for BackgroundWriter {
    fn drop(&mut self) {
        self.queue = None;
        // Either the thread has exited, or it is blocked on the reader.
        let _either = self.exited.recv_timeout(DRAIN_TIMEOUT);
    }
}

/// Prints a line to standard error. Unlike `eprintln!`, it does not panic if the terminal is closed.
pub(crate) fn print_error(text: impl std::fmt::Display) {
    drop(writeln!(io::stderr(), "chatctl: {text}"));
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use super::*;

    #[test]
    fn a_stalled_reader_does_not_block_the_writer_and_gets_whole_lines() {
        let (mut reader, writer) = io::pipe().unwrap();
        let (mut background, line) = (BackgroundWriter::spawn(writer).unwrap(), format!("{}\n", "x".repeat(99)));
        (0..3 * QUEUE_LEN_MAX).for_each(|_| background.write_all(line.as_bytes()).unwrap());
        drop(background);
        let mut read = String::new();
        reader.read_to_string(&mut read).unwrap();
        assert!(read.lines().all(|line| line.len() == 99));
        assert!((QUEUE_LEN_MAX..2 * QUEUE_LEN_MAX).contains(&read.lines().count()));
    }
}

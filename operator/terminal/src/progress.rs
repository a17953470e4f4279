//! The output of a waiting command: permanent lines and, on a terminal, one status line that is redrawn.

use std::collections::BTreeSet;
use std::fmt::Arguments;
use std::io::{self, IsTerminal, Write};

use crate::output::tolerate_closed_pipe;
use crate::terminal::{ERASE, fit, width};

/// Writes progress to a terminal or a pipe. A closed pipe does not stop the operation.
#[derive(Debug)]
pub struct Progress<W> {
    out: W,
    /// Returns the current width, because a window can be resized. `None` for a pipe, where nothing can be redrawn.
    columns: Option<fn() -> usize>,
    /// The keys of the permanent lines that were printed.
    printed: BTreeSet<String>,
    /// The current status line, or for a pipe the last milestone.
    drawn: String,
}

impl Progress<io::Stdout> {
    /// Writes to this process's standard output.
    pub fn to_stdout() -> Self {
        let columns = io::stdout().is_terminal().then_some(width as fn() -> usize);
        Self::new(io::stdout(), columns)
    }
}

impl Progress<io::Sink> {
    /// Discards all output, for work that runs in the background.
    pub fn hidden() -> Self {
        Self::new(io::sink(), None)
    }
}

impl<W: Write> Progress<W> {
    fn new(out: W, columns: Option<fn() -> usize>) -> Self {
        Self { out, columns, printed: BTreeSet::new(), drawn: String::new() }
    }

    /// Prints a permanent line, once for each `key`.
    pub fn print_once(&mut self, key: &str, line: &str) -> io::Result<()> {
        if !self.printed.insert(key.to_owned()) {
            return Ok(());
        }
        match self.columns {
            Some(_) => show(&mut self.out, format_args!("{ERASE}{line}\n{}", self.drawn)),
            None => show(&mut self.out, format_args!("{line}\n")),
        }
    }

    /// Redraws the status line. For a pipe it prints a new line whenever `milestone` changes.
    pub fn draw(&mut self, line: &str, milestone: &str) -> io::Result<()> {
        let drawn = self.columns.map_or_else(|| milestone.to_owned(), |columns| fit(line, columns()));
        if drawn == self.drawn {
            return Ok(());
        }
        self.drawn = drawn;
        match self.columns {
            Some(_) => show(&mut self.out, format_args!("{ERASE}{}", self.drawn)),
            None if !line.is_empty() => show(&mut self.out, format_args!("{line}\n")),
            None => Ok(()),
        }
    }

    /// Erases the status line.
    pub fn close(&mut self) -> io::Result<()> {
        if self.columns.is_some() {
            self.drawn.clear();
            show(&mut self.out, format_args!("{ERASE}"))?;
        }
        Ok(())
    }
}

fn show(out: &mut impl Write, text: Arguments<'_>) -> io::Result<()> {
    tolerate_closed_pipe(out.write_fmt(text).and_then(|()| out.flush())).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(progress: &Progress<Vec<u8>>) -> &str {
        std::str::from_utf8(&progress.out).unwrap()
    }

    #[test]
    fn on_a_terminal_the_status_line_is_redrawn_below_the_permanent_ones() {
        let mut progress = Progress::new(Vec::new(), Some(|| 20));
        progress.draw("10 % of a long line that wraps", "10").unwrap();
        progress.print_once("split", "split c0").unwrap();
        progress.print_once("split", "split c0 again").unwrap();
        progress.close().unwrap();
        let (first, erase) = ("10 % of a long lin…", ERASE);
        assert_eq!(written(&progress), format!("{erase}{first}{erase}split c0\n{first}{erase}"));
    }

    #[test]
    fn through_a_pipe_progress_is_a_line_at_each_milestone() {
        let mut progress = Progress::new(Vec::new(), None);
        for (line, milestone) in [("11 %", "1"), ("12 %", "1"), ("21 %", "2")] {
            progress.draw(line, milestone).unwrap();
        }
        progress.close().unwrap();
        assert_eq!(written(&progress), "11 %\n21 %\n");
    }

    #[test]
    fn a_closed_pipe_is_not_an_error_but_a_full_disk_is() {
        let (_, unread) = io::pipe().unwrap();
        let mut progress = Progress::new(unread, None);
        progress.print_once("split", "split c0").unwrap();
        progress.draw("11 %", "1").unwrap();
        let full: &mut [u8] = &mut [];
        assert!(Progress::new(full, None).draw("11 %", "1").is_err());
    }
}

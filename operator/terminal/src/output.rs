//! Writes to standard output, whose reader may close it at any time, as `head` does. That is not a failure, but
//! `println!` would panic.

use std::fmt::Display;
use std::io::{self, Write};

/// Writes `text` and a newline. Returns false if the reader has closed the pipe.
///
/// # Errors
/// If the write fails for another reason, for example a full disk.
pub fn print_line(text: impl Display) -> io::Result<bool> {
    tolerate_closed_pipe(writeln!(io::stdout(), "{text}"))
}

/// Like [`print_line`], for sections that are each a list of lines.
///
/// # Errors
/// As [`print_line`].
pub fn print_sections(sections: &[Vec<String>]) -> io::Result<bool> {
    print_line(sections.concat().join("\n"))
}

pub(crate) fn tolerate_closed_pipe(written: io::Result<()>) -> io::Result<bool> {
    match written {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(false),
        written => written.map(|()| true),
    }
}

//! Writes to standard output, whose reader may close it at any time, as `head` does. That is not a failure, but
//! `println!` would panic.

use std::fmt::Display;
use std::io::{self, Write};

/// Writes `text` and a newline. Returns false if the reader has closed the pipe.
///
/// # Errors
/// If the write fails for another reason, for example a full disk.
pub fn say(text: impl Display) -> io::Result<bool> {
    is_read(writeln!(io::stdout(), "{text}"))
}

/// Like [`print_line`], for sections that are each a list of lines.
///
/// # Errors
/// As [`print_line`].
pub fn say_parts(parts: &[Vec<String>]) -> io::Result<bool> {
    say(parts.concat().join("\n"))
}

pub(crate) fn is_read(written: io::Result<()>) -> io::Result<bool> {
    match written {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(false),
        written => written.map(|()| true),
    }
}

//! Standard output, whose reader may go at any time, as `head` does: that is no failure, and `println!` would panic.

use std::fmt::Display;
use std::io::{self, Write};

/// Writes lines. False if nobody reads them any more.
///
/// # Errors
/// If they cannot be written for another reason, for example to a full disk.
pub fn say(text: impl Display) -> io::Result<bool> {
    is_read(writeln!(io::stdout(), "{text}"))
}

/// [`say`] for the parts of a view, each a list of lines.
///
/// # Errors
/// As [`say`].
pub fn say_parts(parts: &[Vec<String>]) -> io::Result<bool> {
    say(parts.concat().join("\n"))
}

pub(crate) fn is_read(written: io::Result<()>) -> io::Result<bool> {
    match written {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(false),
        written => written.map(|()| true),
    }
}

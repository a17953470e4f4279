//! The terminal: how large it is, what erases, and keys without the return key.

use std::io::{self, IsTerminal};

use rustix::termios::{LocalModes, OptionalActions, SpecialCodeIndex, Termios, tcgetattr, tcgetwinsize, tcsetattr};

/// Goes to the start of the line and erases it.
pub const ERASE: &str = "\r\x1b[K";

/// Clears the terminal and goes to its top.
pub(crate) const CLEAR: &str = "\x1b[H\x1b[2J";

/// Goes to the top; what stands there is written over, so that nothing flickers.
pub(crate) const HOME: &str = "\x1b[H";
/// Erases what is left of the line.
pub(crate) const ERASE_REST: &str = "\x1b[K";
/// Erases what is below.
pub(crate) const ERASE_BELOW: &str = "\x1b[J";

/// When the terminal does not say.
const WIDTH_DEFAULT: usize = 80;
const HEIGHT_DEFAULT: usize = 24;

/// Columns of the terminal.
pub fn width() -> usize {
    let columns = tcgetwinsize(io::stdout()).map_or(0, |size| usize::from(size.ws_col));
    if columns == 0 { WIDTH_DEFAULT } else { columns }
}

/// Rows of the terminal.
pub(crate) fn height() -> usize {
    let rows = tcgetwinsize(io::stdout()).map_or(0, |size| usize::from(size.ws_row));
    if rows == 0 { HEIGHT_DEFAULT } else { rows }
}

/// The beginning of a line that does not wrap: one that does could not be erased. It shows that it was cut.
pub(crate) fn fit(line: &str, columns: usize) -> String {
    if line.chars().count() < columns {
        return line.to_owned();
    }
    line.chars().take(columns.saturating_sub(2)).chain(['…']).collect()
}

/// Gives keys as they are pressed, and shows none; the terminal is as before when this is dropped.
#[derive(Debug)]
pub struct Keys {
    /// None: no terminal, so no keys.
    before: Option<Termios>,
}

impl Keys {
    /// # Errors
    /// If the terminal does not take the change.
    pub fn open() -> io::Result<Self> {
        let stdin = io::stdin();
        if !stdin.is_terminal() {
            return Ok(Self { before: None });
        }
        let before = tcgetattr(&stdin)?;
        let mut silent = before.clone();
        // Ctrl-C stays a signal.
        silent.local_modes.remove(LocalModes::ICANON | LocalModes::ECHO);
        // Ctrl-Z does not: the shell would get a terminal without an echo.
        silent.special_codes[SpecialCodeIndex::VSUSP] = 0;
        tcsetattr(&stdin, OptionalActions::Now, &silent)?;
        Ok(Self { before: Some(before) })
    }

    /// False through a pipe.
    pub fn are_there(&self) -> bool {
        self.before.is_some()
    }
}

impl Drop for Keys {
    fn drop(&mut self) {
        if let Some(before) = &self.before
            && let Err(error) = tcsetattr(io::stdin(), OptionalActions::Now, before)
        {
            eprintln!("failed to give the terminal back: {error}");
        }
    }
}

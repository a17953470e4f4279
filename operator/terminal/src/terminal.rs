//! Terminal support: its size, escape sequences for erasing, and unbuffered key input.

use std::io::{self, IsTerminal};

use rustix::termios::{LocalModes, OptionalActions, SpecialCodeIndex, Termios, tcgetattr, tcgetwinsize, tcsetattr};

/// Moves the cursor to the start of the line and erases the line.
pub const ERASE: &str = "\r\x1b[K";

/// Clears the terminal and moves the cursor to the top.
pub(crate) const CLEAR: &str = "\x1b[H\x1b[2J";

/// Moves the cursor to the top. Overwriting the old contents avoids flicker.
pub(crate) const HOME: &str = "\x1b[H";
/// Erases the rest of the line.
pub(crate) const ERASE_REST: &str = "\x1b[K";
/// Erases everything below the cursor.
pub(crate) const ERASE_BELOW: &str = "\x1b[J";

/// Used if the terminal does not report its size.
const WIDTH_DEFAULT: usize = 80;
const HEIGHT_DEFAULT: usize = 24;

/// The terminal's width in columns.
pub fn width() -> usize {
    let columns = tcgetwinsize(io::stdout()).map_or(0, |size| usize::from(size.ws_col));
    if columns == 0 { WIDTH_DEFAULT } else { columns }
}

/// The terminal's height in rows.
pub(crate) fn height() -> usize {
    let rows = tcgetwinsize(io::stdout()).map_or(0, |size| usize::from(size.ws_row));
    if rows == 0 { HEIGHT_DEFAULT } else { rows }
}

/// Truncates a line with an ellipsis so that it does not wrap, because a wrapped line could not be erased.
pub(crate) fn fit(line: &str, columns: usize) -> String {
    if line.chars().count() < columns {
        return line.to_owned();
    }
    line.chars().take(columns.saturating_sub(2)).chain(['…']).collect()
}

/// Makes the terminal deliver keys immediately and without echo. Dropping it restores the terminal's modes.
#[derive(Debug)]
pub struct KeyInput {
    /// The original modes. `None` if standard input is not a terminal.
    original: Option<Termios>,
}

impl KeyInput {
    /// # Errors
    /// If the terminal's modes cannot be changed.
    pub fn open() -> io::Result<Self> {
        let stdin = io::stdin();
        if !stdin.is_terminal() {
            return Ok(Self { original: None });
        }
        let original = tcgetattr(&stdin)?;
        let mut modes = original.clone();
        // Ctrl-C still sends its signal.
        modes.local_modes.remove(LocalModes::ICANON | LocalModes::ECHO);
        // Ctrl-Z is disabled, because the shell would get a terminal without echo.
        modes.special_codes[SpecialCodeIndex::VSUSP] = 0;
        tcsetattr(&stdin, OptionalActions::Now, &modes)?;
        Ok(Self { original: Some(original) })
    }

    /// False if standard input is not a terminal.
    pub fn is_available(&self) -> bool {
        self.original.is_some()
    }
}

impl Drop for KeyInput {
    fn drop(&mut self) {
        if let Some(original) = &self.original
            && let Err(error) = tcsetattr(io::stdin(), OptionalActions::Now, original)
        {
            eprintln!("failed to give the terminal back: {error}");
        }
    }
}

//! Prints lines: on a terminal above the line being typed, or to a pipe.

use std::io::{self, IsTerminal, Write};

use operator_terminal::terminal::{ERASE, width};
use rustix::termios::{LocalModes, OptionalActions, Termios, tcgetattr, tcsetattr};

/// The chat's output. Dropping it restores the terminal's modes.
pub(super) struct Screen {
    /// The terminal's original modes. `None` on a pipe.
    original: Option<Termios>,
    /// The current contents of the terminal's last line.
    prompt_line: String,
}

impl Screen {
    /// Whether both standard input and standard output are terminals.
    pub(super) fn is_interactive() -> bool {
        io::stdin().is_terminal() && io::stdout().is_terminal()
    }

    pub(super) fn open() -> io::Result<Self> {
        let stdin = io::stdin();
        if !Self::is_interactive() {
            return Ok(Self { original: None, prompt_line: String::new() });
        }
        let original = tcgetattr(&stdin)?;
        let mut raw = original.clone();
        raw.local_modes.remove(LocalModes::ICANON | LocalModes::ECHO | LocalModes::ISIG | LocalModes::IEXTEN);
        tcsetattr(&stdin, OptionalActions::Now, &raw)?;
        Ok(Self { original: Some(original), prompt_line: String::new() })
    }

    pub(super) fn is_terminal(&self) -> bool {
        self.original.is_some()
    }

    pub(super) fn line(&mut self, text: &str) -> io::Result<()> {
        let mut out = io::stdout();
        match self.is_terminal() {
            true => write!(out, "{ERASE}{text}\n{}", self.prompt_line)?,
            false => writeln!(out, "{text}")?,
        }
        out.flush()
    }

    /// Draws the prompt and the line being typed. Does nothing on a pipe.
    pub(super) fn prompt(&mut self, prompt: &str, typed: &str) -> io::Result<()> {
        if !self.is_terminal() {
            return Ok(());
        }
        let shown = last_line(prompt, typed, width());
        if shown != self.prompt_line {
            self.prompt_line = shown;
            let mut out = io::stdout();
            write!(out, "{ERASE}{}", self.prompt_line)?;
            out.flush()?;
        }
        Ok(())
    }

    /// Erases the prompt and restores the terminal's modes.
    pub(super) fn close(&mut self) -> io::Result<()> {
        let Some(original) = self.original.take() else { return Ok(()) };
        let mut out = io::stdout();
        write!(out, "{ERASE}")?;
        out.flush()?;
        Ok(tcsetattr(io::stdin(), OptionalActions::Now, &original)?)
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        if let Err(error) = self.close() {
            eprintln!("chatctl: failed to restore the terminal: {error}");
        }
    }
}

/// Fits the prompt and the input into one line, because a wrapped line could not be erased. The prompt gets at most
/// half of the columns, and the cursor the last one.
fn last_line(prompt: &str, typed: &str, columns: usize) -> String {
    let end = tail(prompt, columns / 2);
    let prompt = if end == prompt { end.to_owned() } else { format!("…{end}") };
    let left = columns.saturating_sub(prompt.chars().map(columns_of).sum::<usize>() + 1);
    prompt + tail(typed, left)
}

/// An upper bound of the character's width.
fn columns_of(c: char) -> usize {
    if c.is_ascii() { 1 } else { 2 }
}

/// The longest suffix of `text` that fits into `columns`.
fn tail(text: &str, columns: usize) -> &str {
    let mut left = columns;
    let mut start = text.len();
    for (at, c) in text.char_indices().rev() {
        let width = columns_of(c);
        if width > left {
            break;
        }
        left -= width;
        start = at;
    }
    &text[start..]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_line_shows_its_end() {
        assert_eq!(tail("hello", 10), "hello");
        assert_eq!(tail("hello", 3), "llo");
        assert_eq!(tail("名前x", 3), "前x");
        assert_eq!(tail("x", 0), "");
    }

    #[test]
    fn a_long_name_leaves_room_for_what_is_typed() {
        assert_eq!(last_line("bob> ", "hello", 80), "bob> hello");
        assert_eq!(last_line("名前名前> ", "hello", 20), "名前名前> hello");
        assert_eq!(last_line("a very long name of a group> ", "hello world", 20), "… a group> o world");
    }
}

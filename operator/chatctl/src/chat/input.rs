//! Reads input lines: from a terminal through the line editor, or from a pipe.

use std::collections::VecDeque;
use std::io;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufReader, Stdin};

use super::editor::{Edit, Editor};

/// Enough for a few keys or a pasted paragraph.
const READ_LEN: usize = 1024;

/// Far above the longest message, so that a message that is merely too long is refused without ending the chat.
const LINE_LEN_MAX: u64 = 1 << 20;

pub(super) enum Input {
    Terminal { stdin: Stdin, editor: Editor, ready: VecDeque<Edit> },
    Pipe { stdin: BufReader<Stdin>, line: Vec<u8> },
}

/// An event from standard input.
pub(super) enum InputEvent {
    /// The line being typed has changed.
    Editing,
    Line(String),
    Exit,
    /// The end of the input.
    Eof,
}

impl Input {
    pub(super) fn open(is_terminal: bool) -> Self {
        let stdin = tokio::io::stdin();
        match is_terminal {
            true => Self::Terminal { stdin, editor: Editor::default(), ready: VecDeque::new() },
            false => Self::Pipe { stdin: BufReader::new(stdin), line: Vec::new() },
        }
    }

    /// The line being typed.
    pub(super) fn current_line(&self) -> &str {
        match self {
            Self::Terminal { editor, .. } => editor.line(),
            Self::Pipe { .. } => "",
        }
    }

    /// Cancel-safe: input that was read but not returned stays buffered.
    pub(super) async fn next(&mut self) -> io::Result<InputEvent> {
        match self {
            Self::Terminal { stdin, editor, ready } => {
                if ready.is_empty() {
                    let mut bytes = [0; READ_LEN];
                    let len = stdin.read(&mut bytes).await?;
                    if len == 0 {
                        return Ok(InputEvent::Eof);
                    }
                    ready.extend(bytes[..len].iter().map(|byte| editor.feed(*byte)).filter(|edit| *edit != Edit::None));
                }
                Ok(match ready.pop_front() {
                    None | Some(Edit::None) => InputEvent::Editing,
                    Some(Edit::Line(line)) => InputEvent::Line(line),
                    Some(Edit::Exit) => InputEvent::Exit,
                })
            }
            Self::Pipe { stdin, line } => {
                let left = (LINE_LEN_MAX + 1).saturating_sub(line.len() as u64);
                let len = stdin.take(left).read_until(b'\n', line).await?;
                cell_admin::input::check_len("line on standard input", line, LINE_LEN_MAX)?;
                if len == 0 && line.is_empty() {
                    return Ok(InputEvent::Eof);
                }
                Ok(InputEvent::Line(String::from_utf8_lossy(&std::mem::take(line)).into_owned()))
            }
        }
    }
}

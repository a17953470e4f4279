//! The frames about a conversation that enter no mailbox, and that a slow client may miss.

use cell_types::{Body, ConversationId, Cseq, Eseq, UserId};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::json::ObjectWriter;
use crate::message::{Message, MessageWire};
use crate::wire::{all, opaque};

/// Later releases add variants.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Transient {
    /// JSON that a member or the backend has sent to those who are connected.
    Signal { from: UserId, data: Body },
    /// A piece of a streamed message's text, which follows `at` bytes of it. It may overlap earlier pieces.
    Delta { cseq: Cseq, at: usize, text: String },
    /// The messages of a viewed room that are new or changed after `since`, up to `eseq`.
    Viewed {
        since: Eseq,
        eseq: Eseq,
        #[serde(with = "cell_types::tagged")]
        messages: Vec<Message>,
    },
    /// The server has ended the view.
    Unviewed,
}

/// Adds a piece that follows `at` bytes to a text. A repeat changes nothing. On a gap, the error is the text's length.
pub fn append_delta(text: &mut String, at: usize, piece: &str) -> Result<(), usize> {
    let overlap = text.len().checked_sub(at).ok_or(text.len())?;
    if overlap < piece.len() {
        text.push_str(piece.get(overlap..).ok_or(text.len())?);
    }
    Ok(())
}

impl Transient {
    /// The delta for a receiver that has been sent `sent` bytes of a text, if it lacks any. Advances `sent`.
    pub fn missing(cseq: Cseq, whole: &str, sent: &mut usize) -> Option<Self> {
        if *sent >= whole.len() {
            return None;
        }
        let at = whole.floor_char_boundary(std::mem::replace(sent, whole.len()));
        Some(Self::Delta { cseq, at, text: whole[at..].to_owned() })
    }

    pub(crate) fn write(&self, conversation: ConversationId, out: &mut Vec<u8>) {
        let t = match self {
            Self::Signal { .. } => "signal",
            Self::Delta { .. } => "delta",
            Self::Viewed { .. } => "viewed",
            Self::Unviewed => "unviewed",
        };
        let mut object = ObjectWriter::frame(out, t);
        object.plain("conv", conversation);
        match self {
            Self::Signal { from, data } => {
                object.text("from", from.as_str());
                object.raw("data", data.as_bytes());
            }
            Self::Delta { cseq, at, text } => {
                object.number("cseq", cseq.get());
                object.value("at", at);
                object.text("text", text);
            }
            Self::Viewed { since, eseq, messages } => {
                object.number("since", since.get());
                object.number("eseq", eseq.get());
                object.array("msgs", messages, Message::write_json);
            }
            Self::Unviewed => {}
        }
        object.end();
    }

    /// `t` is one of the names that [`Self::write`] uses.
    pub(crate) fn read(t: &str, line: &str) -> Result<(ConversationId, Self), serde_json::Error> {
        let Addressed { conv } = serde_json::from_str(line)?;
        let frame = match t {
            "signal" => {
                serde_json::from_str(line).map(|SignalWire { from, data }| Self::Signal { from, data: opaque(data) })?
            }
            "delta" => serde_json::from_str(line).map(|DeltaWire { cseq, at, text }| Self::Delta { cseq, at, text })?,
            "viewed" => serde_json::from_str(line).map(|ViewedWire { since, eseq, msgs }| Self::Viewed {
                since,
                eseq,
                messages: all(msgs),
            })?,
            _ => Self::Unviewed,
        };
        Ok((conv, frame))
    }
}

#[derive(Deserialize)]
struct Addressed {
    conv: ConversationId,
}

#[derive(Deserialize)]
struct SignalWire<'a> {
    from: UserId,
    #[serde(borrow)]
    data: &'a RawValue,
}

#[derive(Deserialize)]
struct DeltaWire {
    cseq: Cseq,
    at: usize,
    text: String,
}

#[derive(Deserialize)]
struct ViewedWire<'a> {
    since: Eseq,
    eseq: Eseq,
    #[serde(borrow)]
    msgs: Vec<MessageWire<'a>>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_may_repeat_and_overlap_but_leave_no_gap() {
        let mut text = String::new();
        assert_eq!(append_delta(&mut text, 1, "x"), Err(0));
        for (at, piece) in [(0, "é"), (0, "é"), (2, "ab"), (3, "bc"), (0, "")] {
            assert_eq!(append_delta(&mut text, at, piece), Ok(()));
        }
        assert_eq!(append_delta(&mut text, 4, "éé"), Err(5), "the overlap ends inside a character");
        assert_eq!(text, "éabc");
    }
}

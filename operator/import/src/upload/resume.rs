//! Determines how much of a chat the cluster already has.
//!
//! The export's first messages may have been beyond retention at an earlier run, so an index is not a `cseq`. The
//! oldest stored messages are therefore searched in the export. Only senders and times are compared, because a newer
//! export may have edits.

use cell_types::UserId;
use serde::Deserialize;

use crate::api::{Api, Failure};
use crate::export::Message;

/// Relates the messages of a chat to those of its conversation.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Position {
    /// The indexes from `first` up to but excluding `next` are imported.
    pub(super) first: usize,
    pub(super) next: usize,
    /// The `cseq` of the message before `next`.
    pub(super) head: u64,
}

impl Position {
    /// `None` for a message before the imported ones.
    pub(super) fn cseq_of(&self, index: usize) -> Option<u64> {
        (index >= self.first).then(|| self.head + 1 + index as u64 - self.next as u64)
    }
}

#[derive(Debug, Deserialize)]
struct Stored {
    cseq: u64,
    from: UserId,
    ts: u64,
    /// Imported messages have none.
    mid: Option<String>,
}

impl Stored {
    fn is(&self, message: &Message) -> bool {
        self.mid.is_none() && self.from == message.from && self.ts == message.ts.as_millis()
    }
}

#[derive(Deserialize)]
struct Page {
    msgs: Vec<Stored>,
}

/// `path` is the conversation's, and `head` its newest `cseq`.
pub(super) async fn locate(api: &Api, path: &str, head: u64, messages: &[Message]) -> Result<Position, Failure> {
    let untouched = Position { head, ..Position::default() };
    if head == 0 || messages.is_empty() {
        return Ok(untouched);
    }
    let page = api.get::<Page>(&format!("{path}/messages?after=0&limit=100")).await?;
    let oldest = page.map(|page| page.msgs).unwrap_or_default();
    // Retention has removed everything.
    let Some(anchor) = oldest.first() else { return Ok(untouched) };
    let position = align(&oldest, head, messages).ok_or_else(|| mismatch(anchor))?;
    match api.get::<Stored>(&format!("{path}/messages/{}", position.head)).await? {
        Some(last) if !last.is(&messages[position.next - 1]) => Err(mismatch(&last)),
        _ => Ok(position),
    }
}

/// The position if everything from the oldest stored messages on, up to the end of the export or the conversation, is the same.
fn align(oldest: &[Stored], head: u64, messages: &[Message]) -> Option<Position> {
    let anchor = oldest.first()?;
    let imported = || oldest.iter().take_while(|stored| stored.mid.is_none());
    let earliest = messages.partition_point(|message| message.ts.as_millis() < anchor.ts);
    let mut candidates = (earliest..messages.len()).take_while(|index| messages[*index].ts.as_millis() == anchor.ts);
    let start = candidates.find(|start| {
        anchor.is(&messages[*start]) && imported().zip(&messages[*start..]).all(|(stored, message)| stored.is(message))
    })?;
    let shared = head.saturating_sub(anchor.cseq).min((messages.len() - start - 1) as u64);
    let removed = usize::try_from(anchor.cseq.saturating_sub(1)).unwrap_or(usize::MAX);
    Some(Position {
        first: start.saturating_sub(removed),
        next: start + shared as usize + 1,
        head: anchor.cseq + shared,
    })
}

fn mismatch(stored: &Stored) -> Failure {
    Failure::Conflict(match stored.mid {
        Some(_) => "the conversation has live messages, so no more history can be imported into it".to_owned(),
        None => format!(
            "message {} of the conversation is not the export's; it came from another export, or with other options",
            stored.cseq
        ),
    })
}

#[cfg(test)]
mod tests {
    use cell_types::Timestamp;

    use super::*;
    use crate::report::Location;

    const CHAT: [(&str, u64); 6] = [("a", 1), ("a", 2), ("a", 2), ("b", 2), ("a", 3), ("b", 4)];

    /// The position in a conversation whose oldest message has this `cseq`, and which holds the `stored` messages of
    /// the chat.
    fn position(cseq: u64, stored: std::ops::Range<usize>, head: u64) -> Option<(usize, usize, u64)> {
        let message = |(from, ts): (&str, u64)| Message {
            location: Location::of("file"),
            from: from.parse().unwrap(),
            ts: Timestamp::from_millis(ts),
            text: String::new(),
            has_own_text: true,
            files: Vec::new(),
            re: None,
            reactions: Vec::new(),
        };
        let stored = (cseq..).zip(&CHAT[stored]);
        let stored = stored.map(|(cseq, (from, ts))| Stored { cseq, from: from.parse().unwrap(), ts: *ts, mid: None });
        align(&stored.collect::<Vec<_>>(), head, &CHAT.map(message)).map(|it| (it.first, it.next, it.head))
    }

    #[test]
    fn an_import_continues_after_what_is_stored() {
        assert_eq!(position(1, 0..4, 4), Some((0, 4, 4)), "interrupted");
        assert_eq!(position(1, 0..6, 9), Some((0, 6, 6)), "complete, and followed by live messages");
        assert_eq!(position(1, 1..5, 4), Some((1, 5, 4)), "the first message was beyond retention");
        assert_eq!(position(3, 2..5, 5), Some((0, 5, 5)), "retention has cut between two messages of one time");
    }

    #[test]
    fn a_reply_to_a_message_that_was_not_imported_has_no_target() {
        let position = Position { first: 2, next: 5, head: 3 };
        assert_eq!([1, 2, 4, 6].map(|index| position.cseq_of(index)), [None, Some(1), Some(3), Some(5)]);
    }
}

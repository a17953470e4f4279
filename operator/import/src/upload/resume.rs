//! Determines how much of a chat the cluster already has.
//!
//! A message is identified by its time in the source and its sender. An export may start later than an earlier one, lack deleted
//! messages and have edits, so neither an index nor a text identifies it. The text only tells apart messages that are otherwise equal.

use std::collections::HashMap;

use cell_types::UserId;
use serde::Deserialize;
use serde_json::Value;
use xxhash_rust::xxh3::xxh3_64;

use crate::api::{Api, Failure};
use crate::export::Message;

/// Relates the messages of a chat to those of its conversation.
#[derive(Debug, Default)]
pub(crate) struct Position {
    /// For each message that is dealt with, its `cseq` if it is imported. The others are pending.
    pub(super) cseqs: Vec<Option<u64>>,
    pub(super) head: u64,
    /// Users have started to chat.
    pub(super) is_live: bool,
    /// The conversation has later messages than the export.
    pub(super) is_ahead: bool,
    stored: Vec<Stored>,
}

#[derive(Debug)]
struct Stored {
    cseq: u64,
    from: UserId,
    ts: u64,
    sent: u64,
    re: Option<u64>,
    text_hash: u64,
}

#[derive(Deserialize)]
struct Page {
    msgs: Vec<PageMessage>,
    more: bool,
}

#[derive(Deserialize)]
struct PageMessage {
    cseq: u64,
    from: UserId,
    ts: u64,
    re: Option<u64>,
    #[serde(default)]
    body: Value,
    /// Imported messages have none.
    mid: Option<String>,
}

impl Position {
    /// The index of the first pending message.
    pub(super) fn next(&self) -> usize {
        self.cseqs.len()
    }

    /// Each message's `re`. The first reply stands in for a parent that is not imported, so that a thread stays together.
    pub(crate) fn replies(&self, messages: &[Message]) -> Vec<Option<u64>> {
        let at_time: HashMap<_, _> = self.stored.iter().map(|stored| (stored.sent, stored.cseq)).collect();
        let stored_re: HashMap<_, _> =
            self.stored.iter().filter_map(|stored| Some((stored.cseq, stored.re?))).collect();
        let (cseqs, mut known) = (self.cseqs.iter().copied().chain((self.head + 1..).map(Some)), HashMap::new());
        let mut all = Vec::with_capacity(messages.len());
        for (message, cseq) in messages.iter().zip(cseqs) {
            all.push(cseq.zip(message.parent.as_ref()).and_then(|(cseq, parent)| {
                let earlier = stored_re.get(&cseq).or_else(|| at_time.get(&parent.sent?.as_millis()));
                Some(*known.entry(&parent.id).or_insert(earlier.copied().unwrap_or(cseq))).filter(|re| *re < cseq)
            }));
            known.extend(message.id.as_ref().zip(cseq));
        }
        all
    }
}

/// `path` is the conversation's, and `head` its newest `cseq`.
pub(super) async fn locate(api: &Api, path: &str, head: u64, messages: &[Message]) -> Result<Position, Failure> {
    let (mut stored, mut is_live, mut has_more) = (Vec::<Stored>::new(), false, head > 0);
    while has_more && !is_live {
        let after = stored.last().map_or(0, |last| last.cseq);
        let Some(page) = api.get::<Page>(&format!("{path}/messages?after={after}&limit=100")).await? else { break };
        (has_more, is_live) =
            (page.more && !page.msgs.is_empty(), page.msgs.iter().any(|message| message.mid.is_some()));
        for PageMessage { cseq, from, ts, re, body, .. } in page.msgs.into_iter().take_while(|it| it.mid.is_none()) {
            let text_hash = xxh3_64(body.get("text").unwrap_or(&body).as_str().unwrap_or_default().as_bytes());
            stored.push(Stored { cseq, from, ts, sent: body["sent"].as_u64().unwrap_or(ts), re, text_hash });
        }
    }
    let cseqs = align(&stored, messages).ok_or_else(|| {
        Failure::Conflict(
            "the conversation's messages are not the export's; they came from another export, or with other options"
                .into(),
        )
    })?;
    let is_ahead = stored.last().is_some_and(|last| messages.last().is_none_or(|own| own.ts.as_millis() < last.ts));
    Ok(Position { cseqs, head, is_live, is_ahead, stored })
}

/// The `cseq`s of the messages that cannot be appended. `None` if the two overlap in time, but have no message in common.
fn align(stored: &[Stored], messages: &[Message]) -> Option<Vec<Option<u64>>> {
    let (mut cseqs, mut is_taken) = (vec![None; messages.len()], vec![false; stored.len()]);
    // The last pass finds a sender whose ID has changed, such as a bot that has since used a second name.
    for (by_text, by_sender) in [(true, true), (false, true), (true, false)] {
        if !by_sender && !is_taken.contains(&true) {
            break;
        }
        let mut free: HashMap<_, Vec<_>> = HashMap::new();
        for (index, it) in stored.iter().enumerate().rev().filter(|(index, _)| !is_taken[*index]) {
            free.entry((it.sent, by_text.then_some(it.text_hash), by_sender.then_some(&it.from)))
                .or_default()
                .push(index);
        }
        let mut previous = None;
        for (it, cseq) in messages.iter().zip(&mut cseqs) {
            previous = previous.max(*cseq);
            let key =
                (it.sent.as_millis(), by_text.then(|| xxh3_64(it.text.as_bytes())), by_sender.then_some(&it.from));
            if let Some(index) = free.get_mut(&key).filter(|_| cseq.is_none()).and_then(|free| {
                // An edit does not move a message before its predecessor.
                std::iter::from_fn(|| free.pop()).find(|index| by_text || Some(stored[*index].cseq) > previous)
            }) {
                (*cseq, is_taken[index]) = (Some(stored[index].cseq), true);
            }
        }
    }
    let Some((first, last)) = stored.first().zip(stored.last()) else { return Some(Vec::new()) };
    let after_common = cseqs.iter().rposition(Option::is_some).map(|index| index + 1);
    if after_common.is_none() && messages.iter().any(|message| (first.ts..=last.ts).contains(&message.ts.as_millis())) {
        return None;
    }
    cseqs.truncate(messages.partition_point(|message| message.ts.as_millis() < last.ts).max(after_common.unwrap_or(0)));
    Some(cseqs)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::telegram_chat;

    /// Each message is a sender, a second and a text.
    fn cseqs(stored: &[(u8, u64, &str)], export: &[(u8, u64, &str)]) -> Option<Vec<Option<u64>>> {
        let record = |(from, second, text): &(u8, u64, &str)| serde_json::json!({"from_id": from, "date_unixtime": second, "text": text});
        let [stored, export] =
            [stored, export].map(|all| telegram_chat(all.iter().map(record).collect()).chats.remove(0).messages);
        let stored = (1..).zip(stored).map(|(cseq, Message { from, ts, sent, text, .. })| Stored {
            cseq,
            from,
            ts: ts.as_millis(),
            sent: sent.as_millis(),
            re: None,
            text_hash: xxh3_64(text.as_bytes()),
        });
        align(&Vec::from_iter(stored), &export)
    }

    #[test]
    fn a_newer_export_continues_after_what_is_stored() {
        let [a, b, c, d, new] = [(1, 1, "a"), (1, 3, "b"), (1, 3, "c"), (2, 2, "clock went back"), (1, 3, "new")];
        for (export, expected, case) in [
            (&[a, b, c, d, new][..], &[Some(1), Some(2), Some(3), Some(4)][..], "everything"),
            (&[c, d, new], &[Some(3), Some(4)], "starts later"),
            (&[a, d, (1, 9, "new")], &[Some(1), Some(4)], "two were deleted"),
            (&[a, (1, 3, "edited"), c], &[Some(1), Some(2), Some(3)], "an edit"),
            (&[(1, 9, "new")], &[], "only the next period"),
            (&[(1, 0, "older"), a], &[None, Some(1)], "starts earlier"),
        ] {
            assert_eq!(cseqs(&[a, b, c, d], export).as_deref(), Some(expected), "{case}");
        }
        assert_eq!(cseqs(&[a, b], &[(7, 1, "a"), (7, 3, "b"), (7, 9, "new")]), None, "another user map");
    }
}

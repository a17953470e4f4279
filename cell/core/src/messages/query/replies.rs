//! Counts the replies to messages, at their conversation's home.

use cell_store::Error;
use cell_types::ConversationId;

use crate::mailboxes::stored::Message;
use crate::messages::row::replies::RepliesKey;
use crate::messages::view::ReplyCounts;
use crate::state::State;

impl State {
    /// The replies that are neither deleted nor expired. Messages with ascending consecutive numbers share one lookup.
    pub fn reply_counts(&self, id: ConversationId, messages: &[Message]) -> Result<ReplyCounts, Error> {
        let (mut counts, now) = (ReplyCounts::new(), self.log_time());
        if !self.tables.conversations.get(&id)?.is_some_and(|conversation| conversation.has_replies) {
            return Ok(counts);
        }
        for run in messages.chunk_by(|one, next| one.cseq.next() == next.cseq) {
            let (first, last) = RepliesKey::between(id, run[0].cseq, run[run.len() - 1].cseq);
            for row in self.tables.replies.range(first, last)? {
                let (key, replies) = row?;
                let live = replies.0.iter().filter(|(_, exp)| exp.is_none_or(|exp| exp > now)).count();
                if live > 0 {
                    *counts.entry(key.parent).or_default() += u32::try_from(live).expect("a row has few replies");
                }
            }
        }
        Ok(counts)
    }
}

//! Checks that no client receives an expired message, and that the cells delete its body.

use std::time::Duration;

use cell_protocol::{Answer, Message};
use cell_types::Timestamp;

use super::{Check, Seen, Truth, Violation, Who, name};
use crate::machine::EPOCH_MS;
use crate::reached::{Reached, reach};
use crate::story;

/// How late a message may expire. Log time stalls while the leader's clock is behind.
const LATE_MAX: Duration = Duration::from_secs(12);

#[derive(Default)]
pub(super) struct MessagesEnd;

impl Check for MessagesEnd {
    fn name(&self) -> &'static str {
        "messages end"
    }

    fn client(&mut self, who: &Who, seen: Seen<'_>, _: Duration) -> Result<(), Violation> {
        let Seen::Answered { asked, answer: Ok(answer), .. } = seen else { return Ok(()) };
        let is_over = |message: &&Message| message.body.is_some() && has_ended(message.exp, asked);
        let shown = match answer {
            Answer::Page { messages, .. } => messages.iter().find(is_over),
            Answer::Conversations { conversations, .. } => {
                conversations.iter().flat_map(|known| &known.last).find(is_over)
            }
            _ => None,
        };
        shown.map_or(Ok(()), |message| Err(format!("{} asked at {asked:?} and got {message:?}", name(&who.user))))
    }

    fn end(&mut self, truth: &Truth) -> Result<(), Violation> {
        if let Some(end) = truth.next_ends.iter().find(|end| has_ended(Some(**end), story::now())) {
            return Err(format!("a body that ended at {end:?} is still there"));
        }
        for (id, known) in &truth.conversations {
            for message in known.messages.iter().filter(|message| has_ended(message.exp, story::now())) {
                if message.body.is_some() {
                    return Err(format!("{id} still has {message:?}"));
                }
                reach(Reached::MessageEnded);
            }
        }
        Ok(())
    }
}

/// Whether the expiry must have taken effect everywhere by `now`.
fn has_ended(end: Option<Timestamp>, now: Duration) -> bool {
    let now = Timestamp::from_millis(EPOCH_MS).plus(now);
    end.is_some_and(|end| end.plus(LATE_MAX) < now)
}

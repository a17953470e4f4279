//! Checks that no client receives an expired message, and that the cells delete its body.

use std::time::Duration;

use cell_protocol::{Answer, Message};
use cell_types::Timestamp;

use super::{Check, ClientInfo, Observation, Truth, Violation, name};
use crate::machine::EPOCH_MS;
use crate::reached::{Reached, reach};
use crate::trace;

/// How late a message may expire. Log time stalls while the leader's clock is behind.
const LATE_MAX: Duration = Duration::from_secs(12);

#[derive(Default)]
pub(super) struct MessagesExpire;

impl Check for MessagesExpire {
    fn name(&self) -> &'static str {
        "messages end"
    }

    fn on_client(&mut self, client: &ClientInfo, observation: Observation<'_>, _: Duration) -> Result<(), Violation> {
        let Observation::Response { sent_at, answer: Ok(answer), .. } = observation else { return Ok(()) };
        let is_expired = |message: &&Message| message.body.is_some() && has_expired(message.exp, sent_at);
        let shown = match answer {
            Answer::Page { messages, .. } => messages.iter().find(is_expired),
            Answer::Conversations { conversations, .. } => {
                conversations.iter().flat_map(|known| &known.last).find(is_expired)
            }
            _ => None,
        };
        shown.map_or(Ok(()), |message| Err(format!("{} asked at {sent_at:?} and got {message:?}", name(&client.user))))
    }

    fn finish(&mut self, truth: &Truth) -> Result<(), Violation> {
        if let Some(expiry) = truth.next_expiries.iter().find(|expiry| has_expired(Some(**expiry), trace::now())) {
            return Err(format!("a body that ended at {expiry:?} is still there"));
        }
        for (id, known) in &truth.conversations {
            for message in known.messages.iter().filter(|message| has_expired(message.exp, trace::now())) {
                if message.body.is_some() {
                    return Err(format!("{id} still has {message:?}"));
                }
                reach(Reached::MessageExpired);
            }
        }
        Ok(())
    }
}

/// Whether the expiry must have taken effect everywhere by `now`.
fn has_expired(expiry: Option<Timestamp>, now: Duration) -> bool {
    let now = Timestamp::from_millis(EPOCH_MS).plus(now);
    expiry.is_some_and(|expiry| expiry.plus(LATE_MAX) < now)
}

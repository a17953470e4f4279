//! Checks that a message ID appears once in its conversation, and that every response to it has the same `cseq`.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_protocol::{Answer, Command};
use cell_types::{ConversationId, Cseq, MessageId, Timestamp, UserId};

use super::{Check, ClientInfo, Observation, Truth, Violation, name};

/// Records the first response to each message.
#[derive(Default)]
pub(super) struct ExactlyOnce {
    responses: BTreeMap<(ConversationId, UserId, MessageId), (Cseq, Timestamp)>,
}

impl Check for ExactlyOnce {
    fn name(&self) -> &'static str {
        "exactly once"
    }

    fn on_client(&mut self, client: &ClientInfo, observation: Observation<'_>, _: Duration) -> Result<(), Violation> {
        let Observation::Response { command: Command::Send { mid, .. }, answer: Ok(answer), .. } = observation else {
            return Ok(());
        };
        let Answer::Sent { conversation, cseq, ts, .. } = answer else { return Ok(()) };
        let first = *self.responses.entry((*conversation, client.user.clone(), *mid)).or_insert((*cseq, *ts));
        if first != (*cseq, *ts) {
            return Err(format!("{mid} of {} was number {} and is number {cseq} now", name(&client.user), first.0));
        }
        Ok(())
    }

    fn finish(&mut self, truth: &Truth) -> Result<(), Violation> {
        for known in truth.conversations.values() {
            let mut cseqs = BTreeMap::new();
            for message in &known.messages {
                if let Some(first) = cseqs.insert((&message.sender, message.mid), message.cseq) {
                    let (sender, cseq) = (name(&message.sender), message.cseq);
                    return Err(format!("a message of {sender} is there twice, as {first} and {cseq}: {message:?}"));
                }
            }
        }
        Ok(())
    }
}

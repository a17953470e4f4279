//! Checks that a message is never lost once its send was acknowledged with `ok`.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_protocol::{Answer, Command};
use cell_types::{Body, ConversationId, Cseq, MessageId, UserId};

use super::{Check, ClientInfo, Observation, Truth, Violation, name};

/// Records every acknowledged send, to compare it with the final state.
#[derive(Default)]
pub(super) struct AckedIsDurable {
    acked: BTreeMap<(ConversationId, Cseq), (UserId, MessageId, Body)>,
}

impl Check for AckedIsDurable {
    fn name(&self) -> &'static str {
        "acked is durable"
    }

    fn on_client(&mut self, client: &ClientInfo, observation: Observation<'_>, _: Duration) -> Result<(), Violation> {
        if let Observation::Response { command: Command::Send { mid, body, .. }, answer: Ok(answer), .. } = observation
            && let Answer::Sent { conversation, cseq, .. } = answer
        {
            let before = self.acked.insert((*conversation, *cseq), (client.user.clone(), *mid, body.clone()));
            if let Some((sender, lost, _)) = before.filter(|(sender, first, _)| (sender, first) != (&client.user, mid))
            {
                return Err(format!("{} was told that {lost} is number {cseq}, and now {mid} is", name(&sender)));
            }
        }
        Ok(())
    }

    fn finish(&mut self, truth: &Truth) -> Result<(), Violation> {
        for ((conversation, cseq), (sender, mid, body)) in &self.acked {
            let messages = truth.conversations.get(conversation).map(|known| &*known.messages).unwrap_or_default();
            let stored = messages.iter().find(|message| message.cseq == *cseq);
            let is_stored = stored.is_some_and(|message| {
                let has_expired = message.exp.is_some() && message.body.is_none();
                let is_as_sent = message.revision > 0 || has_expired || message.body.as_ref() == Some(body);
                message.sender == *sender && message.mid == Some(*mid) && is_as_sent
            });
            if !is_stored {
                let sender = name(sender);
                return Err(format!("{sender} was told that {mid} is number {cseq}, and now {stored:?} is there"));
            }
        }
        Ok(())
    }
}

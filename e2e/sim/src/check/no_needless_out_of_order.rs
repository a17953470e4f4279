//! Checks that a client receives `out_of_order` only if it must act: never while the server still holds the send that
//! `after` names.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_protocol::{Command, ErrorCode};
use cell_types::MessageId;

use super::{Check, ClientInfo, Observation, Violation, name};

#[derive(Default)]
pub(super) struct NoNeedlessOutOfOrder {
    /// Each connection's pending sends and when they were sent, in order.
    pending: BTreeMap<u64, Vec<(MessageId, Duration)>>,
}

impl Check for NoNeedlessOutOfOrder {
    fn name(&self) -> &'static str {
        "order is kept inside"
    }

    fn on_client(&mut self, client: &ClientInfo, observation: Observation<'_>, now: Duration) -> Result<(), Violation> {
        match observation {
            Observation::Request { command: Command::Send { mid, .. } } => {
                self.pending.entry(client.connection).or_default().push((*mid, now));
            }
            Observation::Response { command: Command::Send { mid, after, .. }, sent_at, answer } => {
                let sends = self.pending.entry(client.connection).or_default();
                let at = sends.iter().position(|send| *send == (*mid, sent_at)).ok_or("a send that was not seen")?;
                sends.remove(at);
                let is_needless = after.is_none_or(|after| sends[..at].iter().any(|(earlier, _)| *earlier == after));
                if is_needless && answer.is_err_and(|error| error.code == ErrorCode::OutOfOrder) {
                    return Err(format!("{}'s {mid} was refused for coming after {after:?}", name(&client.user)));
                }
            }
            Observation::Closed { .. } => drop(self.pending.remove(&client.connection)),
            _ => {}
        }
        Ok(())
    }
}

//! Checks that a client receives `out_of_order` only if it must act: never while the server still holds the send that
//! `after` names.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_protocol::{Command, ErrorCode};
use cell_types::MessageId;

use super::{Check, Seen, Violation, Who, name};

#[derive(Default)]
pub(super) struct OrderIsKeptInside {
    /// Each connection's pending sends and when they were sent, in order.
    unanswered: BTreeMap<u64, Vec<(MessageId, Duration)>>,
}

impl Check for OrderIsKeptInside {
    fn name(&self) -> &'static str {
        "order is kept inside"
    }

    fn client(&mut self, who: &Who, seen: Seen<'_>, now: Duration) -> Result<(), Violation> {
        match seen {
            Seen::Asked { command: Command::Send { mid, .. } } => {
                self.unanswered.entry(who.connection).or_default().push((*mid, now));
            }
            Seen::Answered { command: Command::Send { mid, after, .. }, asked, answer } => {
                let sends = self.unanswered.entry(who.connection).or_default();
                let at = sends.iter().position(|send| *send == (*mid, asked)).ok_or("a send that was not seen")?;
                sends.remove(at);
                let is_needless = after.is_none_or(|after| sends[..at].iter().any(|(earlier, _)| *earlier == after));
                if is_needless && answer.is_err_and(|error| error.code == ErrorCode::OutOfOrder) {
                    return Err(format!("{}'s {mid} was refused for coming after {after:?}", name(&who.user)));
                }
            }
            Seen::Closed { .. } => drop(self.unanswered.remove(&who.connection)),
            _ => {}
        }
        Ok(())
    }
}

//! Checks that one connection's sends to one conversation are applied in the order sent, with or without `after`.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_protocol::{Answer, Command};
use cell_types::{ConversationId, Cseq, MessageId};

use super::{Check, Seen, Violation, Who, name};

#[derive(Default)]
pub(super) struct AppliedAsSent {
    connections: BTreeMap<u64, Connection>,
}

/// The sends of one connection. A send's position is the number of sends before it.
#[derive(Default)]
struct Connection {
    sends: u64,
    /// The position of each message's latest send. A rejected message gets a new position when it is sent again.
    places: BTreeMap<MessageId, u64>,
    /// The applied sends by position. Deduplicated retries are excluded, because they report the result of an earlier
    /// send.
    applied: BTreeMap<ConversationId, BTreeMap<u64, Cseq>>,
}

impl Check for AppliedAsSent {
    fn name(&self) -> &'static str {
        "applied as sent"
    }

    fn client(&mut self, who: &Who, seen: Seen<'_>, _: Duration) -> Result<(), Violation> {
        match seen {
            Seen::Asked { command: Command::Send { mid, .. } } => {
                let connection = self.connections.entry(who.connection).or_default();
                connection.places.insert(*mid, connection.sends);
                connection.sends += 1;
            }
            Seen::Answered {
                command: Command::Send { mid, .. },
                answer: Ok(Answer::Sent { conversation, cseq, again: false, .. }),
                ..
            } => {
                let connection = self.connections.entry(who.connection).or_default();
                let place = connection.places.remove(mid).ok_or("a send that was not seen")?;
                let applied = connection.applied.entry(*conversation).or_default();
                let before = applied.range(..place).next_back().filter(|(_, other)| *other > cseq);
                let behind = applied.range(place..).next().filter(|(_, other)| *other < cseq);
                if let Some((_, other)) = before.or(behind) {
                    return Err(format!("{}'s {mid}, number {cseq}, has changed places with {other}", name(&who.user)));
                }
                applied.insert(place, *cseq);
            }
            Seen::Closed { .. } => drop(self.connections.remove(&who.connection)),
            _ => {}
        }
        Ok(())
    }
}

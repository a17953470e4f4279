//! Checks that one connection's sends to one conversation are applied in the order sent, with or without `after`.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_protocol::{Answer, Command};
use cell_types::{ConversationId, Cseq, MessageId};

use super::{Check, ClientInfo, Observation, Violation, name};

#[derive(Default)]
pub(super) struct AppliedAsSent {
    connections: BTreeMap<u64, Connection>,
}

/// The sends of one connection. A send's position is the number of sends before it.
#[derive(Default)]
struct Connection {
    sends: u64,
    /// The position of each message's latest send. A rejected message gets a new position when it is sent again.
    positions: BTreeMap<MessageId, u64>,
    /// The applied sends by position. Deduplicated retries are excluded, because they report the result of an earlier
    /// send.
    applied: BTreeMap<ConversationId, BTreeMap<u64, Cseq>>,
}

impl Check for AppliedAsSent {
    fn name(&self) -> &'static str {
        "applied as sent"
    }

    fn on_client(&mut self, client: &ClientInfo, observation: Observation<'_>, _: Duration) -> Result<(), Violation> {
        match observation {
            Observation::Request { command: Command::Send { mid, .. } } => {
                let connection = self.connections.entry(client.connection).or_default();
                connection.positions.insert(*mid, connection.sends);
                connection.sends += 1;
            }
            Observation::Response {
                command: Command::Send { mid, .. },
                answer: Ok(Answer::Sent { conversation, cseq, again: false, .. }),
                ..
            } => {
                let connection = self.connections.entry(client.connection).or_default();
                let position = connection.positions.remove(mid).ok_or("a send that was not seen")?;
                let applied = connection.applied.entry(*conversation).or_default();
                let before = applied.range(..position).next_back().filter(|(_, other)| *other > cseq);
                let behind = applied.range(position..).next().filter(|(_, other)| *other < cseq);
                if let Some((_, other)) = before.or(behind) {
                    return Err(format!(
                        "{}'s {mid}, number {cseq}, has changed places with {other}",
                        name(&client.user)
                    ));
                }
                applied.insert(position, *cseq);
            }
            Observation::Closed { .. } => drop(self.connections.remove(&client.connection)),
            _ => {}
        }
        Ok(())
    }
}

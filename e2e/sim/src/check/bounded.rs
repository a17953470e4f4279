//! Checks that a server sends at most one window of unacknowledged events, and that its log stays bounded.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use cell_protocol::limits::{WINDOW_BYTES_MAX, WINDOW_EVENTS_MAX};
use cell_protocol::{Event, EventKind};
use cell_raft::Status;
use cell_types::Useq;

use super::{Check, ClientInfo, Observation, Violation, name};
use crate::network::Slot;
use crate::reached::{Reached, reach};

/// Exceeds any run's checkpoint interval, plus the retained log tail and the entries that arrive meanwhile.
pub(super) const LOG_BYTES_MAX: u64 = 16 << 20;

#[derive(Default)]
pub(super) struct Bounded {
    /// The unacknowledged events of each connection, with their approximate sizes.
    windows: BTreeMap<u64, VecDeque<(Useq, usize)>>,
}

impl Check for Bounded {
    fn name(&self) -> &'static str {
        "bounded"
    }

    fn on_client(&mut self, client: &ClientInfo, observation: Observation<'_>, _: Duration) -> Result<(), Violation> {
        match observation {
            Observation::Acked(upto) => {
                if let Some(window) = self.windows.get_mut(&client.connection) {
                    while window.pop_front_if(|(useq, _)| *useq <= upto).is_some() {}
                }
            }
            Observation::Event(event) => {
                let window = self.windows.entry(client.connection).or_default();
                window.push_back((event.useq, body_len(event)));
                let bytes: usize = window.iter().rev().skip(1).map(|(_, len)| len).sum();
                if window.len() as u64 == WINDOW_EVENTS_MAX || bytes + body_len(event) > WINDOW_BYTES_MAX {
                    reach(Reached::WindowFilled);
                }
                if window.len() as u64 > WINDOW_EVENTS_MAX || bytes > WINDOW_BYTES_MAX {
                    let (user, events) = (name(&client.user), window.len());
                    return Err(format!("{user}'s {} has {events} unacked events, {bytes} bytes", client.device));
                }
            }
            Observation::Closed { .. } => drop(self.windows.remove(&client.connection)),
            _ => {}
        }
        Ok(())
    }

    fn on_status(&mut self, replica: Slot, status: &Status) -> Result<(), Violation> {
        if status.log_bytes > LOG_BYTES_MAX {
            return Err(format!("{replica} keeps {} bytes of log", status.log_bytes));
        }
        Ok(())
    }
}

fn body_len(event: &Event) -> usize {
    match &event.kind {
        EventKind::Message(message) => message.body.as_ref().map_or(0, |body| body.as_bytes().len()),
        _ => 0,
    }
}

//! Checks that a connection is closed as replaced only if the same device has a later connection.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_protocol::CloseCode;
use cell_types::{DeviceId, UserId};

use super::{Check, ClientInfo, Observation, Violation, name};

/// Two hellos within this time may arrive in either order. TCP retransmissions can delay one until long after its
/// client has timed out.
const SAME_TIME: Duration = Duration::from_secs(15);

/// A device's latest connection, the time of its `hello`, and the time of the previous `hello`.
struct Latest {
    connection: u64,
    at: Duration,
    before: Option<Duration>,
}

pub(super) struct ReplacedByLater {
    /// Hellos further apart than this must be processed in order.
    apart: Duration,
    latest: BTreeMap<(UserId, DeviceId), Latest>,
}

impl ReplacedByLater {
    /// Hellos in two cells are ordered by those cells' clocks, which differ by at most `skew`.
    pub(super) fn new(skew: Duration) -> Self {
        Self { apart: SAME_TIME + skew, latest: BTreeMap::new() }
    }
}

impl Check for ReplacedByLater {
    fn name(&self) -> &'static str {
        "replaced by a later one"
    }

    fn on_client(&mut self, client: &ClientInfo, observation: Observation<'_>, now: Duration) -> Result<(), Violation> {
        let device = (client.user.clone(), client.device.clone());
        match observation {
            Observation::Hello { .. } => {
                let before = self.latest.get(&device).map(|latest| latest.at);
                self.latest.insert(device, Latest { connection: client.connection, at: now, before });
            }
            Observation::Closed { code } if code == Some(CloseCode::Replaced.code()) => {
                let latest = self.latest.get(&device).filter(|latest| latest.connection == client.connection);
                if latest.is_some_and(|latest| latest.before.is_none_or(|before| latest.at - before > self.apart)) {
                    return Err(format!("{}'s {} was told so, and is the latest", name(&client.user), client.device));
                }
            }
            _ => {}
        }
        Ok(())
    }
}

//! A connection is told that another one took its place only if there is one, and it came later.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_protocol::CloseCode;
use cell_types::{DeviceId, UserId};

use super::{Check, Seen, Violation, Who, name};

/// Two hellos closer together than this may arrive in any order: one may be held up for as long as TCP tries again, and
/// its client has long given up when it comes.
const SAME_TIME: Duration = Duration::from_secs(15);

/// The last connection of a device that said hello, when, and when the one before did.
struct Latest {
    connection: u64,
    at: Duration,
    before: Option<Duration>,
}

pub(super) struct ReplacedByLater {
    /// Hellos that are further apart count in their order.
    apart: Duration,
    latest: BTreeMap<(UserId, DeviceId), Latest>,
}

impl ReplacedByLater {
    /// Hellos in two cells are ordered by those cells' times, which differ by `skew` at most.
    pub(super) fn new(skew: Duration) -> Self {
        Self { apart: SAME_TIME + skew, latest: BTreeMap::new() }
    }
}

impl Check for ReplacedByLater {
    fn name(&self) -> &'static str {
        "replaced by a later one"
    }

    fn client(&mut self, who: &Who, seen: Seen<'_>, now: Duration) -> Result<(), Violation> {
        let device = (who.user.clone(), who.device.clone());
        match seen {
            Seen::Hello { .. } => {
                let before = self.latest.get(&device).map(|latest| latest.at);
                self.latest.insert(device, Latest { connection: who.connection, at: now, before });
            }
            Seen::Closed { code } if code == Some(CloseCode::Replaced.code()) => {
                let latest = self.latest.get(&device).filter(|latest| latest.connection == who.connection);
                if latest.is_some_and(|latest| latest.before.is_none_or(|before| latest.at - before > self.apart)) {
                    return Err(format!("{}'s {} was told so, and is the latest", name(&who.user), who.device));
                }
            }
            _ => {}
        }
        Ok(())
    }
}

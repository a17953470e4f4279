//! Admits signals at their conversation's home. They are never stored.

use cell_raft::runtime::spawn;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard};

use cell_protocol::limits::SIGNALS_PER_S_MAX;
use cell_protocol::{Failure, Transient};
use cell_types::backend::HookType;
use cell_types::{Body, ConversationId, UserId, UserKey};

use super::leader::Leader;
use super::pipeline::screen::Screen;
use super::refusal::{refusal, stopped, too_fast};
use super::relay::Relay;

/// The members that one conversation's signals may reach in a second: 20 signals in the largest group.
const RECEIVERS_PER_S_MAX: usize = 200_000;

/// What a signal counts as at least, which limits a small group with many viewers to 200 signals a second.
const RECEIVERS_MIN: usize = 1_000;

/// The signals of the current second.
#[derive(Default)]
struct SignalRates(Mutex<HashMap<ConversationId, Spent>>);

#[derive(Default)]
struct Spent {
    receivers: usize,
    by_sender: HashMap<UserKey, u32>,
}

impl Spent {
    fn is_used_up(&self, from: UserKey) -> bool {
        self.receivers >= RECEIVERS_PER_S_MAX || self.by_sender.get(&from).is_some_and(|own| *own >= SIGNALS_PER_S_MAX)
    }
}

impl SignalRates {
    /// Whether [`Self::take`] would refuse. It needs no audience.
    fn is_used_up(&self, id: ConversationId, from: UserKey) -> bool {
        self.lock().get(&id).is_some_and(|spent| spent.is_used_up(from))
    }

    fn take(&self, id: ConversationId, from: UserKey, receivers: usize) -> bool {
        let mut all = self.lock();
        let spent = all.entry(id).or_default();
        let is_allowed = !spent.is_used_up(from);
        if is_allowed {
            *spent.by_sender.entry(from).or_default() += 1;
            spent.receivers += receivers.max(RECEIVERS_MIN);
        }
        is_allowed
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<ConversationId, Spent>> {
        self.0.lock().expect("no panic happens under this lock")
    }
}

pub(crate) struct Signals {
    leader: Arc<Leader>,
    relay: Arc<Relay>,
    screen: Arc<Screen>,
    rates: SignalRates,
}

impl Signals {
    pub(super) fn new(leader: Arc<Leader>, relay: Arc<Relay>, screen: Arc<Screen>) -> Arc<Self> {
        Arc::new(Self { leader, relay, screen, rates: SignalRates::default() })
    }

    /// Runs every second.
    pub(super) fn tick(&self) {
        *self.rates.lock() = HashMap::new();
    }

    /// Like typing, a client's signal that is refused is dropped without an answer.
    pub(super) fn send_for_client(self: &Arc<Self>, from: UserId, id: ConversationId, data: Body) {
        let Ok(members) = self.admit_signal(&from, id, true) else { return };
        if self.screen.hook_for(HookType::Signal).is_none() {
            return drop(spawn(self.relay.broadcast(id, members, Transient::Signal { from, data }, None)));
        }
        let signals = self.clone();
        spawn(async move {
            if signals.screen.allows_signal(&from, id, &data).await {
                signals.relay.broadcast(id, members, Transient::Signal { from, data }, None).await;
            }
        });
    }

    pub(crate) async fn send_for_backend(&self, from: UserId, id: ConversationId, data: Body) -> Result<(), Failure> {
        let members = self.admit_signal(&from, id, false)?;
        self.relay.broadcast(id, members, Transient::Signal { from, data }, None).await;
        Ok(())
    }

    /// Returns the members who get it.
    fn admit_signal(&self, from: &UserId, id: ConversationId, is_client: bool) -> Result<Vec<UserKey>, Failure> {
        self.leader.check_caught_up()?;
        let too_many = || too_fast(1_000, "too many signals of this sender or in this conversation; retry later");
        if self.rates.is_used_up(id, from.key()) {
            return Err(too_many());
        }
        let members = self.leader.replica.query(|state| state.signal_audience(from, id, is_client));
        let members = members.ok_or_else(stopped)?.map_err(refusal)?;
        if self.rates.take(id, from.key(), members.len()) { Ok(members) } else { Err(too_many()) }
    }
}

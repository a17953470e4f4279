//! The leader's background tasks: writing acks, rotating keys, sweeping mailboxes, expiring messages, and reacting to
//! leadership changes.

use std::sync::Arc;
use std::time::Duration;

use cell_core::record::{Acknowledge, DeviceAck};
use cell_core::{Command, Reply, State};
use cell_raft::{Role, Unavailable};
use cell_types::{DeviceId, KeyRange, PlacementKey, Useq, UserId, UserKey};
use tokio::task::yield_now;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep, sleep_until};

use super::keyring::KeyGenerator;
use super::leaving::is_within;
use super::service::Home;
use crate::cluster::calls::Host;
use crate::common::application::Subscription;
use crate::common::vital;

/// The interval between checks for expired messages. In an otherwise idle cell, a body stays visible for at most this
/// long after its expiry. A check costs nothing if no message is about to expire.
const EXPIRY_PERIOD: Duration = Duration::from_millis(250);

/// The most devices whose partly applied acks continue in one further entry. Each takes about a millisecond in `apply`.
const LONG_ACKS_MAX: usize = 8;

/// The interval between checks of the keyring.
const KEYRING_PERIOD: Duration = Duration::from_secs(1);

/// A connected device is marked as seen once an hour, and devices are forgotten after days. Each period covers one part
/// of the users, because the updates queue among the acks, and all of them at once would delay those for seconds.
const SEEN_PERIOD: Duration = Duration::from_secs(60);
pub(super) const SEEN_PARTS: u64 = 60;

/// Every part has been covered after this time.
const SEEN_WITHIN: Duration = Duration::from_secs(SEEN_PERIOD.as_secs() * SEEN_PARTS);

/// The interval between checks for users who have been disconnected long enough to count as offline.
const PRESENCE_PERIOD: Duration = Duration::from_secs(1);

/// The interval at which a new leader checks whether it has applied all entries of its predecessors.
const CATCH_UP_PERIOD: Duration = Duration::from_millis(100);

/// The leader of this term has no predecessor.
const FIRST_TERM: u64 = 1;

impl Host for Home {
    fn is_idle(&self) -> bool {
        self.is_idle()
    }

    fn requeue_acks(&self, acks: Vec<DeviceAck>) {
        if self.is_leader() {
            self.lock().acks.requeue(acks);
        }
    }

    fn report_copy_mismatch(&self) {
        self.meters.count_copy_mismatch();
    }

    fn subscriptions(&self) -> &[Subscription] {
        &self.application.subscriptions
    }
}

impl Home {
    /// Starts tasks that run until the process exits.
    pub fn start_background_tasks(self: &Arc<Self>, keys: KeyGenerator) {
        vital::spawn(self.clone().flush_acks());
        vital::spawn(self.clone().maintain_keyring(keys));
        vital::spawn(self.clone().sweep());
        vital::spawn(self.clone().expire_messages());
        vital::spawn(self.clone().watch_leadership());
        vital::spawn(self.clone().evict_moved_sessions());
        vital::spawn(self.clone().publish_presence());
        vital::spawn(self.clone().publish_rooms());
        vital::spawn(self.clone().maintain_streams());
        if let Some(files) = &self.application.files {
            vital::spawn(self.clone().delete_files(files.clone()));
            vital::spawn(self.clone().maintain_file_store(files.clone()));
        }
    }

    pub(super) fn is_leader(&self) -> bool {
        self.replica.status().borrow().role == Role::Leader
    }

    /// Whether this replica leads, and has applied the entries of its predecessors. What is never stored needs no more than that.
    pub(super) fn is_caught_up(&self) -> bool {
        let term_led = self.replica.status().borrow().term_led();
        term_led.is_some() && term_led == self.lock().caught_up_in
    }

    pub(crate) fn check_caught_up(&self) -> Result<(), cell_protocol::Failure> {
        self.is_caught_up()
            .then_some(())
            .ok_or_else(|| cell_protocol::Failure::misrouted("the cell is electing a leader"))
    }

    async fn flush_acks(self: Arc<Self>) {
        let (mut next_at, mut seen_at, mut part) = (Instant::now(), Instant::now(), 0);
        loop {
            sleep_until(next_at).await;
            if seen_at.elapsed() >= SEEN_PERIOD {
                (seen_at, part) = (Instant::now(), (part + 1) % SEEN_PARTS);
                self.mark_connected_seen(part);
            }
            let devices;
            (devices, next_at) = self.lock().acks.take(Instant::now());
            if devices.is_empty() {
                continue;
            }
            self.requeue_acks(self.write_acks_until(devices, next_at).await);
        }
    }

    /// One entry applies only a part of an ack that covers many events. The rest is written until the next acks are
    /// due. Returns the acks to requeue.
    async fn write_acks_until(&self, mut devices: Vec<DeviceAck>, until: Instant) -> Vec<DeviceAck> {
        let is_served = |ack: &mut DeviceAck| self.replica.read(|state| state.owns(ack.user.placement())) == Some(true);
        let mut remaining = Vec::new();
        loop {
            let (began, command) = (Instant::now(), Command::Acknowledge(Acknowledge { devices: devices.clone() }));
            match self.replica.propose(command).await {
                Ok(Reply::Acknowledged { again }) => {
                    remaining.extend(again.iter().map(|index| devices[*index].clone()))
                }
                Ok(_) => {}
                Err(error) => {
                    tracing::debug!(%error, "failed to write acks; will retry");
                    return [remaining, devices].concat();
                }
            }
            remaining
                .extend(self.dispatcher.get().map(|dispatcher| dispatcher.forward_acks(devices)).unwrap_or_default());
            // Leaves at least half of the time to users' messages.
            let next_at = Instant::now() + began.elapsed();
            devices = remaining.extract_if(.., is_served).take(LONG_ACKS_MAX).collect();
            if devices.is_empty() || next_at >= until {
                return [remaining, devices].concat();
            }
            sleep_until(next_at).await;
        }
    }

    async fn publish_presence(self: Arc<Self>) {
        let mut ticks = interval(PRESENCE_PERIOD);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            self.lock().typed.clear();
            let mut next = Some(UserKey::FIRST);
            while let Some(from) = next.filter(|_| self.is_leader()) {
                next = self.publish_presence_from(from);
                yield_now().await;
            }
        }
    }

    /// Publishes the presence of one batch of users. Returns the first user of the next batch.
    fn publish_presence_from(&self, from: UserKey) -> Option<UserKey> {
        let ranges = self.replica.read(|state| state.ranges().to_vec())?;
        let now = self.moment();
        let mut inner = self.lock();
        let super::service::Inner { table, presence, ownership, updates: missed, .. } = &mut *inner;
        if from == UserKey::FIRST {
            table.remove_expired(now.instant);
            ownership.update(&ranges, now.instant);
            missed.remove_expired(now.instant);
        }
        presence.pass(from, |key| is_within(&ranges, key), |user| table.has(user), now)
    }

    /// Whether the ack is already written and its device was recently marked as seen. Queuing it again would only delay
    /// others.
    pub(super) fn has_ack(&self, user: &UserId, device: &DeviceId, acked: Useq) -> bool {
        self.replica.query(|state| state.has_ack(user, device, acked, SEEN_WITHIN)) == Some(true)
    }

    /// Skips devices in a frozen range, whose acks would pass through the log repeatedly and delay all other acks.
    pub(super) fn mark_connected_seen(&self, part: u64) {
        let served = |state: &State| -> Vec<_> {
            state.ranges().iter().copied().filter(|(range, _)| state.owns(range.start())).collect()
        };
        let served = self.replica.read(served).unwrap_or_default();
        let is_due = |key: PlacementKey| key.get() % SEEN_PARTS == part && is_within(&served, key);
        let mut inner = self.lock();
        let super::service::Inner { table, acks, .. } = &mut *inner;
        for subscription in table.iter().filter(|subscription| is_due(subscription.key.placement)) {
            acks.record(&subscription.user, &subscription.device, subscription.acked());
        }
    }

    async fn maintain_keyring(self: Arc<Self>, keys: KeyGenerator) {
        let mut ticks = interval(KEYRING_PERIOD);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            if !self.is_leader() || self.replica.read_index().await.is_err() {
                continue;
            }
            let Some(known) = self.replica.query(|state| state.signing_keys()) else { continue };
            if let Some(step) = keys.next_step(&known, self.replica.time())
                && let Err(error) = self.replica.propose(step).await
            {
                tracing::debug!(%error, "failed to update the keyring; will retry");
            }
        }
    }

    /// Removes the bodies of messages as they expire. The entry also advances log time, by which every replica knows
    /// that they have expired.
    async fn expire_messages(self: Arc<Self>) {
        let mut ticks = interval(EXPIRY_PERIOD);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            let now = self.replica.time();
            let has_expired = |state: &State| state.has_expiry_by(now.max(state.log_time()));
            while self.is_leader() && self.replica.read(has_expired) == Some(true) {
                if let Err(error) = self.replica.propose(Command::RemoveExpired).await {
                    tracing::debug!(%error, "failed to remove expired messages; will retry");
                    break;
                }
            }
        }
    }

    /// Waits until the state may be shown to a client: it has every committed entry, and knows which messages have
    /// expired. Log time stalls while a cell has no leader.
    pub(super) async fn confirm(&self) -> Result<(), Unavailable> {
        self.replica.read_index().await?;
        // The time is read only once, so that one entry satisfies all waiting readers.
        let now = self.replica.time();
        let is_behind = || {
            let is_late = |state: &State| state.log_time().plus(EXPIRY_PERIOD) < now && state.has_expiry_by(now);
            self.replica.read(is_late) == Some(true)
        };
        if is_behind() {
            let _guard = self.advancing_time.lock().await;
            if is_behind() {
                self.replica.propose(Command::RemoveExpired).await?;
            }
        }
        Ok(())
    }

    async fn watch_leadership(self: Arc<Self>) {
        let mut status = self.replica.status();
        let mut term_led = None;
        loop {
            let current_term = status.borrow_and_update().term_led();
            if current_term != term_led {
                // Sessions of a former term subscribe again, because their gateways saw the change too.
                if term_led.is_some() {
                    self.step_down();
                }
                if let Some(term) = current_term {
                    self.reset_loads(term);
                    vital::spawn(self.clone().begin_when_caught_up(term));
                }
                term_led = current_term;
            }
            if status.changed().await.is_err() {
                return;
            }
        }
    }

    /// A restarted replica applies up to half a minute of its log as a leader. That is not current load, and until it
    /// has caught up it does not know who may see whose presence.
    pub(super) async fn begin_when_caught_up(self: Arc<Self>, term: u64) {
        while self.is_leader() && self.replica.status().borrow().term == term {
            if self.replica.read_index().await.is_ok() {
                self.reset_loads(term);
                let mut inner = self.lock();
                inner.caught_up_in = inner.caught_up_in.max(Some(term));
                if term > FIRST_TERM {
                    inner.ownership.begin(KeyRange::ALL, Instant::now());
                }
                return inner.presence.redirect(KeyRange::ALL);
            }
            sleep(CATCH_UP_PERIOD).await;
        }
    }

    fn reset_loads(&self, term: u64) {
        let ranges = self.replica.read(|state| state.ranges().iter().map(|(range, _)| *range).collect());
        self.loads.take_over(ranges.filter(|_| term > FIRST_TERM).unwrap_or_default());
    }
}

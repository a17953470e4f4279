//! The leader's push loop: which users to check, which devices to notify, and recording the outcomes.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use cell_core::record::{SettlePushes, SettledPush};
use cell_core::users::{DeadPush, PushDevice};
use cell_core::users::{PendingPushes, PushItem};
use cell_core::{Command, State};
use cell_push::{Badge, Notification, Outcome};
use cell_raft::Replica;
use cell_raft::runtime::spawn;
use cell_types::{DeviceId, KeyRange, PushRegistration, UserKey};
use futures_util::future::join_all;
use tokio::task::yield_now;
use tokio::time::{Instant, MissedTickBehavior, interval};

use super::badges::Badges;
use super::check_queue::CheckQueue;
use super::mentions::{MentionFinder, SKIPPED_FOR};
use super::permits::Permits;
use super::plan::{GRACE, Plan, grace_left, plan, sender, show_profile};
use super::retry::{Retry, TRIES_MAX};
use super::scans::Scans;
use super::senders::Senders;
use super::transport::PushTransport;
use crate::cluster::rpc::Router;
use crate::common::log_limit::LogLimiter;
use crate::common::meters::Meters;
use crate::common::workers::{Worker, Workers};

const ROUND: Duration = Duration::from_millis(250);

/// The most users that are checked in one round. Each takes a few reads.
const CHECKS_MAX: usize = 1_000;

/// The most outcomes in one command, and so in one round. No more users than that can be checked afterwards.
const SETTLED_MAX: usize = CHECKS_MAX;

/// Notifies the devices of offline users.
pub(crate) struct Pushes {
    replica: Replica,
    transport: Arc<dyn PushTransport>,
    meters: Arc<Meters>,
    senders: Senders,
    router: Arc<Router>,
    mentions: MentionFinder,
    messages: super::messages::Messages,
    inner: Mutex<Inner>,
    abandoned_log: LogLimiter,
}

#[derive(Default)]
struct Inner {
    waiting: CheckQueue,
    scans: Scans,
    badges: Badges,
    limiter: super::pace::RateLimiter,
    /// Devices with a push in flight or a scheduled retry.
    devices: HashMap<UserKey, HashMap<DeviceId, PushState>>,
    /// The concurrency limit of each provider.
    permits: HashMap<Box<str>, Permits>,
    /// Outcomes that are not committed yet, each with whether the device is finished.
    settled: VecDeque<(SettledPush, bool)>,
}

impl Inner {
    /// Keeps only the failures of pushes that are still due for these devices. Other failures must not count against a
    /// later push, or accumulate while a client registers one device after another.
    fn forget_failures(&mut self, user: UserKey, due: &[PushDevice]) {
        self.forget(user, |id, state| match state {
            PushState::Retrying(retry) => !due.iter().any(|device| device.device == *id && retry.is_for(device)),
            PushState::InFlight => false,
        });
    }

    fn forget(&mut self, user: UserKey, is_over: impl Fn(&DeviceId, &PushState) -> bool) {
        let Some(devices) = self.devices.get_mut(&user) else { return };
        devices.retain(|device, state| !is_over(device, state));
        if devices.is_empty() {
            self.devices.remove(&user);
        }
    }
}

/// The state of a device between its first push and the final outcome.
enum PushState {
    InFlight,
    Retrying(Retry),
}

/// All notifications that one device is to receive now.
struct Job {
    user: UserKey,
    name: cell_types::UserId,
    device: PushDevice,
    head: cell_types::Useq,
    news: Vec<(PushItem, Notification)>,
    failures: u32,
}

impl Pushes {
    pub(crate) fn start(
        replica: Replica,
        transport: Arc<dyn PushTransport>,
        meters: Arc<Meters>,
        router: Arc<Router>,
        workers: &Workers,
    ) -> Arc<Self> {
        let (senders, mentions) = (Senders::new(router.clone()), MentionFinder::new(replica.clone(), router.clone()));
        let (inner, abandoned_log) = (Mutex::default(), LogLimiter::default());
        let messages = super::messages::Messages::new(router.clone());
        let pushes =
            Arc::new(Self { replica, transport, meters, senders, router, mentions, messages, inner, abandoned_log });
        let worker = Worker::for_term("pushes", &pushes, |pushes, _| pushes.run());
        workers.add(worker.cleaned_up_by(&pushes, |pushes| *pushes.lock() = Inner::default()));
        pushes
    }

    /// Checks whether this registration could reach a device.
    pub(crate) fn check(&self, registration: &PushRegistration) -> Result<(), String> {
        if let Some(zone) = registration.zone.as_deref().filter(|zone| jiff::tz::TimeZone::get(zone).is_err()) {
            return Err(format!("`tz` must be an IANA time zone such as Europe/Berlin, and {zone:?} is not"));
        }
        self.transport.check(registration)
    }

    /// Schedules a check of users who have received messages or changed their registration.
    pub(crate) fn schedule(&self, users: impl IntoIterator<Item = UserKey>) {
        let at = Instant::now() + GRACE;
        let mut inner = self.lock();
        users.into_iter().for_each(|user| inner.waiting.schedule(user, at));
    }

    /// Schedules a badge update for users who may have fewer unread messages than before.
    pub(crate) fn schedule_badges(&self, users: impl IntoIterator<Item = UserKey>) {
        let (mut inner, now) = (self.lock(), Instant::now());
        users.into_iter().for_each(|user| inner.badges.schedule(user, now));
    }

    /// Scans a range that has arrived, or has stayed after a freeze. This leader does not know which of its users still
    /// need a notification.
    pub(crate) fn scan(&self, range: KeyRange) {
        self.lock().scans.begin(range);
    }

    /// The number of users who wait for a check, or for their provider.
    pub(crate) fn waiting(&self) -> usize {
        let inner = self.lock();
        inner.waiting.len() + inner.permits.values().map(Permits::waiting).sum::<usize>()
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().expect("no panic happens under this lock")
    }

    /// `None` until the log is applied, because the checkpoint has messages that were deleted since.
    fn term_led(&self) -> Option<u64> {
        let status = self.replica.status();
        let status = status.borrow();
        status.term_led().filter(|_| status.has_caught_up)
    }

    async fn run(self: Arc<Self>) {
        let mut ticks = interval(ROUND);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        while self.term_led().is_none() {
            ticks.tick().await;
        }
        *self.lock() = Inner::default();
        self.scan(KeyRange::ALL);
        loop {
            ticks.tick().await;
            self.settle().await;
            let users = self.replica.read(|state| self.take_due(state)).unwrap_or_default();
            // A scan gets the rest of a round, so that it delays no other user.
            let scan_budget = CHECKS_MAX - users.len();
            for due in users.into_iter().filter_map(|user| self.check_user(user)) {
                spawn(self.clone().check_mentions(due));
            }
            self.lower_badges();
            let scanned = self
                .replica
                .read(|state| self.lock().scans.next(scan_budget, |after| state.push_users(after, scan_budget)));
            self.schedule(scanned.unwrap_or_default());
        }
    }

    /// Sends the lower count to offline devices. A failure is not retried, because the next push or connection corrects
    /// the count.
    fn lower_badges(self: &Arc<Self>) {
        let take = |state: &State| self.lock().badges.take(Instant::now(), |user| state.is_push_user(user));
        for user in self.replica.read(take).unwrap_or_default() {
            let Some(Some(badges)) = self.replica.query(|state| state.badges(user)) else { continue };
            for device in badges.devices {
                if !self.transport.supports_badges(&device.registration)
                    || !self.lock().badges.begin_lowering(user, &device.device, badges.unread)
                {
                    continue;
                }
                let badge =
                    Badge { user: badges.user.to_string(), unread: u32::try_from(badges.unread).unwrap_or(u32::MAX) };
                spawn(self.clone().send_badge(badges.user.clone(), device, badge));
            }
        }
    }

    async fn send_badge(self: Arc<Self>, user: cell_types::UserId, to: PushDevice, badge: Badge) {
        let outcome = match self.owns(&user, &to.device, &to.registration).await {
            Some(true) => self.transport.send_badge(&to.registration, badge, self.replica.time()).await,
            Some(false) | None => None,
        };
        tracing::debug!(?outcome, "sent a badge update");
        let mut inner = self.lock();
        inner.badges.end_lowering();
        if matches!(outcome, Some(Outcome::Gone)) {
            let gone = Some(to.registration.token);
            inner.settled.push_back((
                SettledPush { user, device: to.device, upto: to.notified, invalid_token: gone, dead: Vec::new() },
                false,
            ));
        }
    }

    /// Whether no other user has registered the device's address since. `None` if the responsible cell does not
    /// respond.
    async fn owns(
        &self,
        user: &cell_types::UserId,
        device: &DeviceId,
        registration: &PushRegistration,
    ) -> Option<bool> {
        if self.replica.query(|state| state.is_push_confirmed(user.key(), device))? {
            return Some(true);
        }
        let address = registration.account();
        let owner = self.router.call_record::<Option<cell_types::UserId>>(&address, cell_api::op::RecordOp::PushOwner);
        let owner =
            owner.await.inspect_err(|error| tracing::debug!(%error, "failed to find the owner of a push address"));
        Some(owner.ok()?.is_none_or(|owner| owner == *user))
    }

    /// The users to check now.
    fn take_due(&self, state: &State) -> Vec<UserKey> {
        let mut inner = self.lock();
        let (users, skipped) = inner.waiting.take(Instant::now(), CHECKS_MAX, |user| state.is_push_user(user));
        skipped.into_iter().for_each(|user| inner.forget_failures(user, &[]));
        users
    }

    /// Commits the outcomes of pushes.
    async fn settle(&self) {
        let pushes: Vec<_> = self.lock().settled.iter().take(SETTLED_MAX).map(|(push, _)| push.clone()).collect();
        let count = pushes.len();
        if count == 0 {
            return;
        }
        if let Err(error) = self.replica.propose(Command::SettlePushes(SettlePushes { pushes })).await {
            // The outcomes stay for the next round. Otherwise a leader that is cut off would notify the same devices in
            // every round. Another leader repeats them once.
            return tracing::debug!(%error, "failed to record push notification outcomes");
        }
        let (mut inner, now) = (self.lock(), Instant::now());
        let done: Vec<_> = inner.settled.drain(..count).filter(|(_, is_done)| *is_done).collect();
        for (SettledPush { user, device, .. }, _) in done {
            // The user may have received more messages meanwhile.
            inner.waiting.schedule(user.key(), now);
            inner.forget(user.key(), |known, _| *known == device);
        }
    }

    /// Starts the user's notifications, or returns what is due if [`Self::check_mentions`] must run first.
    #[must_use]
    fn check_user(self: &Arc<Self>, user: UserKey) -> Option<PendingPushes> {
        let due = self.due(user)?;
        if let Some(left) = grace_left(&due, self.replica.time()) {
            self.lock().waiting.schedule(user, Instant::now() + left);
        } else if due.muted.is_empty() {
            self.begin(user, &due);
        } else {
            return Some(due);
        }
        None
    }

    /// `None` if everything was acked meanwhile, or the user has moved.
    fn due(&self, user: UserKey) -> Option<PendingPushes> {
        let due = self.replica.query(|state| state.pending_pushes(user)).flatten();
        self.lock().forget_failures(user, due.as_ref().map_or(&[], |due| &due.devices));
        due
    }

    /// A group whose cell does not respond is queried again later, and does not delay the user's other notifications.
    async fn check_mentions(self: Arc<Self>, before: PendingPushes) {
        let user = before.user.key();
        let results = join_all(before.muted.iter().map(|group| self.mentions.news(&before.user, group))).await;
        if results.iter().any(Result::is_err) {
            self.lock().waiting.schedule(user, Instant::now() + SKIPPED_FOR);
        }
        // Devices may have been notified meanwhile. Newer entries were not checked for mentions, and cause a separate
        // check.
        let Some(mut due) = self.term_led().and_then(|_| self.due(user)) else { return };
        due.head = due.head.min(before.head);
        let mentions = results.into_iter().filter_map(|news| news.ok().flatten());
        for news in mentions.filter(|news| due.muted.iter().any(|group| group.conversation == news.conversation)) {
            // A stream that has ended is an item already.
            if due.items.iter().all(|known| (known.conversation, known.cseq) != (news.conversation, news.cseq)) {
                due.items.push(news);
            }
        }
        due.items.retain(|news| news.useq <= before.head);
        due.items.sort_by_key(|news| news.useq);
        self.begin(user, &due);
    }

    fn begin(self: &Arc<Self>, user: UserKey, due: &PendingPushes) {
        for device in &due.devices {
            if let Some(job) = self.prepare_job(user, due, device) {
                spawn(self.clone().send(job));
            }
        }
    }

    /// The job for a device, unless it has to wait.
    fn prepare_job(&self, user: UserKey, due: &PendingPushes, device: &PushDevice) -> Option<Job> {
        let now = Instant::now();
        let (news, head) = match plan(due, device, self.replica.time()) {
            Plan::Wait(left) => {
                self.lock().waiting.schedule(user, now + left);
                return None;
            }
            Plan::Notify { news, .. } if news.is_empty() => return None,
            Plan::Notify { news, upto } => {
                (news.into_iter().map(|(news, notification)| (news.clone(), notification)).collect(), upto)
            }
        };
        let mut inner = self.lock();
        let (failures, at) = match inner.devices.get(&user).and_then(|known| known.get(&device.device)) {
            Some(PushState::InFlight) => return None,
            Some(PushState::Retrying(retry)) if retry.is_for(device) => (retry.failures, retry.at),
            _ => (0, now),
        };
        if at > now {
            inner.waiting.schedule(user, at);
            return None;
        }
        if !inner.permits.entry(device.registration.provider.clone()).or_default().begin(user) {
            return None;
        }
        inner.devices.entry(user).or_default().insert(device.device.clone(), PushState::InFlight);
        inner.badges.record_shown(user, &device.device, due.unread);
        Some(Job { user, name: due.user.clone(), device: device.clone(), head, news, failures })
    }

    async fn send(self: Arc<Self>, job: Job) {
        let Job { user, name, device: PushDevice { device, registration, notified: before }, head, news, failures } =
            job;
        let mut settled =
            SettledPush { user: name, device: device.clone(), upto: before, invalid_token: None, dead: Vec::new() };
        let mut retry = None;
        let owns = self.owns(&settled.user, &device, &registration).await;
        for (mut news, mut notification) in news.into_iter().filter(|_| owns != Some(false)) {
            let is_wanted = self.messages.complete(&self.replica, &mut news, before, &mut notification).await.ok();
            if is_wanted == Some(false) {
                settled.upto = news.useq;
                continue;
            }
            let now = Instant::now();
            if let Err(at) =
                owns.and(is_wanted).map_or(Err(now + SKIPPED_FOR), |_| self.lock().limiter.take(&registration, now))
            {
                let device =
                    PushDevice { device: device.clone(), registration: registration.clone(), notified: settled.upto };
                retry = Some(Retry::postponed(device, failures, at));
                break;
            }
            if let Some(user) = sender(&news).filter(|_| notification.text.is_some())
                && let Some(profile) = self.senders.get(user).await
            {
                show_profile(&mut notification, &news, profile);
            }
            let ttl = notification.ttl;
            let outcome = self.transport.push(&registration, notification, self.replica.time()).await;
            self.meters.pushed(&registration.provider, &outcome);
            match outcome {
                Outcome::Delivered => {}
                Outcome::Gone => {
                    settled.invalid_token = Some(registration.token.clone());
                    break;
                }
                Outcome::Later { after, why } if failures + 1 < TRIES_MAX => {
                    tracing::debug!(provider = %registration.provider, why, "retrying a push notification");
                    let device = PushDevice {
                        device: device.clone(),
                        registration: registration.clone(),
                        notified: settled.upto,
                    };
                    let now = Instant::now();
                    // The provider's pause is still honored, and this notification is skipped after it.
                    if retry.insert(Retry::new(user, device, failures, after, now)).at >= now + ttl {
                        self.abandon(&mut settled, &registration.provider, &news, why);
                    }
                    break;
                }
                Outcome::Later { why, .. } | Outcome::Refused { why } => {
                    self.abandon(&mut settled, &registration.provider, &news, why);
                }
            }
            settled.upto = news.useq;
        }
        if retry.is_none() && settled.invalid_token.is_none() {
            settled.upto = head;
        }
        self.finish(user, &registration.provider, settled, retry);
        self.wake_next(&registration.provider).await;
    }

    fn abandon(&self, settled: &mut SettledPush, provider: &str, news: &PushItem, why: String) {
        if let Some(left_out) = self.abandoned_log.admit() {
            tracing::warn!(provider, user = %settled.user, why, left_out, "abandoned a push notification");
        }
        let (device, at) = (settled.device.clone(), self.replica.time());
        settled.dead.push(DeadPush {
            device,
            conversation: news.conversation,
            useq: news.useq,
            at,
            reason: why.into(),
        });
    }

    /// Gives a free permit to the next user who still needs it.
    async fn wake_next(self: &Arc<Self>, provider: &str) {
        let next = || self.lock().permits.get_mut(provider)?.next();
        while self.term_led().is_some()
            && let Some(user) = next()
        {
            if let Some(due) = self.check_user(user) {
                self.clone().check_mentions(due).await;
            }
            yield_now().await;
        }
    }

    fn finish(&self, user: UserKey, provider: &str, settled: SettledPush, retry: Option<Retry>) {
        let mut inner = self.lock();
        if let Some(permits) = inner.permits.get_mut(provider) {
            permits.end();
        }
        let is_done = retry.is_none();
        if let Some(retry) = retry {
            // An ack or a new token may have arrived while the push was in flight.
            inner.waiting.schedule(user, retry.at.min(Instant::now() + GRACE));
            inner.devices.entry(user).or_default().insert(settled.device.clone(), PushState::Retrying(retry));
        }
        inner.settled.push_back((settled, is_done));
    }
}

#[cfg(test)]
mod tests {
    use cell_types::{Useq, UserId};

    use super::*;

    #[test]
    fn failures_of_removed_devices_are_dropped_while_another_one_still_fails() {
        let registration = PushRegistration {
            provider: "webhook".into(),
            token: "x".into(),
            shows_text: true,
            quiet: None,
            app: None,
            zone: None,
        };
        let [stays, gone] = ["stays", "gone"].map(|id| PushDevice {
            device: id.parse().unwrap(),
            registration: registration.clone(),
            notified: Useq::ZERO,
        });
        let failed = |device: &PushDevice| {
            let retry = Retry::new(UserKey::FIRST, device.clone(), 0, None, Instant::now());
            (device.device.clone(), PushState::Retrying(retry))
        };
        let user = "bob".parse::<UserId>().unwrap().key();
        let mut inner = Inner { devices: [(user, [failed(&stays), failed(&gone)].into())].into(), ..Inner::default() };
        inner.forget_failures(user, std::slice::from_ref(&stays));
        assert_eq!(Vec::from_iter(inner.devices[&user].keys()), [&stays.device]);
    }
}

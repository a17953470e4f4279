//! The leader's rounds: whom to look at, whom to tell, what came of it.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use cell_core::record::{SettlePushes, SettledPush};
use cell_core::stored::{DeadPush, PushDevice};
use cell_core::view::{PushNews, PushesDue};
use cell_core::{Command, State};
use cell_push::{Badge, Notification, Outcome};
use cell_raft::Replica;
use cell_raft::runtime::spawn;
use cell_types::{DeviceId, KeyRange, PushRegistration, UserKey};
use futures_util::future::join_all;
use tokio::task::yield_now;
use tokio::time::{Instant, MissedTickBehavior, interval};

use super::badges::Badges;
use super::carrier::Carrier;
use super::mentions::{MentionFinder, SKIPPED_FOR};
use super::plan::{GRACE, Plan, grace_left, plan, sender, show_profile};
use super::retry::{Retry, TRIES_MAX};
use super::scans::Scans;
use super::senders::Senders;
use super::turns::Turns;
use super::waiting::Waiting;
use crate::log_limit::Seldom;
use crate::meters::Meters;
use crate::rpc::Router;
use crate::vital;

const ROUND: Duration = Duration::from_millis(250);

/// Users that are looked at in one round: some reads each.
const LOOKS_MAX: usize = 1_000;

/// Outcomes in one command, and so in one round: no more users can be looked at after them.
const SETTLED_MAX: usize = LOOKS_MAX;

/// Tells devices of users who are away.
pub(crate) struct Pushes {
    replica: Replica,
    carrier: Arc<dyn Carrier>,
    meters: Arc<Meters>,
    senders: Senders,
    router: Arc<Router>,
    mentions: MentionFinder,
    inner: Mutex<Inner>,
    given_up: Seldom,
}

#[derive(Default)]
struct Inner {
    waiting: Waiting,
    scans: Scans,
    badges: Badges,
    pace: super::pace::Pace,
    /// Devices that are being told, and those that are told again later.
    devices: HashMap<UserKey, HashMap<DeviceId, Trying>>,
    /// By provider.
    turns: HashMap<Box<str>, Turns>,
    /// What the state has yet to know, and whether the device is done with.
    settled: VecDeque<(SettledPush, bool)>,
}

impl Inner {
    /// Keeps only the failures of pushes that are still due for these devices. Others must not count against a later push, nor
    /// gather while a client registers one device after the other.
    fn forget_failures(&mut self, user: UserKey, due: &[PushDevice]) {
        self.forget(user, |id, trying| match trying {
            Trying::Again(retry) => !due.iter().any(|device| device.device == *id && retry.is_for(device)),
            Trying::UnderWay => false,
        });
    }

    fn forget(&mut self, user: UserKey, is_over: impl Fn(&DeviceId, &Trying) -> bool) {
        let Some(devices) = self.devices.get_mut(&user) else { return };
        devices.retain(|device, trying| !is_over(device, trying));
        if devices.is_empty() {
            self.devices.remove(&user);
        }
    }
}

/// A device between the first push to it and what came of it.
enum Trying {
    UnderWay,
    Again(Retry),
}

/// Everything that one device is to be told now.
struct Job {
    user: UserKey,
    name: cell_types::UserId,
    device: PushDevice,
    head: cell_types::Useq,
    news: Vec<(PushNews, Notification)>,
    failures: u32,
}

impl Pushes {
    pub(crate) fn start(
        replica: Replica,
        carrier: Arc<dyn Carrier>,
        meters: Arc<Meters>,
        router: Arc<Router>,
    ) -> Arc<Self> {
        let (senders, mentions) = (Senders::new(router.clone()), MentionFinder::new(replica.clone(), router.clone()));
        let (inner, given_up) = (Mutex::default(), Seldom::default());
        let pushes = Arc::new(Self { replica, carrier, meters, senders, router, mentions, inner, given_up });
        vital::spawn(pushes.clone().run());
        pushes
    }

    /// Whether a device could be reached there; if not, why.
    pub(crate) fn check(&self, registration: &PushRegistration) -> Result<(), String> {
        self.carrier.check(registration)
    }

    /// These users got messages, or want to be told in another way.
    pub(crate) fn note(&self, users: impl IntoIterator<Item = UserKey>) {
        let at = Instant::now() + GRACE;
        let mut inner = self.lock();
        users.into_iter().for_each(|user| inner.waiting.note(user, at));
    }

    /// These users may have fewer unread messages than before.
    pub(crate) fn note_badges(&self, users: impl IntoIterator<Item = UserKey>) {
        let (mut inner, now) = (self.lock(), Instant::now());
        users.into_iter().for_each(|user| inner.badges.note(user, now));
    }

    /// A range has come, or has stayed after a freeze: who in it was still to be told, nobody here knows.
    pub(crate) fn scan(&self, range: KeyRange) {
        self.lock().scans.begin(range);
    }

    /// Users who wait to be looked at, or for their provider.
    pub(crate) fn waiting(&self) -> usize {
        let inner = self.lock();
        inner.waiting.len() + inner.turns.values().map(Turns::waiting).sum::<usize>()
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().expect("no panic happens under this lock")
    }

    /// Not before its log is applied: its checkpoint has messages that were deleted since.
    fn term_led(&self) -> Option<u64> {
        let status = self.replica.status();
        let status = status.borrow();
        status.term_led().filter(|_| status.has_caught_up)
    }

    async fn run(self: Arc<Self>) {
        let mut ticks = interval(ROUND);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut term_led = None;
        loop {
            ticks.tick().await;
            let leads = self.term_led();
            // A follower is told of messages, too, and has nothing to keep.
            if leads != term_led || leads.is_none() {
                term_led = leads;
                *self.lock() = Inner::default();
                self.scan(KeyRange::ALL);
            }
            if leads.is_none() {
                continue;
            }
            self.settle().await;
            let users = self.replica.read(|state| self.take_due(state)).unwrap_or_default();
            // A scan gets what is left of a round: it must not make others late.
            let room = LOOKS_MAX - users.len();
            for due in users.into_iter().filter_map(|user| self.look(user)) {
                spawn(self.clone().look_for_mentions(due));
            }
            self.lower_badges();
            let scanned =
                self.replica.read(|state| self.lock().scans.next(room, |after| state.push_users(after, room)));
            self.note(scanned.unwrap_or_default());
        }
    }

    /// Sends the lower count to devices that are away. A failure is not retried: the next push or connection corrects the count.
    fn lower_badges(self: &Arc<Self>) {
        let take = |state: &State| self.lock().badges.take(Instant::now(), |user| state.is_push_user(user));
        for user in self.replica.read(take).unwrap_or_default() {
            let Some(Some(badges)) = self.replica.query(|state| state.badges(user)) else { continue };
            for device in badges.devices {
                if !self.carrier.supports_badges(&device.registration)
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
            Some(true) => self.carrier.send_badge(&to.registration, badge, self.replica.time()).await,
            Some(false) | None => None,
        };
        tracing::debug!(?outcome, "sent a badge update");
        let mut inner = self.lock();
        inner.badges.end_lowering();
        if matches!(outcome, Some(Outcome::Gone)) {
            let gone = Some(to.registration.token);
            inner
                .settled
                .push_back((SettledPush { user, device: to.device, upto: to.told, gone, dead: Vec::new() }, false));
        }
    }

    /// Whether no other user has registered the device's address since. `None` if the cell that knows does not answer.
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
        let owner = self.router.ask_record::<Option<cell_types::UserId>>(&address, cell_api::op::RecordOp::PushOwner);
        let owner =
            owner.await.inspect_err(|error| tracing::debug!(%error, "failed to find the owner of a push address"));
        Some(owner.ok()?.is_none_or(|owner| owner == *user))
    }

    /// Whom to look at now.
    fn take_due(&self, state: &State) -> Vec<UserKey> {
        let mut inner = self.lock();
        let (users, passed) = inner.waiting.take(Instant::now(), LOOKS_MAX, |user| state.is_push_user(user));
        passed.into_iter().for_each(|user| inner.forget_failures(user, &[]));
        users
    }

    /// Tells the state what has become of pushes.
    async fn settle(&self) {
        let pushes: Vec<_> = self.lock().settled.iter().take(SETTLED_MAX).map(|(push, _)| push.clone()).collect();
        let count = pushes.len();
        if count == 0 {
            return;
        }
        if let Err(error) = self.replica.propose(Command::SettlePushes(SettlePushes { pushes })).await {
            // They stay for the next round: a leader that is cut off would tell their devices the same in each. Another leader does so once.
            return tracing::debug!(%error, "failed to record push notification outcomes");
        }
        let (mut inner, now) = (self.lock(), Instant::now());
        let done: Vec<_> = inner.settled.drain(..count).filter(|(_, is_done)| *is_done).collect();
        for (SettledPush { user, device, .. }, _) in done {
            // Its user may have got more meanwhile.
            inner.waiting.note(user.key(), now);
            inner.forget(user.key(), |known, _| *known == device);
        }
    }

    /// Starts the user's notifications, or returns what is due if [`Self::look_for_mentions`] must come first.
    #[must_use]
    fn look(self: &Arc<Self>, user: UserKey) -> Option<PushesDue> {
        let due = self.due(user)?;
        if let Some(left) = grace_left(&due, self.replica.time()) {
            self.lock().waiting.note(user, Instant::now() + left);
        } else if due.muted.is_empty() {
            self.begin(user, &due);
        } else {
            return Some(due);
        }
        None
    }

    /// `None` if it was acked meanwhile, or the user has moved.
    fn due(&self, user: UserKey) -> Option<PushesDue> {
        let due = self.replica.query(|state| state.pushes_due(user)).flatten();
        self.lock().forget_failures(user, due.as_ref().map_or(&[], |due| &due.devices));
        due
    }

    /// A group whose cell does not answer is asked again later, and does not hold up the user's other notifications.
    async fn look_for_mentions(self: Arc<Self>, before: PushesDue) {
        let user = before.user.key();
        let found = join_all(before.muted.iter().map(|group| self.mentions.news(&before.user, group))).await;
        if found.iter().any(Result::is_err) {
            self.lock().waiting.note(user, Instant::now() + SKIPPED_FOR);
        }
        // Devices may have been notified meanwhile. Newer entries were not checked for mentions, and cause a look of their own.
        let Some(mut due) = self.term_led().and_then(|_| self.due(user)) else { return };
        due.head = due.head.min(before.head);
        let mentions = found.into_iter().filter_map(|news| news.ok().flatten());
        due.news.extend(mentions.filter(|news| due.muted.iter().any(|group| group.conversation == news.conversation)));
        due.news.retain(|news| news.useq <= before.head);
        due.news.sort_by_key(|news| news.useq);
        self.begin(user, &due);
    }

    fn begin(self: &Arc<Self>, user: UserKey, due: &PushesDue) {
        for device in &due.devices {
            if let Some(job) = self.take_on(user, due, device) {
                spawn(self.clone().tell(job));
            }
        }
    }

    /// The job of a device, unless it has to wait.
    fn take_on(&self, user: UserKey, due: &PushesDue, device: &PushDevice) -> Option<Job> {
        let now = Instant::now();
        let (news, head) = match plan(due, device, self.replica.time()) {
            Plan::Quiet(left) => {
                self.lock().waiting.note(user, now + left);
                return None;
            }
            Plan::Tell { news, .. } if news.is_empty() => return None,
            Plan::Tell { news, upto } => {
                (news.into_iter().map(|(news, notification)| (news.clone(), notification)).collect(), upto)
            }
        };
        let mut inner = self.lock();
        let (failures, at) = match inner.devices.get(&user).and_then(|known| known.get(&device.device)) {
            Some(Trying::UnderWay) => return None,
            Some(Trying::Again(retry)) if retry.is_for(device) => (retry.failures, retry.at),
            _ => (0, now),
        };
        if at > now {
            inner.waiting.note(user, at);
            return None;
        }
        if !inner.turns.entry(device.registration.provider.clone()).or_default().begin(user) {
            return None;
        }
        inner.devices.entry(user).or_default().insert(device.device.clone(), Trying::UnderWay);
        inner.badges.shows(user, &device.device, due.unread);
        Some(Job { user, name: due.user.clone(), device: device.clone(), head, news, failures })
    }

    async fn tell(self: Arc<Self>, job: Job) {
        let Job { user, name, device: PushDevice { device, registration, told: before }, head, news, failures } = job;
        let mut settled =
            SettledPush { user: name, device: device.clone(), upto: before, gone: None, dead: Vec::new() };
        let mut retry = None;
        let owns = self.owns(&settled.user, &device, &registration).await;
        for (news, mut notification) in news.into_iter().filter(|_| owns != Some(false)) {
            let now = Instant::now();
            if let Err(at) = owns.map_or(Err(now + SKIPPED_FOR), |_| self.lock().pace.take(&registration, now)) {
                let device =
                    PushDevice { device: device.clone(), registration: registration.clone(), told: settled.upto };
                retry = Some(Retry::postponed(device, failures, at));
                break;
            }
            if let Some(user) = sender(&news).filter(|_| notification.text.is_some())
                && let Some(profile) = self.senders.get(user).await
            {
                show_profile(&mut notification, &news, profile);
            }
            let ttl = notification.ttl;
            let outcome = self.carrier.push(&registration, notification, self.replica.time()).await;
            self.meters.pushed(&registration.provider, &outcome);
            match outcome {
                Outcome::Delivered => {}
                Outcome::Gone => {
                    settled.gone = Some(registration.token.clone());
                    break;
                }
                Outcome::Later { after, why } if failures + 1 < TRIES_MAX => {
                    tracing::debug!(provider = %registration.provider, why, "retrying a push notification");
                    let device =
                        PushDevice { device: device.clone(), registration: registration.clone(), told: settled.upto };
                    let now = Instant::now();
                    // The provider gets its pause all the same, and this one is passed over then.
                    if retry.insert(Retry::new(user, device, failures, after, now)).at >= now + ttl {
                        self.give_up(&mut settled, &registration.provider, &news, why);
                    }
                    break;
                }
                Outcome::Later { why, .. } | Outcome::Refused { why } => {
                    self.give_up(&mut settled, &registration.provider, &news, why);
                }
            }
            settled.upto = news.useq;
        }
        if retry.is_none() && settled.gone.is_none() {
            settled.upto = head;
        }
        self.ended(user, &registration.provider, settled, retry);
        self.pass_on(&registration.provider).await;
    }

    fn give_up(&self, settled: &mut SettledPush, provider: &str, news: &PushNews, why: String) {
        if let Some(left_out) = self.given_up.left_out() {
            tracing::warn!(provider, user = %settled.user, why, left_out, "abandoned a push notification");
        }
        let (device, at) = (settled.device.clone(), self.replica.time());
        settled.dead.push(DeadPush { device, conversation: news.conversation, useq: news.useq, at, why: why.into() });
    }

    /// Gives a place that has come free to the next who still needs it.
    async fn pass_on(self: &Arc<Self>, provider: &str) {
        let next = || self.lock().turns.get_mut(provider)?.next();
        while self.term_led().is_some()
            && let Some(user) = next()
        {
            if let Some(due) = self.look(user) {
                self.clone().look_for_mentions(due).await;
            }
            yield_now().await;
        }
    }

    fn ended(&self, user: UserKey, provider: &str, settled: SettledPush, retry: Option<Retry>) {
        let mut inner = self.lock();
        if let Some(turns) = inner.turns.get_mut(provider) {
            turns.end();
        }
        let is_done = retry.is_none();
        if let Some(retry) = retry {
            // An ack or another token may have come while it was under way.
            inner.waiting.note(user, retry.at.min(Instant::now() + GRACE));
            inner.devices.entry(user).or_default().insert(settled.device.clone(), Trying::Again(retry));
        }
        inner.settled.push_back((settled, is_done));
    }
}

#[cfg(test)]
mod tests {
    use cell_types::{Useq, UserId};

    use super::*;

    #[test]
    fn failures_of_devices_that_are_gone_are_forgotten_while_another_one_still_fails() {
        let registration =
            PushRegistration { provider: "webhook".into(), token: "x".into(), shows_text: true, quiet: None };
        let [stays, gone] = ["stays", "gone"].map(|id| PushDevice {
            device: id.parse().unwrap(),
            registration: registration.clone(),
            told: Useq::ZERO,
        });
        let failed = |device: &PushDevice| {
            let retry = Retry::new(UserKey::FIRST, device.clone(), 0, None, Instant::now());
            (device.device.clone(), Trying::Again(retry))
        };
        let user = "bob".parse::<UserId>().unwrap().key();
        let mut inner = Inner { devices: [(user, [failed(&stays), failed(&gone)].into())].into(), ..Inner::default() };
        inner.forget_failures(user, std::slice::from_ref(&stays));
        assert_eq!(Vec::from_iter(inner.devices[&user].keys()), [&stays.device]);
    }
}

//! Decides whose commands may start, so that no user's load delays the others much. It performs no I/O.
//!
//! A user is *light* while their recent work stays well below [`WORK_PER_S`]. Their commands start at once. Two limits
//! apply to all users, and light users never reach the second one:
//!
//! 1. A user has a bounded amount of work in flight, so the log never holds a long run of one user's commands.
//! 2. While some other, light user is active, a user gets at most [`WORK_PER_S`]. That leaves the checkpoints time to
//!    keep up.
//!
//! Without light users, no user is throttled: heavy users share the whole cell in proportion to their equal windows.

use std::collections::{HashMap, VecDeque};
use std::time::Duration;

use cell_types::UserId;
use tokio::time::Instant;

/// About a seventh of the throughput of a cell of three replicas on two cores.
const WORK_PER_S: u64 = 5_000;

/// A user may be ahead of that rate by this time. Light users are ahead by less than half of it.
const BURST: Duration = Duration::from_secs(2);

/// A light user counts as active for this long after a command.
const ACTIVE_FOR: Duration = Duration::from_secs(2);

/// One user's work in flight while light users are active: a millisecond or two of `apply`. A single command may exceed
/// it.
const SHARED_WINDOW: u64 = 128;

/// One user's work in flight without light users. The first light user to arrive waits behind this much.
const WINDOW: u64 = 2_048;

/// A command that has waited this long is refused, well before its gateway times out.
const WAIT_MAX: Duration = Duration::from_secs(4);

/// The size limits of the waiting commands of one user, and of all users.
const USER_BYTES_MAX: usize = 8 << 20;
const BYTES_MAX: usize = 64 << 20;

/// The memory that a waiting command takes besides its content.
const COMMAND_BYTES: usize = 512;

/// The number of users from which idle ones are evicted.
const KEPT_MIN: usize = 1_024;

/// The cost of a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Cost {
    /// In short direct messages.
    pub(super) work: u64,
    /// The size of its content, which is held while it waits.
    pub(super) bytes: usize,
}

/// A command that has stopped waiting.
pub(super) enum Released<J> {
    /// Its work is in flight until [`FairQueue::end`].
    Started {
        user: UserId,
        work: u64,
        job: J,
    },
    Overdue(J),
}

/// The waiting commands `J` of all users. One user's commands start in the order of their arrival.
pub(super) struct FairQueue<J> {
    users: HashMap<UserId, Lane<J>>,
    /// The users with [`Lane::is_listed`].
    listed: VecDeque<UserId>,
    /// The last two distinct light users, newest first, and when they were seen.
    light: [Option<(UserId, Instant)>; 2],
    bytes: usize,
    evict_at: usize,
}

struct Lane<J> {
    waiting: VecDeque<(Cost, Instant, J)>,
    /// Stays set for one round after the last waiting command has left, so that no new one overtakes it before it has started.
    is_listed: bool,
    bytes: usize,
    in_flight: u64,
    /// When this user's past work is paid for, at [`WORK_PER_S`].
    paid_at: Instant,
}

impl<J> Lane<J> {
    fn new(now: Instant) -> Self {
        Self { waiting: VecDeque::new(), is_listed: false, bytes: 0, in_flight: 0, paid_at: now }
    }

    fn try_start(&mut self, work: u64, is_shared: bool, now: Instant) -> bool {
        let fits = self.in_flight == 0 || self.in_flight + work <= if is_shared { SHARED_WINDOW } else { WINDOW };
        let may_start = fits && (!is_shared || self.paid_at <= now + BURST);
        if may_start {
            self.in_flight += work;
            // Work that a user does while no other user is active leaves no debt.
            self.paid_at = self.paid_at.min(now + BURST);
            self.charge(work, now);
        }
        may_start
    }

    fn charge(&mut self, work: u64, now: Instant) {
        self.paid_at = self.paid_at.max(now) + Duration::from_micros(work * (1_000_000 / WORK_PER_S));
    }
}

impl<J> FairQueue<J> {
    pub(super) fn new() -> Self {
        Self { users: HashMap::new(), listed: VecDeque::new(), light: [None, None], bytes: 0, evict_at: KEPT_MIN }
    }

    /// Whether a command starts at once. Its work is then in flight until [`Self::end`].
    pub(super) fn try_start(&mut self, user: &UserId, work: u64, now: Instant) -> bool {
        if self.users.len() >= self.evict_at {
            self.users.retain(|_, lane| lane.is_listed || lane.in_flight > 0 || lane.paid_at > now);
            self.evict_at = KEPT_MIN.max(2 * self.users.len());
        }
        let is_shared = self.has_light_user_beside(user, now);
        let lane = self.users.entry(user.clone()).or_insert_with(|| Lane::new(now));
        if lane.paid_at <= now + BURST / 2 {
            if self.light[0].as_ref().is_some_and(|(newest, _)| newest != user) {
                self.light.swap(0, 1);
            }
            self.light[0] = Some((user.clone(), now));
        }
        !lane.is_listed && lane.try_start(work, is_shared, now)
    }

    /// Queues a command, or returns it if too much is waiting.
    pub(super) fn push(&mut self, user: &UserId, cost: Cost, job: J, now: Instant) -> Result<(), J> {
        let lane = self.users.entry(user.clone()).or_insert_with(|| Lane::new(now));
        let bytes = cost.bytes + COMMAND_BYTES;
        if lane.bytes + bytes > USER_BYTES_MAX || self.bytes + bytes > BYTES_MAX {
            return Err(job);
        }
        (lane.bytes, self.bytes) = (lane.bytes + bytes, self.bytes + bytes);
        lane.waiting.push_back((cost, now, job));
        if !std::mem::replace(&mut lane.is_listed, true) {
            self.listed.push_back(user.clone());
        }
        Ok(())
    }

    /// Records that a command has completed. Returns whether other commands of its user are waiting.
    pub(super) fn end(&mut self, user: &UserId, work: u64) -> bool {
        let Some(lane) = self.users.get_mut(user) else { return false };
        lane.in_flight -= work;
        !lane.waiting.is_empty()
    }

    /// Adds work that was not known when its command started.
    pub(super) fn charge(&mut self, user: &UserId, work: u64, now: Instant) {
        if let Some(lane) = self.users.get_mut(user) {
            lane.charge(work, now);
        }
    }

    /// One round over the waiting users. The caller must start the commands before the next round.
    pub(super) fn release(&mut self, now: Instant) -> Vec<Released<J>> {
        let mut released = Vec::new();
        for user in std::mem::take(&mut self.listed) {
            let is_shared = self.has_light_user_beside(&user, now);
            let lane = self.users.get_mut(&user).expect("a listed user is kept");
            lane.is_listed = !lane.waiting.is_empty();
            while let Some(&(Cost { work, bytes }, since, _)) = lane.waiting.front() {
                let is_overdue = now - since > WAIT_MAX;
                if !is_overdue && !lane.try_start(work, is_shared, now) {
                    break;
                }
                let (_, _, job) = lane.waiting.pop_front().expect("it was just looked at");
                (lane.bytes, self.bytes) = (lane.bytes - bytes - COMMAND_BYTES, self.bytes - bytes - COMMAND_BYTES);
                released.push(if is_overdue {
                    Released::Overdue(job)
                } else {
                    Released::Started { user: user.clone(), work, job }
                });
            }
            if lane.is_listed {
                self.listed.push_back(user);
            }
        }
        released
    }

    /// Whether another round is needed.
    pub(super) fn has_waiting(&self) -> bool {
        !self.listed.is_empty()
    }

    fn has_light_user_beside(&self, user: &UserId, now: Instant) -> bool {
        self.light.iter().flatten().any(|(light, at)| light != user && now < *at + ACTIVE_FOR)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TICK: Duration = Duration::from_millis(10);

    fn user(name: &str) -> UserId {
        name.parse().unwrap()
    }

    /// The work that a user completes in ten seconds with 64 commands outstanding, each of which takes a tick.
    fn flood(work: u64, has_bystander: bool) -> u64 {
        let (mut queue, mut now, heavy, light) = (FairQueue::new(), Instant::now(), user("heavy"), user("light"));
        let (mut done, mut idle) = (0, 64);
        for _ in 0..1_000 {
            if has_bystander {
                assert!(queue.try_start(&light, 1, now), "a light user never waits");
                queue.end(&light, 1);
            }
            let mut started = 0;
            for _ in 0..std::mem::take(&mut idle) {
                if queue.try_start(&heavy, work, now) {
                    started += 1;
                } else {
                    queue.push(&heavy, Cost { work, bytes: 0 }, (), now).unwrap();
                }
            }
            for released in queue.release(now) {
                if matches!(released, Released::Started { .. }) { started += 1 } else { idle += 1 }
            }
            assert!(started <= 1 || started * work <= if has_bystander { SHARED_WINDOW } else { WINDOW });
            (0..started).for_each(|_| _ = queue.end(&heavy, work));
            (done, idle, now) = (done + started * work, idle + started, now + TICK);
        }
        done
    }

    #[test]
    fn a_heavy_user_is_paced_only_beside_a_light_one() {
        let paced = flood(341, true);
        assert!((10 * WORK_PER_S..13 * WORK_PER_S).contains(&paced), "{paced}");
        assert_eq!(flood(341, false), 1_000 * 6 * 341);
    }

    #[test]
    fn no_command_overtakes_one_that_was_released_and_has_not_started() {
        let (mut queue, now, alice) = (FairQueue::new(), Instant::now(), user("alice"));
        assert!(queue.try_start(&alice, WINDOW, now));
        assert!(!queue.try_start(&alice, 1, now));
        queue.push(&alice, Cost { work: 1, bytes: 0 }, "second", now).unwrap();
        assert!(queue.end(&alice, WINDOW));

        assert!(matches!(queue.release(now)[..], [Released::Started { job: "second", .. }]));
        assert!(!queue.try_start(&alice, 1, now));
        assert!(queue.release(now).is_empty() && !queue.has_waiting());
        assert!(queue.try_start(&alice, 1, now));
    }

    #[test]
    fn waiting_is_bounded_in_bytes_and_time() {
        let (mut queue, now, alice) = (FairQueue::new(), Instant::now(), user("alice"));
        assert!(queue.try_start(&alice, WINDOW, now));
        let large = Cost { work: 1, bytes: 5 << 20 };
        assert_eq!([queue.push(&alice, large, 1, now), queue.push(&alice, large, 2, now)], [Ok(()), Err(2)]);
        assert!(matches!(queue.release(now + WAIT_MAX + TICK)[..], [Released::Overdue(1)]));
        assert_eq!(queue.bytes, 0);
    }
}

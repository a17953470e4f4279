//! Announces the head of a large group to its members, in batches and at a limited rate.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cell_core::Command;
use cell_core::record::BroadcastHead;
use cell_types::{ConversationId, Eseq};
use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, sleep_until};

use super::Dispatcher;

/// The first message after an idle period is announced at once, and later ones in batches. Each turn covers a part of
/// the members and adds an entry to their mailboxes, so even an idle cell keeps a minimum period.
const PERIOD_MIN: Duration = Duration::from_millis(40);

/// A turn also waits for the previous one to finish, but at most this long. So a busy cell announces less often.
const PERIOD_MAX: Duration = Duration::from_millis(100);

/// The period of a round without new events, which only serves members whose announcement did not fit into the backlog.
const PERIOD_FULL: Duration = Duration::from_secs(2);

/// The longest delay, as for the ten turns of the largest group. Without it, a turn that an overloaded cell refuses
/// would extend the delay at every retry.
const REPEAT_WITHIN: Duration = Duration::from_secs(20);

/// Groups with members to whom the current head has not been announced yet.
#[derive(Default)]
pub(super) struct PendingHeads {
    groups: Mutex<BTreeSet<ConversationId>>,
    has_pending: Notify,
}

impl PendingHeads {
    pub(super) fn insert(&self, group: ConversationId) {
        self.groups.lock().expect("no panic happens under this lock").insert(group);
        self.has_pending.notify_one();
    }

    fn take(&self) -> BTreeSet<ConversationId> {
        std::mem::take(&mut *self.groups.lock().expect("no panic happens under this lock"))
    }
}

/// While the backlog is full, a group's rounds repeat indefinitely. Only rounds without new events are throttled,
/// because a cell that is down must not delay the members in all other cells.
#[derive(Default)]
struct RoundThrottle(BTreeMap<ConversationId, Round>);

struct Round {
    head: Eseq,
    next_at: Instant,
}

impl RoundThrottle {
    /// Whether a group may take its turn now. `begins` is the last event of a round that this turn starts, or `None` if
    /// the turn continues a round.
    fn admit(&mut self, group: ConversationId, begins: Option<Eseq>, now: Instant) -> bool {
        match (begins, self.0.get_mut(&group)) {
            (Some(head), Some(last)) if last.head == head && now < last.next_at => return false,
            (Some(head), _) => drop(self.0.insert(group, Round { head, next_at: now + PERIOD_FULL })),
            (None, Some(round)) => round.next_at = (round.next_at + PERIOD_FULL).min(now + REPEAT_WITHIN),
            (None, None) => {}
        }
        true
    }
}

impl Dispatcher {
    /// Runs until the process exits. A group is queued again by every entry after which some of its members still need
    /// an announcement.
    pub(super) async fn announce_heads(self: Arc<Self>) {
        let (replica, mut throttle) = (&self.caller.replica, RoundThrottle::default());
        loop {
            self.heads.has_pending.notified().await;
            let (is_full, now) = (replica.read(cell_core::State::is_backlog_full).unwrap_or_default(), Instant::now());
            throttle.0.retain(|_, round| is_full && now < round.next_at);
            let (running, mut completed) = mpsc::channel(1);
            for conversation in self.heads.take() {
                if is_full {
                    let begins = replica.query(|state| state.heads_begin_with(conversation)).flatten();
                    if !throttle.admit(conversation, begins, now) {
                        self.heads.insert(conversation);
                        continue;
                    }
                }
                match replica.query(|state| state.heads_per_turn(conversation, replica.time())) {
                    Some(Some(commands)) => {
                        (0..commands).for_each(|_| self.announce_head(conversation, running.clone()))
                    }
                    Some(None) if self.is_leader() => self.heads.insert(conversation),
                    _ => {}
                }
            }
            drop(running);
            tokio::select! {
                biased;
                _ = completed.recv() => sleep_until(now + PERIOD_MIN).await,
                () = sleep_until(now + PERIOD_MAX) => {}
            }
        }
    }

    /// Drops `running` when the command has completed.
    fn announce_head(self: &Arc<Self>, conversation: ConversationId, running: mpsc::Sender<()>) {
        let dispatcher = self.clone();
        self.caller.replica.submit(Command::BroadcastHead(BroadcastHead { conversation }), move |outcome| {
            drop(running);
            // After a cutover, the range's owner scans the range again.
            if outcome.is_err() && dispatcher.is_leader() {
                dispatcher.heads.insert(conversation);
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use cell_types::MessageId;

    use super::*;

    #[test]
    fn only_a_round_without_news_waits_and_for_longer_the_more_turns_it_has() {
        let (mut throttle, start) = (RoundThrottle::default(), Instant::now());
        let group = ConversationId::group(&"alice".parse().unwrap(), MessageId::from_u128(1));
        let mut admit = |(ms, begins): (_, Option<u64>)| {
            throttle.admit(group, begins.map(Eseq::new), start + Duration::from_millis(ms))
        };
        assert_eq!([(0, Some(7)), (100, Some(7)), (200, Some(8))].map(&mut admit), [true, false, true]);
        assert_eq!([(300, None), (4_100, Some(8)), (4_200, Some(8))].map(&mut admit), [true, false, true]);
    }
}

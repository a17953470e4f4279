//! Keeps the order of one sender's commands in one conversation while their hook calls finish in any order.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use cell_types::{ConversationId, UserId, UserKey};
use tokio::sync::oneshot;

type Key = (ConversationId, UserKey);

/// A lane is a chain in which each ticket waits for the previous one. Only its last link is kept here, and only while
/// it is in use.
#[derive(Clone, Default)]
pub(super) struct Lanes(Arc<Mutex<BTreeMap<Key, Link>>>);

/// Each receiver completes when its sender is dropped.
struct Link {
    /// The number of tickets in the lane.
    len: usize,
    passed: oneshot::Receiver<()>,
    answered: oneshot::Receiver<()>,
}

/// A command's position in its lane. Drop it once the command is answered and [`Self::earlier_answered`] has returned.
pub(super) struct Ticket {
    lanes: Lanes,
    key: Key,
    earlier_passed: Option<oneshot::Receiver<()>>,
    earlier_answered: Option<oneshot::Receiver<()>>,
    passed: Option<oneshot::Sender<()>>,
    _answered: oneshot::Sender<()>,
}

impl Lanes {
    pub(super) fn is_busy(&self, conversation: ConversationId, sender: &UserId) -> bool {
        self.lock().contains_key(&(conversation, sender.key()))
    }

    pub(super) fn enter(&self, conversation: ConversationId, sender: &UserId) -> Ticket {
        let key = (conversation, sender.key());
        let ((pass, passed), (answer, answered)) = (oneshot::channel(), oneshot::channel());
        let mut lanes = self.lock();
        let len = lanes.get(&key).map_or(0, |last| last.len) + 1;
        let earlier = lanes.insert(key, Link { len, passed, answered });
        let (earlier_passed, earlier_answered) = earlier.map(|link| (link.passed, link.answered)).unzip();
        Ticket { lanes: self.clone(), key, earlier_passed, earlier_answered, passed: Some(pass), _answered: answer }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Key, Link>> {
        self.0.lock().expect("no panic happens under this lock")
    }
}

impl Ticket {
    /// Waits until every earlier command is submitted or answered.
    pub(super) async fn turn(&mut self) {
        dropped(&mut self.earlier_passed).await;
    }

    /// Waits until every earlier command is answered.
    pub(super) async fn earlier_answered(&mut self) {
        dropped(&mut self.earlier_answered).await;
    }

    /// Gives the next command its turn before this one is answered.
    pub(super) fn pass(&mut self) {
        self.passed = None;
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        let mut lanes = self.lanes.lock();
        match lanes.get_mut(&self.key) {
            Some(last) if last.len > 1 => last.len -= 1,
            _ => drop(lanes.remove(&self.key)),
        }
    }
}

/// Safe to cancel and to call again.
async fn dropped(signal: &mut Option<oneshot::Receiver<()>>) {
    if let Some(receiver) = signal {
        receiver.await.unwrap_or_default();
        *signal = None;
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn a_command_waits_only_for_earlier_ones_of_its_sender_and_an_idle_lane_is_forgotten() {
        let [alice, bob] = ["alice", "bob"].map(|name| name.parse::<UserId>().unwrap());
        let (lanes, id) = (Lanes::default(), ConversationId::direct(&alice, &bob));
        let [mut first, mut second, mut bobs] = [&alice, &alice, &bob].map(|sender| lanes.enter(id, sender));
        let has_turn = |ticket: &mut Ticket| ticket.turn().now_or_never().is_some();
        assert_eq!([&mut first, &mut second, &mut bobs].map(has_turn), [true, false, true]);

        first.pass();
        assert!(has_turn(&mut second) && second.earlier_answered().now_or_never().is_none());
        drop(first);
        assert!(second.earlier_answered().now_or_never().is_some() && lanes.is_busy(id, &alice));
        drop(second);
        assert!(!lanes.is_busy(id, &alice));
    }
}

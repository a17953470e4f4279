//! Buffers typing indicators and signals while their link opens. Sessions resend all other messages once it is open.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use cell_gateway::home::ToHome;
use cell_types::PlacementKey;
use tokio::time::Instant;

/// A link opens within milliseconds. After this time, the user may have stopped typing.
const AGE_MAX: Duration = Duration::from_secs(2);

/// Beyond this, the oldest hints are dropped.
const HINTS_MAX: usize = 256;

/// The buffered hints, oldest first.
#[derive(Default)]
pub(super) struct Hints(Mutex<VecDeque<(Instant, PlacementKey, ToHome)>>);

impl Hints {
    /// Buffers a typing indicator or a signal, and drops any other message.
    pub(super) fn hold(&self, key: PlacementKey, message: ToHome) {
        if matches!(message, ToHome::Typing { .. } | ToHome::NotifyTyping { .. } | ToHome::Signal { .. }) {
            let mut held = self.held();
            if held.len() == HINTS_MAX {
                held.pop_front();
            }
            held.push_back((Instant::now(), key, message));
        }
    }

    /// Takes the hints for the keys whose link is open.
    pub(super) fn take(&self, is_open: impl Fn(PlacementKey) -> bool) -> Vec<(PlacementKey, ToHome)> {
        let mut held = self.held();
        let recent = held.drain(..).filter(|(at, ..)| at.elapsed() < AGE_MAX);
        let (taken, left): (VecDeque<_>, _) = recent.partition(|(_, key, _)| is_open(*key));
        *held = left;
        taken.into_iter().map(|(_, key, message)| (key, message)).collect()
    }

    fn held(&self) -> MutexGuard<'_, VecDeque<(Instant, PlacementKey, ToHome)>> {
        self.0.lock().expect("no panic happens under this lock")
    }
}

#[cfg(test)]
mod tests {
    use cell_gateway::home::SessionId;
    use cell_types::{ConversationId, UserId};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn recent_hints_are_sent_once_when_their_link_opens() {
        let (hints, session, user) = (Hints::default(), SessionId(1), "alice".parse::<UserId>().unwrap());
        let typing = ToHome::Typing { session, conversation: ConversationId::direct(&user, &user), user };
        let [near, far] = [1, 2].map(PlacementKey::new);
        hints.hold(near, ToHome::Close { session });
        [near, far].into_iter().for_each(|key| hints.hold(key, typing.clone()));
        assert_eq!([(); 2].map(|()| hints.take(|key| key == near)), [vec![(near, typing)], Vec::new()]);
        tokio::time::advance(AGE_MAX).await;
        assert_eq!(hints.take(|_| true), []);
    }
}

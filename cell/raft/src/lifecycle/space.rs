//! Tracks whether the cell's volumes have space for new messages.
//!
//! A replica exits when its disk is full. So the leader rejects new data while its own volume is full, or while the
//! voters with free space are not a majority. If only its own volume is full, it transfers leadership.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cell_core::State;
use cell_types::Space;
use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use super::{Inner, Running};
use crate::network::{REQUEST_TIMEOUT, Request, Response};

/// The interval between queries to the followers.
const PERIOD: Duration = Duration::from_secs(2);

/// How long a measurement of the leader's own volume is cached. It is checked for every message.
const CACHE_TTL: Duration = Duration::from_millis(20);

/// What the leader knows of its cell's volumes.
#[derive(Debug, Default)]
pub(crate) struct SpaceMonitor {
    own_is_full: Mutex<Option<(Instant, bool)>>,
    majority_is_full: AtomicBool,
}

impl Inner {
    /// See [`crate::Replica::space`].
    pub(crate) fn space(&self) -> Option<Space> {
        let reusable =
            self.running().map_or(0, |running| running.machine.read(State::reusable_bytes) + self.copy_bytes(&running));
        self.seams.volume.space().map(|space| space.with_reusable(reusable))
    }

    /// See [`crate::Replica::is_full`].
    pub(crate) fn is_full(&self) -> bool {
        let own = || self.space_monitor.own_is_full.lock().expect("no panic under this lock");
        let known = own().filter(|(at, _)| at.elapsed() < CACHE_TTL);
        let (_, is_full) = known.unwrap_or_else(|| {
            let measured = (Instant::now(), self.space().is_some_and(Space::is_full));
            *own().insert(measured)
        });
        is_full || self.space_monitor.majority_is_full.load(Ordering::Relaxed)
    }
}

pub(super) async fn run(inner: Arc<Inner>, running: Arc<Running>) {
    loop {
        sleep(PERIOD).await;

        let should_poll = inner.status.borrow().term_led().is_some();
        let is_full = should_poll && check_followers(&inner, &running).await;
        inner.space_monitor.majority_is_full.store(is_full, Ordering::Relaxed);
    }
}

/// Whether so many followers are full that no majority would be left without them.
async fn check_followers(inner: &Inner, running: &Running) -> bool {
    let membership = running.metrics().membership_config;
    let others = membership.voter_ids().filter(|id| *id != running.node.get());
    let followers: Vec<_> = others.filter_map(|id| Some(&membership.get_node(&id)?.replica)).collect();
    let answers =
        join_all(followers.iter().map(|follower| inner.links.request(follower, &Request::Space, REQUEST_TIMEOUT)))
            .await;
    let spaces: Vec<_> = (followers.iter().zip(answers))
        .filter_map(|(follower, answer)| match answer {
            Ok(Response::Space(Some(space))) => Some((*follower, space)),
            _ => None,
        })
        .collect();
    let majority = membership.voter_ids().count() / 2 + 1;
    let with_space: Vec<_> = spaces.iter().filter(|(_, space)| !space.is_nearly_full()).collect();
    if with_space.len() >= majority && inner.space().is_some_and(Space::is_full) {
        tracing::warn!("this replica's volume is full; transferring the leadership");
        if let Err(error) = inner.transfer_leadership(Some(with_space[0].0)).await {
            tracing::debug!(%error, "failed to transfer the leadership; will retry");
        }
    }
    spaces.iter().filter(|(_, space)| space.is_full()).count() >= majority
}

//! The leader's two responsibilities for feature levels: it keeps commands above the cell's level out of the log, and
//! raises the level only when every member supports it.

use std::sync::atomic::Ordering;

use cell_core::record::Activate;
use cell_core::{Command, Rejection, Reply, State};
use cell_types::{Level, NodeId};

use super::{Inner, Running};
use crate::error::{RaiseLevelError, Unavailable};

impl Running {
    pub(crate) fn level(&self) -> Level {
        if self.is_at_newest_level.load(Ordering::Relaxed) {
            return Level::NEWEST;
        }
        let level = self.machine.read(State::level);
        if level == Level::NEWEST {
            self.is_at_newest_level.store(true, Ordering::Relaxed);
        }
        level
    }

    /// Every command enters the log through here.
    pub(crate) fn submit(&self, command: Command, reply: impl FnOnce(Result<Reply, Unavailable>) + Send + 'static) {
        let level = self.level();
        let needed = if level == Level::NEWEST { level } else { command.level() };
        if self.is_closed.load(Ordering::Relaxed) {
            reply(Err(Unavailable::NotLeader { leader: None }));
        } else if needed <= level {
            self.proposals.submit(command, reply);
        } else if self.is_leader() {
            reply(Ok(Reply::Rejected(Rejection::NeedsLevel(needed))));
        } else {
            // A follower's level may just be stale.
            reply(Err(Unavailable::NotLeader { leader: self.leader() }));
        }
    }
}

impl Inner {
    /// The planner has seen that all processes support the level, but one may have been replaced since. Learners count: they
    /// apply the log too.
    pub(crate) async fn activate(&self, level: Level) -> Result<(), RaiseLevelError> {
        let running = self.running().ok_or(Unavailable::NotLeader { leader: None })?;
        if !running.is_leader() {
            return Err(Unavailable::NotLeader { leader: running.leader() }.into());
        }
        if level <= running.machine.read(State::level) {
            return Ok(());
        }
        let supports = |node: NodeId| match node == running.node {
            true => self.options.level_supported >= level,
            false => {
                running.peer_ticks.get(node).is_some_and(|heard| heard.is_recent() && heard.level_supported >= level)
            }
        };
        let membership = running.metrics().membership_config;
        // The handshake admits no program that lacks the oldest level, so a member that is down does not delay that one.
        if level != Level::OLDEST
            && let Some((_, member)) = membership.nodes().find(|(id, _)| !supports(NodeId::new(**id)))
        {
            return Err(RaiseLevelError::Unsupported { replica: member.replica.clone(), level });
        }
        self.propose(Command::Activate(Activate { level })).await?;
        tracing::info!(%level, "raised the cell's feature level");
        Ok(())
    }
}

//! The leader's side of a pull: leases conversations with their next events, and commits acknowledgements.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::time::Duration;

use cell_api::model::Pulled;
use cell_api::{Json, Outcome};
use cell_core::record::{EventPosition, Subscribed, SubscriptionCommand, SubscriptionKey};
use cell_core::{Command, Reply, State};
use cell_protocol::Failure;
use cell_types::backend::SubscriptionName;
use cell_types::{ConversationId, Eseq};
use tokio::task::yield_now;
use tokio::time::Instant;

use super::{Subscriptions, batch_limits, recorded, token};

/// The most leases of one subscription in one cell, at about 100 bytes each. Beyond that, pulls return nothing until
/// leases end.
const LEASES_MAX: usize = 16_384;

#[derive(Default)]
pub(super) struct Leases {
    by_conversation: BTreeMap<ConversationId, Lease>,
    /// The next pull continues here, so that every conversation gets its turn.
    last: Option<ConversationId>,
}

struct Lease {
    eseq: Eseq,
    until: Instant,
}

impl Leases {
    fn is_leased(&self, conversation: ConversationId, now: Instant) -> bool {
        self.by_conversation.get(&conversation).is_some_and(|lease| lease.until > now)
    }

    fn has_capacity(&mut self, now: Instant) -> bool {
        if self.by_conversation.len() >= LEASES_MAX {
            self.by_conversation.retain(|_, lease| lease.until > now);
        }
        self.by_conversation.len() < LEASES_MAX
    }

    fn grant(&mut self, position: &EventPosition, until: Instant) {
        self.by_conversation.insert(position.conversation, Lease { eseq: position.eseq, until });
        self.last = Some(position.conversation);
    }

    /// The late acknowledgement of an earlier pull does not end a lease that has more events.
    fn release(&mut self, position: &EventPosition) {
        if self.by_conversation.get(&position.conversation).is_some_and(|lease| lease.eseq <= position.eseq) {
            self.by_conversation.remove(&position.conversation);
        }
    }
}

impl Subscriptions {
    pub(super) async fn peek(&self, name: &SubscriptionName) -> Outcome {
        let has_pending = self.visit_unleased(name, |_, _, _, _| Ok(ControlFlow::Break(()))).await?.is_break();
        Ok(Json::of(&has_pending))
    }

    pub(super) async fn lease(&self, name: &SubscriptionName, limit: u32, duration: Duration) -> Outcome {
        let (mut runs, mut limits, mut fetched) = (Vec::new(), batch_limits(limit), Vec::new());
        loop {
            let mut lacking = Vec::new();
            let visit = |state: &State, subscribed: &Subscribed, leases: &mut Leases, conversation| {
                if let Some(run) = Self::events_of(state, (subscribed, conversation), &mut limits, &mut lacking)? {
                    leases.grant(&run.position, Instant::now() + duration);
                    runs.push(run);
                }
                Ok(if limits.is_spent() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
            };
            let _: ControlFlow<()> = self.visit_unleased(name, visit).await?;
            if lacking.is_empty() || !runs.is_empty() {
                break lacking.into_iter().for_each(|need| self.leader.cold.prefetch(need));
            }
            fetched.push(
                futures_util::future::try_join_all(lacking.into_iter().map(|need| self.leader.cold.fetch(need)))
                    .await?,
            );
        }
        let (skipped, runs): (Vec<_>, Vec<_>) = runs.into_iter().partition(|run| run.events.is_empty());
        if !skipped.is_empty() {
            self.commit_positions(name, skipped.iter().map(|run| run.position).collect()).await?;
        }
        let events: Vec<_> = runs.iter().flat_map(|run| self.renderer.each(run)).collect();
        let ack = (!runs.is_empty()).then(|| token::encode(name, runs.iter().map(|run| run.position).collect()));
        self.metrics.events_sent(name, events.len());
        Ok(Json::of(&Pulled { events, ack }))
    }

    pub(super) async fn acknowledge(&self, name: &SubscriptionName, ack: &str) -> Outcome {
        let positions = token::decode(name, ack)?;
        let first = positions.first().copied();
        let others = self.commit_positions(name, positions).await?;
        if first.is_some() && others.first() == first.as_ref() {
            return Err(Failure::misrouted("this cell does not own that conversation"));
        }
        Ok(Json::of(&token::encode(name, others)))
    }

    /// Returns the positions in conversations that this cell does not serve.
    async fn commit_positions(
        &self,
        name: &SubscriptionName,
        positions: Vec<EventPosition>,
    ) -> Result<Vec<EventPosition>, Failure> {
        let key = SubscriptionKey::of(name);
        let command = Command::Subscription(SubscriptionCommand::Acknowledge(key, positions.clone()));
        let Reply::Acknowledged { again } = self.leader.commit(command).await? else {
            return Err(Failure::misrouted("the acknowledgement was not applied"));
        };
        self.tracked(key, |tracked| positions.iter().for_each(|position| tracked.leases.release(position)));
        Ok(again.into_iter().map(|index| positions[index]).collect())
    }

    /// Visits the pending conversations that can be leased, beginning after the last one that was. A visit is atomic with its check.
    async fn visit_unleased(
        &self,
        name: &SubscriptionName,
        mut visit: impl FnMut(&State, &Subscribed, &mut Leases, ConversationId) -> Result<ControlFlow<()>, cell_core::Error>,
    ) -> Result<ControlFlow<()>, Failure> {
        let (key, now) = (SubscriptionKey::of(name), Instant::now());
        let subscribed = self.leader.read_confirmed(|state| Ok(Ok(recorded(state, name).cloned()))).await?;
        let Some(subscribed) = subscribed.filter(|_| self.tracked(key, |tracked| tracked.leases.has_capacity(now)))
        else {
            return Ok(ControlFlow::Continue(()));
        };
        let mut visit_page = |state: &State, leases: &mut Leases, after| {
            let page = state.pending(key, after)?;
            for conversation in page.conversations {
                let is_free = state.owns(conversation.home()) && !leases.is_leased(conversation, now);
                if is_free && visit(state, &subscribed, leases, conversation)?.is_break() {
                    return Ok(ControlFlow::Break(()));
                }
            }
            Ok(ControlFlow::Continue(page.next))
        };
        let last = self.tracked(key, |tracked| tracked.leases.last);
        for start in last.into_iter().chain([ConversationId::FIRST]) {
            let mut next = Some(start);
            while let Some(after) = next {
                match self.tracked(key, |tracked| self.query(|state| visit_page(state, &mut tracked.leases, after)))? {
                    ControlFlow::Break(()) => return Ok(ControlFlow::Break(())),
                    ControlFlow::Continue(after) => next = after,
                }
                yield_now().await;
            }
        }
        Ok(ControlFlow::Continue(()))
    }
}

#[cfg(test)]
mod tests {
    use cell_types::{MessageId, Timestamp};

    use super::*;

    const LEASE: Duration = Duration::from_secs(30);

    fn position(number: usize, eseq: u64) -> EventPosition {
        let conversation = ConversationId::group_without_owner(MessageId::from_u128(number as u128));
        EventPosition { conversation, eseq: Eseq::new(eseq), incarnation: 0, at: Timestamp::default() }
    }

    #[test]
    fn a_lease_ends_with_its_time_or_with_an_acknowledgement_of_all_its_events() {
        let (mut leases, now, leased) = (Leases::default(), Instant::now(), position(1, 5));
        leases.grant(&leased, now + LEASE);
        leases.release(&position(1, 4));
        assert_eq!([now, now + LEASE].map(|at| leases.is_leased(leased.conversation, at)), [true, false]);
        leases.release(&leased);
        assert!(!leases.is_leased(leased.conversation, now));
    }

    #[test]
    fn leases_are_limited_and_expired_ones_make_room() {
        let (mut leases, now) = (Leases::default(), Instant::now());
        (0..LEASES_MAX).for_each(|number| leases.grant(&position(number, 1), now + LEASE));
        assert_eq!([now, now + LEASE].map(|at| leases.has_capacity(at)), [false, true]);
    }
}

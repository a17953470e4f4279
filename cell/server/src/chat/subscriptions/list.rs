//! Reconciles the cell's replicated list of subscriptions with its replicas' configuration.
//!
//! The leader adds its own subscriptions and event types at once, and removes one only when no voter has it. The list therefore
//! does not flap during a rolling update. The backlog of a removed subscription is discarded before its name can be added again.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cell_api::op::CellEventsOp;
use cell_core::record::{EventTypes, Subscribed, SubscriptionCommand, SubscriptionKey};
use cell_core::{Command, State};
use cell_protocol::Failure;
use cell_types::{ConversationId, Level};
use futures_util::future::try_join_all;
use tokio::task::yield_now;
use tokio::time::sleep;

use super::{Subscriptions, request};
use crate::cluster::calls::records_all;
use crate::common::application::Subscription;

const PERIOD: Duration = Duration::from_secs(1);

/// While a configured subscription is not in the list, it misses events.
const PERIOD_WHILE_MISSING: Duration = Duration::from_millis(50);

impl Subscriptions {
    pub(super) async fn maintain_list(self: Arc<Self>) {
        loop {
            if self.is_leader()
                && self.replica.level() >= Level::OLDEST
                && let Err(error) = self.reconcile().await
            {
                tracing::debug!(%error, "failed to update the list of subscriptions; retrying");
            }
            let is_complete = self.replica.read(|state| records_all(state, &self.configured)).unwrap_or(false);
            sleep(if is_complete { PERIOD } else { PERIOD_WHILE_MISSING }).await;
        }
    }

    async fn reconcile(&self) -> Result<(), Failure> {
        let own = subscribed(&self.configured);
        let read = |state: &State| {
            let mut removed = state.subscriptions_with_rows()?;
            removed.retain(|key| !state.subscriptions().iter().any(|it| SubscriptionKey::of(&it.name) == *key));
            Ok((state.subscriptions().to_vec(), removed))
        };
        if matches!(self.query(read)?, (current, removed) if current == own && removed.is_empty()) {
            return Ok(());
        }
        let (current, removed) = self.leader.read_confirmed(|state| read(state).map(Ok)).await?;
        // The cell serves nothing until the list is complete, so only a backlog that blocks an addition is discarded
        // first.
        let (readded, removed): (Vec<_>, Vec<_>) =
            removed.into_iter().partition(|key| own.iter().any(|it| SubscriptionKey::of(&it.name) == *key));
        for subscription in readded {
            self.discard(subscription).await?;
        }
        let mut desired = union(own.iter().chain(&current));
        if desired != own {
            match self.configuration_of_voters().await {
                Ok(voter_subscriptions) => desired = still_configured(&desired, &voter_subscriptions),
                Err(error) => tracing::debug!(%error, "a voter did not report its subscriptions; removing none"),
            }
        }
        if desired != current {
            let names: Vec<_> = desired.iter().map(|subscribed| subscribed.name.to_string()).collect();
            self.leader.commit(Command::Subscription(SubscriptionCommand::Set(desired))).await?;
            tracing::info!(subscriptions = ?names, "changed the subscriptions for which this cell records events");
        }
        for subscription in removed {
            self.discard(subscription).await?;
        }
        Ok(())
    }

    /// The subscriptions that the voters have configured, including this replica's. Fails unless every voter responds.
    async fn configuration_of_voters(&self) -> Result<Vec<Subscribed>, Failure> {
        let voters = self.replica.status().borrow().voters.clone();
        let calls = voters.iter().map(|voter| self.router.call_sibling(voter, request(CellEventsOp::Configuration)));
        let mut all = subscribed(&self.configured);
        for response in try_join_all(calls).await? {
            all.extend(response.parse::<Vec<Subscribed>>()?);
        }
        Ok(all)
    }

    async fn discard(&self, subscription: SubscriptionKey) -> Result<(), Failure> {
        let mut next = Some(ConversationId::FIRST);
        while let Some(after) = next {
            let page = self.query(|state| {
                let mut page = state.pending(subscription, after)?;
                page.conversations.retain(|conversation| state.owns(conversation.home()));
                Ok(page)
            })?;
            next = page.next;
            if !page.conversations.is_empty() {
                let discard = SubscriptionCommand::Discard(subscription, page.conversations);
                self.leader.commit(Command::Subscription(discard)).await?;
            }
            yield_now().await;
        }
        Ok(())
    }
}

/// Sorted by name.
pub(super) fn subscribed(configured: &[Subscription]) -> Vec<Subscribed> {
    let entry = |subscription: &Subscription| Subscribed {
        name: subscription.name.clone(),
        types: subscription.types.as_deref().map_or(EventTypes::ALL, EventTypes::of),
    };
    union(&configured.iter().map(entry).collect::<Vec<_>>())
}

/// Sorted by name, with each name once.
fn union<'a>(all: impl IntoIterator<Item = &'a Subscribed>) -> Vec<Subscribed> {
    let mut by_name = BTreeMap::<_, EventTypes>::new();
    for Subscribed { name, types } in all {
        by_name.entry(name).and_modify(|known| *known = known.union(*types)).or_insert(*types);
    }
    by_name.into_iter().map(|(name, types)| Subscribed { name: name.clone(), types }).collect()
}

/// The current subscriptions that some voter has, with the types that some voter wants.
fn still_configured(current: &[Subscribed], voter_subscriptions: &[Subscribed]) -> Vec<Subscribed> {
    union(voter_subscriptions.iter().filter(|configured| current.iter().any(|known| known.name == configured.name)))
}

#[cfg(test)]
mod tests {
    use cell_types::backend::EventType::{self, MessageCreated, PinChanged};

    use super::*;

    fn entry(name: &str, types: &[EventType]) -> Subscribed {
        Subscribed { name: name.parse().unwrap(), types: EventTypes::of(types) }
    }

    #[test]
    fn a_leader_adds_its_names_and_types_and_removes_none() {
        let current = [entry("crm", &[MessageCreated]), entry("old", &[PinChanged])];
        let own = [entry("audit", &[PinChanged]), entry("crm", &[PinChanged])];
        let expected = [own[0].clone(), entry("crm", &[MessageCreated, PinChanged]), current[1].clone()];
        assert_eq!(union(own.iter().chain(&current)), expected);
    }

    #[test]
    fn a_name_or_type_stays_until_the_last_voter_has_restarted_without_it() {
        let current = [entry("crm", &[MessageCreated, PinChanged]), entry("old", &[PinChanged])];
        let updated = entry("crm", &[PinChanged]);
        let halfway = [updated.clone(), current[0].clone(), current[1].clone()];
        assert_eq!(still_configured(&current, &halfway), current);
        assert_eq!(still_configured(&current, &[updated.clone(), updated.clone()]), [updated]);
    }
}

//! Handles pulls and acknowledgements on any replica: collects events from all cells, and routes each position to its
//! owner.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_api::model::{Pulled, Raw};
use cell_api::op::CellEventsOp;
use cell_api::{Json, Outcome};
use cell_core::record::EventPosition;
use cell_protocol::{ErrorCode, Failure};
use cell_types::CellName;
use cell_types::backend::SubscriptionName;
use futures_util::StreamExt;
use futures_util::future::try_join_all;
use futures_util::stream::FuturesUnordered;
use tokio::time::{Instant, sleep_until, timeout, timeout_at};

use super::{Subscriptions, request, token};

/// The interval at which a waiting pull polls the cells.
const POLL_PERIOD: Duration = Duration::from_millis(200);

/// Just below the 15 s of the API, and above the router's limit, whose error is more informative.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(14_500);

/// How long a pull waits for the other cells, once one has responded that it has no events, or that it has some.
const OTHERS_WITHIN: Duration = Duration::from_secs(1);
const OTHERS_WITHIN_IF_PENDING: Duration = Duration::from_millis(50);

/// The time limit for a cell that has just responded. Events that it leases later are redelivered when the lease ends.
const LEASE_WITHIN: Duration = Duration::from_secs(5);

/// The events of one pull so far.
#[derive(Default)]
struct Collected {
    events: Vec<Raw>,
    positions: Vec<EventPosition>,
}

impl Subscriptions {
    pub(super) async fn pull(&self, name: &SubscriptionName, limit: u32, wait: Duration, lease_ms: u32) -> Outcome {
        self.check_pulled(name)?;
        let until = Instant::now() + wait;
        loop {
            let Collected { events, positions } = self.collect(name, limit, lease_ms).await?;
            if !events.is_empty() || Instant::now() >= until {
                let ack = (!events.is_empty()).then(|| token::encode(name, positions));
                return Ok(Json::of(&Pulled { events, ack }));
            }
            sleep_until(until.min(Instant::now() + POLL_PERIOD)).await;
        }
    }

    pub(super) async fn ack(&self, name: &SubscriptionName, ack: &str) -> Outcome {
        self.check_pulled(name)?;
        let mut by_owner = BTreeMap::<_, Vec<_>>::new();
        for position in token::decode(name, ack)? {
            by_owner.entry(self.descriptors.owner(position.conversation.home())).or_default().push(position);
        }
        let routed = try_join_all(by_owner.into_values().map(|positions| self.route_positions(name, positions)));
        let late = |_| Failure::new(ErrorCode::Unavailable, "a cell did not take the acknowledgement in time; retry");
        timeout(RESPONSE_TIMEOUT, routed).await.map_err(late)??;
        Ok(Json::EMPTY)
    }

    fn check_pulled(&self, name: &SubscriptionName) -> Result<(), Failure> {
        match self.configured.iter().find(|subscription| subscription.name == *name) {
            None => Err(Failure::new(ErrorCode::NotFound, format!("no subscription named {name} is configured"))),
            Some(subscription) if subscription.endpoint.is_some() => {
                Err(Failure::new(ErrorCode::Conflict, format!("subscription {name} has a url, so it cannot be pulled")))
            }
            Some(_) => Ok(()),
        }
    }

    /// Cells are called in turn, because none may lease more events than the pull can still return.
    async fn collect(&self, name: &SubscriptionName, limit: u32, lease_ms: u32) -> Result<Collected, Failure> {
        let deadline = Instant::now() + RESPONSE_TIMEOUT;
        let (mut collected, mut remaining) = (Collected::default(), limit);
        for cell in self.cells_with_events(name).await? {
            if remaining == 0 || Instant::now() >= deadline {
                break;
            }
            let call = self.call_cell(&cell, CellEventsOp::Lease { name: name.clone(), limit: remaining, lease_ms });
            let response = timeout_at(deadline.min(Instant::now() + LEASE_WITHIN), call).await;
            match response.unwrap_or_else(|_| Err(Failure::misrouted("timed out"))).and_then(|json| json.parse()) {
                Ok(Pulled { events, ack: Some(ack) }) => {
                    remaining = remaining.saturating_sub(u32::try_from(events.len()).unwrap_or(u32::MAX));
                    collected.events.extend(events);
                    collected.positions.extend(token::decode(name, &ack)?);
                }
                Ok(Pulled { ack: None, .. }) => {}
                Err(error) => tracing::debug!(%error, %cell, "failed to lease events; the pull leaves this cell out"),
            }
        }
        Ok(collected)
    }

    /// The list begins with a random cell, so that no cell starves. An unavailable cell is left out, unless all are.
    async fn cells_with_events(&self, name: &SubscriptionName) -> Result<Vec<CellName>, Failure> {
        let peek = |cell: CellName| async move {
            let has_events: bool = self.call_cell(&cell, CellEventsOp::Peek { name: name.clone() }).await?.parse()?;
            Ok::<_, Failure>(has_events.then_some(cell))
        };
        let mut responses: FuturesUnordered<_> = self.cells()?.into_iter().map(peek).collect();
        let (mut with_events, mut has_response) = (Vec::new(), false);
        let mut failure = Failure::misrouted("no cell responded");
        let mut deadline = Instant::now() + RESPONSE_TIMEOUT;
        while let Ok(Some(response)) = timeout_at(deadline, responses.next()).await {
            match response {
                Ok(cell) => {
                    let within = if cell.is_some() { OTHERS_WITHIN_IF_PENDING } else { OTHERS_WITHIN };
                    (has_response, deadline) = (true, deadline.min(Instant::now() + within));
                    with_events.extend(cell);
                }
                Err(error) => failure = error,
            }
        }
        let first = self.entropy.u64().checked_rem(with_events.len() as u64).unwrap_or(0);
        with_events.rotate_left(first as usize);
        if has_response { Ok(with_events) } else { Err(failure) }
    }

    /// Each round settles at least the first position. More than one is needed only after a range has moved.
    async fn route_positions(&self, name: &SubscriptionName, mut positions: Vec<EventPosition>) -> Result<(), Failure> {
        while let Some(key) = positions.first().map(|position| position.conversation.home()) {
            let op = CellEventsOp::Acknowledge { name: name.clone(), ack: token::encode(name, positions) };
            let others: String = self.router.call(key, request(op)).await?.parse()?;
            positions = token::decode(name, &others)?;
        }
        Ok(())
    }
}

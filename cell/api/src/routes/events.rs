//! Routes for subscriptions and for replaying events.

use std::ops::RangeInclusive;

use cell_protocol::{ErrorCode, Failure};
use cell_types::Eseq;
use cell_types::backend::SubscriptionName;
use serde::Deserialize;
use utoipa::ToSchema;

use super::parameters::{Limit, Since};
use super::{Action, Parsed};
use crate::input::{self, Input};
use crate::model::{self, schema};
use crate::op::{EventsOp, Request};

/// Proxies close connections that are idle for half a minute.
const WAIT_MS: RangeInclusive<u32> = 0..=25_000;

const LEASE_MS: RangeInclusive<u32> = 1000..=300_000;
const LEASE_MS_DEFAULT: u32 = 30_000;

/// List the subscriptions
#[utoipa::path(get, path = "/v1/subscriptions", responses((status = 200, body = model::Subscriptions)))]
pub(super) fn list_subscriptions(_: &Input<'_>) -> Parsed {
    Ok(call(EventsOp::List))
}

#[derive(Deserialize, ToSchema)]
struct Pull {
    /// The maximum number of events. It is clamped to the range 1 to 100.
    #[schema(default = 50)]
    limit: Option<u64>,
    /// How long to wait for the first event.
    #[schema(maximum = 25000, default = 0)]
    wait_ms: Option<u32>,
    /// How long the returned conversations yield nothing more, unless they are acknowledged.
    #[schema(minimum = 1000, maximum = 300000, default = 30000)]
    lease_ms: Option<u32>,
}

/// Pull events
///
/// Events that are not acknowledged within the lease come again. A subscription with a webhook answers 409.
#[utoipa::path(post, path = "/v1/subscriptions/{name}/pull", request_body = Pull,
    responses((status = 200, body = model::Pulled)))]
pub(super) fn pull_events(input: &Input<'_>) -> Parsed {
    let Pull { limit, wait_ms, lease_ms } = input.json()?;
    Ok(call(EventsOp::Pull {
        limit: input::limit(limit),
        wait_ms: input::within("wait_ms", wait_ms.unwrap_or(0), WAIT_MS)?,
        lease_ms: input::within("lease_ms", lease_ms.unwrap_or(LEASE_MS_DEFAULT), LEASE_MS)?,
        name: subscription(input)?,
    }))
}

#[derive(Deserialize, ToSchema)]
struct Ack {
    /// The `ack` of a pull.
    ack: String,
}

/// Acknowledge the events of a pull
#[utoipa::path(post, path = "/v1/subscriptions/{name}/ack", request_body = Ack,
    responses((status = 200, body = schema::Empty)))]
pub(super) fn ack_events(input: &Input<'_>) -> Parsed {
    let Ack { ack } = input.json()?;
    Ok(call(EventsOp::Ack { name: subscription(input)?, ack }))
}

/// Replay a conversation's retained events
#[utoipa::path(get, path = "/v1/conversations/{conv}/events", params(Since, Limit),
    responses((status = 200, body = model::EventPage)))]
pub(super) fn replay_events(input: &Input<'_>) -> Parsed {
    let (since, limit) = (input.query_number("since")?.map_or(Eseq::ZERO, Eseq::new), input.limit()?);
    Ok(call(EventsOp::Replay { conversation: input.conversation()?, since, limit }))
}

fn call(op: EventsOp) -> Action {
    Action::Call(Request::Events(op))
}

fn subscription(input: &Input<'_>) -> Result<SubscriptionName, Failure> {
    input.path("name").map_err(|failure| Failure::new(ErrorCode::NotFound, format!("no such subscription: {failure}")))
}

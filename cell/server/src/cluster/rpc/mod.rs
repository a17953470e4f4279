//! Calls to a cell's leader. Every such call uses a [`Link`] to a replica, which a [`LeaderSearch`] picks.
//!
//! [`Router`] carries requests of the server API, and retries them through failovers and range moves; `serve` is its other end.
//! [`super::calls`] carries the commands of other cells.

mod link;
mod router;
mod search;
mod serve;

use bytes::Bytes;
use cell_api::Outcome;
use cell_api::op::Request;
use cell_types::{Claim, PlacementKey, ReplicaName};
use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};

pub(crate) use link::{Link, Numbered};
pub(crate) use router::Router;
pub(crate) use search::LeaderSearch;

use super::peers::{DecodeError, Purpose};

/// Executes requests on this replica.
pub(crate) trait Host: Send + Sync + 'static {
    /// Fails with [`cell_protocol::Failure::misrouted`] if the request needs the leader or the owner, and this replica is not that.
    fn serve(&self, request: Request) -> BoxFuture<'_, Outcome>;
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Call {
    /// Unique on its connection.
    id: u64,
    /// The key by which the caller chose the cell.
    key: Option<PlacementKey>,
    request: Request,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Response {
    id: u64,
    outcome: Outcome,
    /// After a misrouted request: the leader and the owner, as far as the responding replica knows them.
    leader: Option<ReplicaName>,
    owners: Vec<Claim>,
}

impl Numbered for Response {
    const PURPOSE: Purpose = Purpose::Api;

    fn decode(frame: Bytes) -> Result<(u64, Self), DecodeError> {
        postcard::from_bytes(&frame).map(|response: Self| (response.id, response))
    }
}

fn encode(frame: &impl Serialize) -> Bytes {
    postcard::to_vec(frame).expect("frames are plain data").into()
}

#[cfg(test)]
mod tests {
    use cell_api::Json;
    use cell_api::op::UserOp;
    use cell_protocol::Failure;

    use super::*;

    #[test]
    fn calls_and_responses_have_their_golden_bytes() {
        let request = Request::User("a".parse().unwrap(), UserOp::Profile);
        assert_eq!(*encode(&Call { id: 7, key: None, request }), [7, 0, 2, 1, b'a', 1]);
        let response = |outcome| Response { id: 7, outcome, leader: None, owners: Vec::new() };
        assert_eq!(*encode(&response(Ok(Json::EMPTY))), [7, 0, 2, b'{', b'}', 0, 0]);
        assert_eq!(*encode(&response(Err(Failure::misrouted("x")))), [7, 1, 0, 10, 1, b'x', 0, 0, 1, 0, 0]);
    }

    #[test]
    fn the_frames_of_the_last_release_are_understood() {
        use crate::released_frames::{assert_all, is};
        assert_all("api > data", |frame| {
            let Ok((Call { id, key, request }, [])) = postcard::take_from_bytes(frame) else { return false };
            let again = encode(&(id, key, cell_api::op::AtLevel(&request, cell_types::Level::OLDEST)));
            postcard::from_bytes(&again).is_ok_and(|call: Call| call.request == request)
        });
        assert_all("api < data", is::<Response>);
    }
}

//! Leader election: only one process acts at a time, and a successor takes over soon after it dies.

use std::time::Duration;

use e2e_operator::request;
use futures_util::future::join_all;
use operator_controller::lease::Candidate;
use tokio::time::{Instant, sleep, timeout};

use crate::fault::Server;
use crate::lifecycle::with_paused_time;

/// The latency to the API server, so that two candidates can read before either writes.
const LATENCY: Duration = Duration::from_millis(10);

/// The rest of the five seconds is left for the first reconciliation of the clusters.
const TAKEOVER_MAX: Duration = Duration::from_millis(4_500);

#[derive(Clone, Copy, PartialEq)]
enum Writes {
    CompareAndSwap,
    /// A planted bug: writes ignore the resource version, like a merge patch.
    Unconditional,
}

fn candidate(server: &Server, name: &str, writes: Writes) -> Candidate {
    let server = server.clone();
    let client = request::client(move |mut call| {
        let server = server.clone();
        if writes == Writes::Unconditional && call.is_write() {
            call.body["metadata"].as_object_mut().unwrap().remove("resourceVersion");
        }
        async move {
            sleep(LATENCY).await;
            Ok(server.state().kubernetes.api.handle(&call))
        }
    });
    Candidate::new(client, "chat", "operator", name.into())
}

#[test]
fn only_one_of_two_candidates_acquires_a_dead_holders_lease() {
    let holders = |writes| {
        with_paused_time(async {
            let server = Server::default();
            let [dead, others @ ..] = ["a", "b", "c"].map(|name| candidate(&server, name, writes));
            dead.acquire().await;
            join_all(others.iter().map(|other| timeout(TAKEOVER_MAX, other.acquire()))).await.iter().flatten().count()
        })
    };
    assert_eq!([Writes::CompareAndSwap, Writes::Unconditional].map(holders), [1, 2]);
}

#[test]
fn whenever_the_holder_stops_the_next_one_acts_soon_and_alone() {
    for lifetime in (10_000..12_000).step_by(50).map(Duration::from_millis) {
        with_paused_time(async {
            let server = Server::default();
            let [first, second] = ["a", "b"].map(|name| candidate(&server, name, Writes::CompareAndSwap));
            let mut held = first.acquire().await;
            let (may_act, stops_at) = (held.validity_check(), Instant::now() + lifetime);
            let takes_over = async { (second.acquire().await, may_act()) };
            let (kept, (next, both_act)) = tokio::join!(timeout(lifetime, first.keep_renewing(&mut held)), takes_over);
            assert!(kept.is_err() && !both_act, "the lease was taken from one that acts");
            assert!(stops_at.elapsed() < TAKEOVER_MAX, "nobody acted for {:?}", stops_at.elapsed());
            assert!(next.transitions() > held.transitions());
        });
    }
}

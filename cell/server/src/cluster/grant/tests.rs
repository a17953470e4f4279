//! A gateway's grants, from a scripted replica.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use cell_core::cell::SigningKey;
use cell_raft::seams::{Clock, Connection, Entropy, Wire};
use cell_types::{Era, Incarnation, Level, ReplicaName, Timestamp};
use futures_util::future::BoxFuture;
use tokio::sync::{Mutex, mpsc, watch};
use tokio::time::sleep;

use super::Grants;
use super::frames::{Denial, Grant, Response};
use crate::cluster::peers::{LocalIdentity, Mesh, Purpose};
use crate::common::cell_view::CellView;

const SECOND: Duration = Duration::from_secs(1);
const CELL_TIME: Timestamp = Timestamp::from_millis(9_000);

/// Connects each dial to the next accept. Its clock is wrong, and its random numbers are zero.
struct Machine(mpsc::Sender<Connection>, Mutex<mpsc::Receiver<Connection>>);

impl Wire for Machine {
    fn dial(&self, _: &ReplicaName) -> BoxFuture<'_, io::Result<Connection>> {
        let (there, back) = (mpsc::channel(4), mpsc::channel(4));
        self.0.try_send(Connection { outgoing: back.0, incoming: there.1 }).unwrap();
        Box::pin(async { Ok(Connection { outgoing: there.0, incoming: back.1 }) })
    }

    fn accept(&self) -> BoxFuture<'_, io::Result<Connection>> {
        Box::pin(async { Ok(self.1.lock().await.recv().await.unwrap()) })
    }
}

impl Clock for Machine {
    fn now(&self) -> Timestamp {
        Timestamp::from_millis(1)
    }
}

impl Entropy for Machine {
    fn fill(&self, bytes: &mut [u8]) {
        bytes.fill(0);
    }
}

fn grant() -> Grant {
    let (from, until) = (Timestamp::from_millis(1), Timestamp::from_millis(2));
    let keys = vec![SigningKey { id: 7, secret: [3; 32], public: [4; 32], from, until }];
    Grant { time: CELL_TIME, level: Level::OLDEST, keys, fences: vec![("c1".parse().unwrap(), Era::new(6))] }
}

/// Starts a gateway whose only seed responds with the returned sender's value.
fn start(first: Response) -> (Arc<Grants>, Arc<Mesh>, watch::Sender<Response>) {
    let (dialled, waiting) = mpsc::channel(4);
    let machine = Arc::new(Machine(dialled, Mutex::new(waiting)));
    let own = LocalIdentity::of_gateway("local".parse().unwrap(), "gateway-0", "secret".into());
    let seed = LocalIdentity { cell: "c0".parse().unwrap(), replica: "c0-0".parse().unwrap(), ..own.clone() };
    let (response, seeds) = (watch::Sender::new(first), vec![seed.replica.clone()]);
    let (mut accepted, script) = (Mesh::new(machine.clone(), seed).listen(), response.subscribe());
    tokio::spawn(async move {
        while let Some(mut caller) = accepted.recv().await {
            assert!(caller.purpose == Purpose::Grant && caller.from.replica.is_gateway());
            while caller.connection.incoming.recv().await.is_some() {
                let frame = postcard::to_vec(&*script.borrow()).unwrap();
                caller.connection.outgoing.send(frame.into()).await.unwrap();
            }
        }
    });
    let (grants, mesh) = (Grants::new(machine.clone()), Mesh::new(machine.clone(), own));
    tokio::spawn(grants.clone().follow(mesh.clone(), Arc::default(), seeds, machine));
    (grants, mesh, response)
}

#[tokio::test(start_paused = true)]
async fn a_gateway_takes_time_level_keys_and_fences_from_its_grant() {
    let (grants, mesh, _response) = start(Ok(grant()));
    sleep(SECOND / 2).await;
    assert_eq!((grants.time(), grants.level()), (CELL_TIME.plus(SECOND / 2), Level::OLDEST));
    assert_eq!(grants.signing_keys(), Some(grant().keys));
    assert!(mesh.fencing().refuses(&"c1".parse().unwrap(), Incarnation::FIRST));
}

#[tokio::test(start_paused = true)]
async fn a_gateway_names_the_level_that_it_waits_for() {
    let (grants, _, response) = start(Err(Denial::Level(Level::new(4))));
    sleep(SECOND).await;
    let why = grants.why_none_within(SECOND).unwrap();
    assert!(why.contains("c0-0: its cell is at feature level 4, and gateways need level 7"), "{why}");
    assert!(grants.is_joining() && grants.contact().borrow().why_lost().is_none());

    response.send_modify(|response| *response = Ok(grant()));
    sleep(SECOND).await;
    assert_eq!(grants.why_none_within(2 * SECOND), None);
}

#[tokio::test(start_paused = true)]
async fn a_level_that_the_gateway_does_not_support_cuts_it_off() {
    let (grants, _, response) = start(Ok(grant()));
    sleep(SECOND / 2).await;
    response.send_modify(|response| *response = Ok(Grant { level: Level::new(99), ..grant() }));
    sleep(SECOND).await;
    assert!(grants.contact().borrow().why_lost().unwrap().contains("feature level 99"));
    assert_eq!(grants.level(), Level::OLDEST);
}

#[tokio::test(start_paused = true)]
async fn a_fenced_replica_is_not_followed() {
    let (grants, mesh, _response) = start(Ok(grant()));
    sleep(SECOND / 2).await;
    mesh.fencing().fence(&"c0".parse().unwrap(), Era::new(6));
    sleep(3 * SECOND).await;
    // The gateway's next handshake has passed the fence on to the replica.
    let why = grants.why_none_within(3 * SECOND).unwrap();
    assert!(why.contains("c0-0 serves nobody until its cell is restored"), "{why}");
}

#[test]
fn grants_have_their_golden_bytes() {
    let bytes = |response: Response| postcard::to_vec(&response).unwrap();
    let golden = [&[0, 0xa8, 0x46, 7, 1, 7][..], &[3; 32], &[4; 32], b"\x01\x02\x01\x02c1\x06"].concat();
    assert_eq!(bytes(Ok(grant())), golden);
    let denials = [Denial::Level(Level::new(4)), Denial::NoQuorum, Denial::NoKey, Denial::Retired];
    assert_eq!(denials.map(|denial| bytes(Err(denial))), [&[1, 0, 4][..], &[1, 1], &[1, 2], &[1, 3]]);
    assert_eq!(postcard::to_vec(&Purpose::Grant).unwrap(), [6]);
}

#[test]
fn the_frames_of_the_last_release_are_understood() {
    crate::released_frames::assert_all("grant < data", crate::released_frames::is::<Response>);
}

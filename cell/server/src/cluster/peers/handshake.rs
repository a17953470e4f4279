//! The first frames of a connection between processes: the caller's identity, the purpose, and the proof of cluster
//! membership.

use std::time::Duration;

use bytes::Bytes;
use cell_raft::seams::{Channel, Connection};
use cell_types::{CellName, ClusterId, Era, Incarnation, Level, ReplicaName};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use super::fencing::{FencingState, Peer};
use super::{DecodeError, PeerTokens};

/// Never changes, because every release refuses any other. Compatibility is expressed by the [`Levels`] that follow the greeting.
const PEER_VERSION: u32 = 13;

/// Both ends are on one network. A peer that takes longer is dead or not part of the cluster.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(2);

/// Why a handshake failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the peer closed the connection during the handshake")]
    Closed,
    #[error("the peer handshake timed out")]
    TimedOut,
    #[error("the peer sent a malformed handshake")]
    Malformed(#[source] DecodeError),
    #[error("the peer refused the connection: {0}")]
    Refused(Refusal),
    #[error("refused the peer's connection: {0}")]
    Refusing(Refusal),
    #[error(
        "the peer supports feature levels {theirs}, but this process supports {ours}; upgrade one release at a time, through {}",
        Level::OLDEST_RELEASE
    )]
    NoCommonLevel { theirs: Levels, ours: Levels },
}

/// The feature levels at which a process can run. They follow the greeting and its answer.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Levels {
    oldest: Level,
    newest: Level,
}

impl Levels {
    const OURS: Self = Self { oldest: Level::OLDEST, newest: Level::NEWEST };

    /// Each side checks this for itself.
    fn check(self) -> Result<(), Error> {
        let has_common = self.oldest.max(Self::OURS.oldest) <= self.newest.min(Self::OURS.newest);
        if has_common { Ok(()) } else { Err(Error::NoCommonLevel { theirs: self, ours: Self::OURS }) }
    }
}

impl std::fmt::Display for Levels {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} to {}", self.oldest, self.newest)
    }
}

/// Why the accepting side refused the connection.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    #[error("the caller uses peer protocol version {theirs}, not {ours}")]
    Version { theirs: u32, ours: u32 },
    #[error("the caller's peer token is wrong")]
    Token,
    #[error("the caller belongs to cluster {theirs}, not {ours}")]
    Cluster { theirs: ClusterId, ours: ClusterId },
    #[error("the caller expected incarnation {called} of its cell but reached incarnation {ours} of {own}")]
    Incarnation { called: Incarnation, own: CellName, ours: Incarnation },
    #[error("{from} belongs to another cell; only replicas of {own} may open this kind of connection")]
    Cell { from: ReplicaName, own: CellName },
    #[error("the caller expected replica {called} but reached {own}")]
    Name { called: ReplicaName, own: ReplicaName },
    #[error("{replica} belongs to an incarnation of its cell that a restore has fenced")]
    Fenced { replica: ReplicaName },
    #[error("{replica} serves nobody until its cell is restored")]
    Halted { replica: ReplicaName },
}

/// What a connection is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Purpose {
    /// Replication inside the cell.
    Raft(Channel),
    /// A gateway's sessions at their home.
    Sessions,
    /// Commands from one cell's leader to another's.
    Commands,
    /// The addresses and ranges of cells.
    Gossip,
    /// One request about pieces or about a cell's backup.
    Backup,
    /// Requests of the server API, on their way to a leader.
    Api,
    /// A gateway without storage asks for signing keys, time and fences.
    Grant,
}

/// Follows the [`Levels`], unless the greeting was refused.
#[derive(Debug, Serialize, Deserialize)]
struct Trailer {
    /// The incarnation of the sender's cell.
    incarnation: Incarnation,
    /// The fence of the receiver's cell, as far as the sender knows.
    fence: Era,
    /// Sent only to a replica of the same cell.
    rolled_back: Option<String>,
}

/// This process's identity, and the secret that proves it.
#[derive(Debug, Clone)]
pub struct LocalIdentity {
    pub cluster: ClusterId,
    pub cell: CellName,
    pub incarnation: Incarnation,
    pub replica: ReplicaName,
    /// Shared by all processes of the cluster.
    pub token: PeerTokens,
}

#[derive(Debug, Serialize, Deserialize)]
struct Greeting {
    version: u32,
    token: String,
    cluster: ClusterId,
    from: ReplicaName,
    to: ReplicaName,
    /// The incarnation of the called cell, as far as the caller knows.
    incarnation: Option<Incarnation>,
    purpose: Purpose,
}

impl LocalIdentity {
    /// The identity of a gateway without storage, which belongs to no real cell.
    pub fn of_gateway(cluster: ClusterId, name: &str, token: PeerTokens) -> Self {
        let (cell, replica) = (CellName::gateways(), ReplicaName::of_gateway(name));
        Self { cluster, cell, incarnation: Incarnation::FIRST, replica, token }
    }

    /// Performs the handshake on a connection that this process dialed.
    pub async fn introduce(
        &self,
        fencing: &FencingState,
        connection: &mut Connection,
        (to, incarnation): (&ReplicaName, Option<Incarnation>),
        purpose: Purpose,
    ) -> Result<Peer, Error> {
        let greeting = Greeting {
            version: PEER_VERSION,
            token: self.token.values().into_iter().next().unwrap_or_default(),
            cluster: self.cluster.clone(),
            from: self.replica.clone(),
            to: to.clone(),
            incarnation,
            purpose,
        };
        send(connection, &greeting, Some(self.trailer(fencing, to))).await?;
        let (verdict, levels, trailer) = receive::<Result<(), Refusal>>(connection).await?;
        let peer = self.apply_trailer(fencing, to.clone(), trailer);
        verdict.map_err(Error::Refused)?;
        levels.check()?;
        self.admit(fencing, &peer, purpose).map_err(Error::Refusing)?;
        Ok(peer)
    }

    /// Performs the handshake on a connection that this process accepted.
    pub async fn receive(&self, fencing: &FencingState, connection: &mut Connection) -> Result<(Peer, Purpose), Error> {
        let (greeting, levels, trailer) = receive::<Greeting>(connection).await?;
        if let Err(refusal) = self.check(&greeting) {
            send(connection, &Err::<(), _>(&refusal), None).await?;
            return Err(Error::Refusing(refusal));
        }
        let peer = self.apply_trailer(fencing, greeting.from, trailer);
        let verdict = self.admit(fencing, &peer, greeting.purpose);
        send(connection, &verdict, Some(self.trailer(fencing, &peer.replica))).await?;
        verdict.map_err(Error::Refusing)?;
        levels.check()?;
        Ok((peer, greeting.purpose))
    }

    /// Sessions and commands require that both ends may serve. The other purposes check the [`Peer`] themselves.
    pub(super) fn admit(&self, fencing: &FencingState, peer: &Peer, purpose: Purpose) -> Result<(), Refusal> {
        match purpose {
            Purpose::Raft(_) | Purpose::Gossip | Purpose::Backup => Ok(()),
            _ if fencing.is_halted() => Err(Refusal::Halted { replica: self.replica.clone() }),
            _ if fencing.is_fenced(peer) => Err(Refusal::Fenced { replica: peer.replica.clone() }),
            Purpose::Sessions | Purpose::Commands | Purpose::Api | Purpose::Grant => Ok(()),
        }
    }

    fn trailer(&self, fencing: &FencingState, to: &ReplicaName) -> Trailer {
        let cell = to.cell();
        Trailer {
            incarnation: self.incarnation,
            fence: cell.as_ref().map_or(Era::ZERO, |cell| fencing.fence_of(cell)),
            rolled_back: fencing.rolled_back().filter(|_| cell.as_ref() == Some(&self.cell)),
        }
    }

    fn apply_trailer(&self, fencing: &FencingState, replica: ReplicaName, trailer: Option<Trailer>) -> Peer {
        let Some(Trailer { incarnation, fence, rolled_back }) = trailer else {
            return Peer { replica, incarnation: Incarnation::new(0) };
        };
        fencing.fence(&self.cell, fence);
        if let Some(why) = rolled_back.filter(|_| incarnation == self.incarnation) {
            fencing.roll_back(why);
        }
        Peer { replica, incarnation }
    }

    fn check(&self, greeting: &Greeting) -> Result<(), Refusal> {
        if greeting.version != PEER_VERSION {
            return Err(Refusal::Version { theirs: greeting.version, ours: PEER_VERSION });
        }
        // The token is checked before anything whose error would reveal details of this cluster.
        if !self.token.accepts(&greeting.token) {
            return Err(Refusal::Token);
        }
        if greeting.cluster != self.cluster {
            return Err(Refusal::Cluster { theirs: greeting.cluster.clone(), ours: self.cluster.clone() });
        }
        if let Some(called) = greeting.incarnation.filter(|called| *called != self.incarnation) {
            return Err(Refusal::Incarnation { called, own: self.cell.clone(), ours: self.incarnation });
        }
        let is_same_cell = greeting.from.cell().as_ref() == Some(&self.cell) && greeting.incarnation.is_some();
        if matches!(greeting.purpose, Purpose::Raft(_)) && !is_same_cell {
            return Err(Refusal::Cell { from: greeting.from.clone(), own: self.cell.clone() });
        }
        // A port that another replica took over must not be mistaken for the old one.
        if greeting.to != self.replica {
            return Err(Refusal::Name { called: greeting.to.clone(), own: self.replica.clone() });
        }
        Ok(())
    }
}

async fn send<T: Serialize>(connection: &Connection, message: &T, trailer: Option<Trailer>) -> Result<(), Error> {
    let frame = postcard::to_vec(&(message, Levels::OURS, trailer)).expect("handshakes hold only plain data");
    connection.outgoing.send(Bytes::from(frame)).await.map_err(|_| Error::Closed)
}

async fn receive<T: DeserializeOwned>(connection: &mut Connection) -> Result<(T, Levels, Option<Trailer>), Error> {
    let frame = timeout(HANDSHAKE_TIMEOUT, connection.incoming.recv()).await.map_err(|_| Error::TimedOut)?;
    let frame = frame.ok_or(Error::Closed)?;
    let (message, rest) = postcard::take_from_bytes(&frame).map_err(Error::Malformed)?;
    let (levels, rest) = take_optional(rest).map_err(Error::Malformed)?;
    Ok((message, levels, take_optional(rest).map_err(Error::Malformed)?.0))
}

/// Reads a trailing field, which a peer that is too old lacks. It is then refused for its levels, with the upgrade path.
fn take_optional<T: DeserializeOwned + Default>(bytes: &[u8]) -> Result<(T, &[u8]), DecodeError> {
    if bytes.is_empty() { Ok((T::default(), bytes)) } else { postcard::take_from_bytes(bytes) }
}

#[cfg(test)]
mod tests {
    use tokio::sync::mpsc;

    use super::*;

    fn identity(replica: &str) -> LocalIdentity {
        LocalIdentity {
            cluster: "local".parse().unwrap(),
            cell: "c0".parse().unwrap(),
            incarnation: Incarnation::new(1),
            replica: replica.parse().unwrap(),
            token: "secret".into(),
        }
    }

    fn fencing(of: &LocalIdentity) -> FencingState {
        FencingState::new(of.cell.clone(), of.incarnation)
    }

    fn pair() -> (Connection, Connection) {
        let (a, b) = (mpsc::channel(4), mpsc::channel(4));
        (Connection { outgoing: a.0, incoming: b.1 }, Connection { outgoing: b.0, incoming: a.1 })
    }

    async fn handshake(
        caller: LocalIdentity,
        callee: LocalIdentity,
    ) -> (Result<Peer, Error>, Result<(Peer, Purpose), Error>) {
        let (mut here, mut there) = pair();
        let called = "c0-1".parse().unwrap();
        let (to, purpose) = ((&called, Some(caller.incarnation)), Purpose::Raft(Channel::Log));
        let (ours, theirs) = (fencing(&caller), fencing(&callee));
        tokio::join!(caller.introduce(&ours, &mut here, to, purpose), callee.receive(&theirs, &mut there))
    }

    /// Whether both ends accept the connection.
    async fn connects(
        caller: &(LocalIdentity, FencingState),
        callee: &(LocalIdentity, FencingState),
        purpose: Purpose,
    ) -> bool {
        let (mut here, mut there) = pair();
        let introduced = caller.0.introduce(&caller.1, &mut here, (&callee.0.replica, None), purpose);
        matches!(tokio::join!(introduced, callee.0.receive(&callee.1, &mut there)), (Ok(_), Ok(_)))
    }

    fn process(replica: &str, incarnation: Incarnation) -> (LocalIdentity, FencingState) {
        let own = identity(replica);
        let own = LocalIdentity { cell: own.replica.cell().unwrap(), incarnation, ..own };
        let fencing = fencing(&own);
        (own, fencing)
    }

    #[tokio::test]
    async fn a_fenced_process_learns_of_the_fence_and_keeps_only_what_a_load_needs() {
        let (era, first) = (Era::new(1_800_000_000), Incarnation::new(1));
        let (healthy, old, new) = (process("c0-0", first), process("c1-0", first), process("c1-0", era.incarnation()));
        healthy.1.fence(&old.0.cell, era);
        assert!(!connects(&old, &healthy, Purpose::Commands).await && old.1.is_halted());
        assert!(!connects(&healthy, &old, Purpose::Sessions).await);
        assert!(connects(&old, &healthy, Purpose::Backup).await && connects(&healthy, &old, Purpose::Gossip).await);
        assert!(connects(&new, &healthy, Purpose::Commands).await && !healthy.1.is_halted());
    }

    #[tokio::test]
    async fn a_rollback_spreads_only_within_its_incarnation() {
        let (era, first) = (Era::new(1_800_000_000), Incarnation::new(1));
        for (other, incarnation, spreads) in
            [("c0-1", first, true), ("c1-0", first, false), ("c0-1", era.incarnation(), false)]
        {
            let (leader, other) = (process("c0-0", first), process(other, incarnation));
            leader.1.roll_back("the log is too short".into());
            assert!(connects(&leader, &other, Purpose::Gossip).await);
            assert_eq!(other.1.is_halted(), spreads, "{:?}", other.0);
        }
    }

    #[tokio::test]
    async fn two_replicas_of_one_cell_learn_each_others_purpose() {
        let (introduced, received) = handshake(identity("c0-0"), identity("c0-1")).await;
        introduced.unwrap();
        let peer = Peer { replica: "c0-0".parse().unwrap(), incarnation: Incarnation::new(1) };
        assert_eq!(received.unwrap(), (peer, Purpose::Raft(Channel::Log)));
    }

    #[tokio::test]
    async fn a_foreign_caller_is_refused_with_the_reason() {
        type Change = fn(&mut LocalIdentity);
        type Expected = fn(&Refusal) -> bool;
        let strangers: [(Change, Expected); 4] = [
            (|b| b.token = "guess!".into(), |r| *r == Refusal::Token),
            (|b| b.cluster = "other".parse().unwrap(), |r| matches!(r, Refusal::Cluster { .. })),
            (|b| b.incarnation = Incarnation::new(2), |r| matches!(r, Refusal::Incarnation { .. })),
            (|b| b.replica = "c1-0".parse().unwrap(), |r| matches!(r, Refusal::Cell { .. })),
        ];
        for (change, expected) in strangers {
            let mut caller = identity("c0-0");
            change(&mut caller);
            let (introduced, received) = handshake(caller, identity("c0-1")).await;
            assert!(matches!(introduced, Err(Error::Refused(refusal)) if expected(&refusal)));
            assert!(matches!(received, Err(Error::Refusing(refusal)) if expected(&refusal)));
        }
    }

    /// From c0-0 to c0-1, for the Raft log, without the levels.
    const FIRST_GREETING: &[u8] = b"\x0d\x06secret\x05local\x04c0-0\x04c0-1\x01\x01\x00\x01";

    async fn greeted_with(frame: Vec<u8>) -> (Result<(Peer, Purpose), Error>, Bytes) {
        let (mut here, mut there) = pair();
        here.outgoing.send(frame.into()).await.unwrap();
        let own = identity("c0-1");
        (own.receive(&fencing(&own), &mut there).await, here.incoming.recv().await.unwrap())
    }

    #[tokio::test]
    async fn the_levels_and_the_trailer_follow_the_greeting_and_its_answer() {
        let (received, response) = greeted_with([FIRST_GREETING, &[6, 7]].concat()).await;
        assert_eq!(received.unwrap().1, Purpose::Raft(Channel::Log));
        // The levels, and a trailer: incarnation 1, no fence, not rolled back.
        let appended: &[u8] = &[7, u8::try_from(Level::NEWEST.get()).unwrap(), 1, 1, 0, 0];
        assert_eq!(response, [&[0], appended].concat());

        let (mut here, mut there) = pair();
        there.outgoing.send(Bytes::from_static(&[0, 6, 7])).await.unwrap();
        let to = (&"c0-1".parse().unwrap(), Some(Incarnation::new(1)));
        let own = identity("c0-0");
        own.introduce(&fencing(&own), &mut here, to, Purpose::Raft(Channel::Log)).await.unwrap();
        assert_eq!(there.incoming.recv().await.unwrap(), [FIRST_GREETING, appended].concat());
    }

    #[tokio::test]
    async fn a_peer_without_a_common_level_is_refused() {
        assert!(greeted_with([FIRST_GREETING, &[2, 9]].concat()).await.0.is_ok());
        let refused = greeted_with([FIRST_GREETING, &[9, 10]].concat()).await.0;
        assert!(matches!(refused, Err(Error::NoCommonLevel { .. })), "{refused:?}");
        let too_old = greeted_with([FIRST_GREETING, &[1, 6]].concat()).await.0.unwrap_err().to_string();
        assert!(too_old.ends_with("through release 0.3.0"), "{too_old}");
    }

    #[tokio::test]
    async fn a_call_that_reaches_another_slot_is_refused() {
        let (introduced, _) = handshake(identity("c0-0"), identity("c0-2")).await;
        assert!(matches!(introduced, Err(Error::Refused(Refusal::Name { .. }))));
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_peer_times_out() {
        let (mut here, _there) = pair();
        let called = "c0-1".parse().unwrap();
        let own = identity("c0-0");
        assert!(matches!(
            own.introduce(&fencing(&own), &mut here, (&called, None), Purpose::Sessions).await,
            Err(Error::TimedOut)
        ));
    }

    #[test]
    fn the_frames_of_the_last_release_are_understood() {
        use crate::released_frames::{assert_all, is};
        for purpose in ["raft", "sessions", "commands", "gossip", "backup", "api", "grant"] {
            assert_all(&format!("{purpose} > handshake"), is::<(Greeting, Levels, Option<Trailer>)>);
            assert_all(&format!("{purpose} < handshake"), is::<(Result<(), Refusal>, Levels, Option<Trailer>)>);
        }
    }
}

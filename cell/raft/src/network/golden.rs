//! Golden vectors of the messages between replicas, and of openraft's stored types. If a change or a library upgrade alters them,
//! volumes cannot be read, or the replicas of a cell that is being upgraded do not understand each other.

use bytes::Bytes;
use cell_core::SnapshotHeader;
use cell_core::record::CompareDigest;
use cell_types::{BootCount, Level, NodeId, Timestamp, VolumeId};
use openraft::raft::{
    AppendEntriesRequest, SnapshotResponse, TransferLeaderError, TransferLeaderRequest, VoteRequest, VoteResponse,
};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::frame::{Frame, decode, encode, encode_append};
use super::message::{AppendResponse, JoinResponse};
use super::{BootResponse, Readiness, Refusal, Request, Response, Tick};
use crate::codec::{decode_membership, encode_membership};
use crate::types::{LeaderId, LogId, Membership, Vote};

const LAST: LogId = LogId { leader_id: LeaderId { term: 4, node_id: 1 }, index: 70 };

#[track_caller]
fn check<T: Serialize + DeserializeOwned>(value: &T, bytes: &[u8]) {
    assert_eq!(*encode(value), *bytes);
    assert_eq!(*encode(&decode::<T>(bytes).unwrap()), *bytes);
}

#[test]
fn stored_types_keep_their_encoding() {
    check(&Vote::new_committed(4, 1), &[4, 1, 1]);
    check(&LAST, &[4, 1, 70]);
    let joint = Membership::new_with_defaults(vec![[1].into(), [2].into()], [3]);
    let bytes = b"\x02\x01\x01\x01\x02\x03\x01\x04c0-0\x02\x04c0-0\x03\x04c0-0";
    assert_eq!(*encode_membership(&joint), *bytes);
    assert_eq!(decode_membership(bytes).unwrap(), joint);
}

#[test]
fn raft_messages_keep_their_encoding() {
    let (leader, candidate) = (Vote::new_committed(4, 1), Vote::new(5, 2));
    check(&Request::Vote(VoteRequest::new(candidate, Some(LAST))), &[0, 5, 2, 0, 1, 4, 1, 70, 0]);
    let successor = VoteRequest { leadership_transfer_from: Some(leader), ..VoteRequest::new(candidate, None) };
    check(&Request::Vote(successor), &[0, 5, 2, 0, 0, 1, 4, 1, 1]);
    check(&Request::PreVote(VoteRequest::new(candidate, None)), &[1, 5, 2, 0, 0, 0]);
    check(&Request::TransferLeader(TransferLeaderRequest::new(leader, 2, Some(LAST))), &[2, 4, 1, 1, 2, 1, 4, 1, 70]);
    check(&Response::Vote(VoteResponse::new(candidate, Some(LAST), true)), &[0, 5, 2, 0, 1, 1, 4, 1, 70]);
    check(&Response::TransferLeader(Ok(())), &[1, 0]);
    let changed = TransferLeaderError::VoteChanged { expected: leader, actual: candidate };
    check(&Response::TransferLeader(Err(changed)), &[1, 1, 0, 4, 1, 1, 5, 2, 0]);
    check(&Response::SnapshotInstalled(SnapshotResponse::new(leader)), &[3, 4, 1, 1]);
    check(&AppendResponse::Ok(Some(LAST)), &[0, 1, 4, 1, 70]);
    check(&AppendResponse::Conflict(LAST), &[1, 4, 1, 70]);
    check(&AppendResponse::HigherVote(candidate), &[2, 5, 2, 0]);
}

#[test]
fn cell_messages_keep_their_encoding() {
    let (node, volume, boot) = (NodeId::new(2), VolumeId::new(3), BootCount::new(4));
    let with_volume = |before: &[u8], after: &[u8]| [before, b"\x2000000000000000000000000000000003", after].concat();
    let header = SnapshotHeader { id: 1, format: 2, applied: None, membership: None, digest: 3, rows: 4 };
    check(&Request::OfferSnapshot(header), &[3, 1, 2, 0, 0, 3, 4]);
    check(&Request::SnapshotChunk(Bytes::from_static(&[9])), &[4, 1, 9]);
    check(&Request::InstallSnapshot { vote: Vote::new_committed(4, 1), snapshot: 9 }, &[5, 4, 1, 1, 9]);
    check(&Request::Join { replica: "c0-0".parse().unwrap(), volume }, &with_volume(b"\x06\x04c0-0", &[]));
    check(&Request::CheckBoot { node, volume, boot, start: 5, last_log: 6 }, &with_volume(&[7, 2], &[4, 5, 6]));
    let tick = Tick {
        node: Some(node),
        volume,
        boot,
        start: 5,
        clock: Timestamp::from_millis(6),
        level_supported: Level::INITIAL,
    };
    check(&Request::Tick(tick.clone()), &with_volume(&[8, 1, 2], &[4, 5, 6, 1]));
    check(&Request::Digest, &[9]);
    check(&Request::Readiness, &[11]);
    check(&Request::Commit, &[12]);
    check(&Response::Committed, &[11]);

    check(&Response::SnapshotAt { after: Some(vec![9]), is_complete: true }, &[2, 1, 1, 9, 1]);
    check(&Response::Join(JoinResponse::Registered(node)), &[4, 0, 2]);
    check(&Response::Join(JoinResponse::NotLeader(None)), &[4, 1, 0]);
    check(&Response::Join(JoinResponse::Retired), &[4, 2]);
    check(&Response::Join(JoinResponse::Refused("x".into())), b"\x04\x03\x01x");
    check(
        &[BootResponse::Confirmed, BootResponse::RolledBack, BootResponse::ForeignVolume].map(Response::Boot),
        &[5, 0, 5, 1, 5, 2],
    );
    check(
        &Response::Tick { tick, you_are_retired: true, you_are_rolled_back: false },
        &with_volume(&[6, 1, 2], &[4, 5, 6, 1, 1, 0]),
    );
    check(&Response::Refused(Refusal::WrongNode(Some(9))), &[7, 0, 1, 9]);
    check(&Response::Refused(Refusal::Failed("x".into())), b"\x07\x02\x01x");
    check(&Response::Digest(Some(CompareDigest { index: 3, digest: 4 })), &[8, 1, 3, 4]);
    check(&Response::Readiness(Readiness { is_healthy: true, is_compacting: false }), &[10, 1, 0]);
    check(&AppendResponse::Refused(Refusal::NotRunning), &[3, 1]);
}

#[test]
fn frames_keep_their_encoding() {
    let vote = Vote::new_committed(4, 1);
    let append = AppendEntriesRequest { vote, prev_log_id: Some(LAST), entries: Vec::new(), leader_commit: None };
    assert_eq!(*encode_append(&append), [8, 0, 0, 0, 4, 1, 1, 1, 4, 1, 70, 0]);
    let body = || Bytes::from_static(&[9]);
    for (frame, kind, to) in [
        (Frame::Request { id: 5, to: 6, body: body() }, 0, 6),
        (Frame::Response { id: 5, body: body() }, 1, 0),
        (Frame::Append { session: 5, to: 6, body: body() }, 2, 6),
        (Frame::Appended { session: 5, body: body() }, 3, 0),
    ] {
        assert_eq!(*frame.encode(), [kind, 5, 0, 0, 0, 0, 0, 0, 0, to, 0, 0, 0, 0, 0, 0, 0, 9]);
    }
}

#[path = "../../../../e2e/faults/fixtures/frames.rs"]
mod released;

#[test]
fn the_frames_of_the_last_release_are_understood() {
    let is_understood = |bytes: &[u8]| {
        let frame = Frame::decode(Bytes::copy_from_slice(bytes)).unwrap();
        let is_same = match &frame {
            Frame::Request { body, .. } => released::is::<Request>(body),
            Frame::Response { body, .. } => released::is::<Response>(body),
            Frame::Append { body, .. } => encode_append(&super::frame::decode_append(body.clone()).unwrap()) == body,
            Frame::Appended { body, .. } => released::is::<AppendResponse>(body),
        };
        is_same && frame.encode() == bytes
    };
    released::assert_all("raft > data", is_understood);
    released::assert_all("raft < data", is_understood);
}

//! Golden vectors of openraft's own types, as they are stored and sent. Their bytes are the library's: if an upgrade of it changes them,
//! volumes cannot be read, or the replicas of a cell that is being upgraded do not understand each other.

use openraft::raft::{SnapshotResponse, TransferLeaderError, TransferLeaderRequest, VoteRequest, VoteResponse};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::frame::{decode, encode};
use super::message::Appended;
use super::{Request, Response};
use crate::codec::{decode_membership, encode_membership};
use crate::types::{LeaderId, LogId, Membership, Vote};

const LAST: LogId = LogId { leader_id: LeaderId { term: 4, node_id: 1 }, index: 70 };

#[track_caller]
fn check<T: Serialize + DeserializeOwned>(value: &T, bytes: &[u8]) {
    assert_eq!(*encode(value), *bytes);
    assert_eq!(*encode(&decode::<T>(bytes).unwrap()), *bytes);
}

#[test]
fn what_is_stored_has_its_bytes() {
    check(&Vote::new_committed(4, 1), &[4, 1, 1]);
    check(&LAST, &[4, 1, 70]);
    let joint = Membership::new_with_defaults(vec![[1].into(), [2].into()], [3]);
    let bytes = b"\x02\x01\x01\x01\x02\x03\x01\x04c0-0\x02\x04c0-0\x03\x04c0-0";
    assert_eq!(*encode_membership(&joint), *bytes);
    assert_eq!(decode_membership(bytes).unwrap(), joint);
}

#[test]
fn what_is_sent_has_its_bytes() {
    let (leader, candidate) = (Vote::new_committed(4, 1), Vote::new(5, 2));
    check(&Request::Vote(VoteRequest::new(candidate, Some(LAST))), &[0, 5, 2, 0, 1, 4, 1, 70, 0]);
    let heir = VoteRequest { leadership_transfer_from: Some(leader), ..VoteRequest::new(candidate, None) };
    check(&Request::Vote(heir), &[0, 5, 2, 0, 0, 1, 4, 1, 1]);
    check(&Request::PreVote(VoteRequest::new(candidate, None)), &[1, 5, 2, 0, 0, 0]);
    check(&Request::TransferLeader(TransferLeaderRequest::new(leader, 2, Some(LAST))), &[2, 4, 1, 1, 2, 1, 4, 1, 70]);
    check(&Response::Vote(VoteResponse::new(candidate, Some(LAST), true)), &[0, 5, 2, 0, 1, 1, 4, 1, 70]);
    check(&Response::TransferLeader(Ok(())), &[1, 0]);
    let changed = TransferLeaderError::VoteChanged { expected: leader, actual: candidate };
    check(&Response::TransferLeader(Err(changed)), &[1, 1, 0, 4, 1, 1, 5, 2, 0]);
    check(&Response::SnapshotInstalled(SnapshotResponse::new(leader)), &[3, 4, 1, 1]);
    check(&Appended::Ok(Some(LAST)), &[0, 1, 4, 1, 70]);
    check(&Appended::Conflict(LAST), &[1, 4, 1, 70]);
    check(&Appended::HigherVote(candidate), &[2, 5, 2, 0]);
}

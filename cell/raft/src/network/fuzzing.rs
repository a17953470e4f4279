//! Entry points for the fuzz targets in `e2e/fuzz`. No input may cause a panic.

use bytes::Bytes;

use super::frame::{self, Frame};
use super::message::AppendResponse;
use super::{Request, Response};
use crate::codec::{decode_entry, decode_membership};

/// Anything that another replica of the cell sends.
pub fn peer_frame(input: &[u8]) {
    let bytes = Bytes::copy_from_slice(input);
    drop(Frame::decode(bytes.clone()));
    drop(frame::decode_append(bytes));
    drop((frame::decode::<Request>(input), frame::decode::<Response>(input), frame::decode::<AppendResponse>(input)));
}

/// An entry of the Raft log, with its commands.
pub fn log_entry(input: &[u8]) {
    drop(decode_membership(input));
    if let Ok(openraft::EntryPayload::Normal(encoded)) =
        decode_entry(&Bytes::copy_from_slice(input)).map(|entry| entry.payload)
    {
        drop(encoded.take_batch());
    }
    cell_core::state::fuzzing::commands(input);
}

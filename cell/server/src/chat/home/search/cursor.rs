//! The cursors of searches: a position and a checksum, in base64url.
//!
//! The checksum covers the conversation or user, so a damaged cursor or one from another list is refused. It is not a
//! signature, because a forged position gains nothing: every scan checks what its reader may see.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cell_protocol::{ErrorCode, Failure};
use cell_types::{ConversationId, Cseq, Useq, UserId};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Where a search across conversations continues.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Position {
    /// The conversation's position in the user's list when the search reached it.
    pub(super) list_position: Useq,
    pub(super) conversation: ConversationId,
    /// The next message to examine.
    pub(super) newest: Cseq,
}

/// The scope of a search.
#[derive(Serialize)]
enum Scope<'a> {
    Conversation(ConversationId),
    User(&'a UserId),
}

pub(super) fn within(id: ConversationId, newest: Cseq) -> String {
    write(&Scope::Conversation(id), &newest)
}

pub(super) fn read_within(id: ConversationId, text: &str) -> Result<Cseq, Failure> {
    read(&Scope::Conversation(id), text)
}

pub(super) fn across(user: &UserId, position: Position) -> String {
    write(&Scope::User(user), &position)
}

pub(super) fn read_across(user: &UserId, text: &str) -> Result<Position, Failure> {
    read(&Scope::User(user), text)
}

fn write(scope: &Scope<'_>, position: &impl Serialize) -> String {
    let mut bytes = encode(position);
    bytes.extend(checksum(scope, &bytes));
    URL_SAFE_NO_PAD.encode(bytes)
}

fn read<T: DeserializeOwned>(scope: &Scope<'_>, text: &str) -> Result<T, Failure> {
    let position = URL_SAFE_NO_PAD.decode(text).ok().and_then(|bytes| {
        let (position, _) = bytes.split_last_chunk().filter(|(position, sum)| **sum == checksum(scope, position))?;
        postcard::from_bytes(position).ok()
    });
    let why = "`cursor` must be the `next` of an earlier page of this search";
    position.ok_or_else(|| Failure::new(ErrorCode::BadRequest, why))
}

fn checksum(scope: &Scope<'_>, position: &[u8]) -> [u8; 8] {
    xxh3_64_with_seed(position, xxh3_64(&encode(scope))).to_be_bytes()
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    postcard::to_vec(value).expect("a cursor is plain data")
}

#[cfg(test)]
mod tests {
    use cell_protocol::limits::CURSOR_LEN_MAX;

    use super::*;

    #[test]
    fn a_cursor_is_read_back_only_unchanged_and_for_its_own_list() {
        let [alice, bob] = ["alice", "bob"].map(|id| id.parse::<UserId>().unwrap());
        let (conversation, other) = (ConversationId::direct(&alice, &bob), ConversationId::direct(&bob, &bob));
        let position = Position { list_position: Useq::new(u64::MAX), conversation, newest: Cseq::new(u64::MAX) };
        let (long, short) = (across(&alice, position), within(conversation, Cseq::new(7)));
        assert!(long.len() <= CURSOR_LEN_MAX);
        assert_eq!((read_across(&alice, &long), read_within(conversation, &short)), (Ok(position), Ok(Cseq::new(7))));

        assert!(read_across(&bob, &long).is_err() && read_across(&alice, &short).is_err());
        assert!(read_within(other, &short).is_err() && read_within(conversation, &long).is_err());
        for text in ["", "7", "ü", &short[1..], &format!("A{}", &short[1..]), &format!("{short}AAAA")] {
            assert!(read_within(conversation, text).is_err(), "{text}");
        }
    }
}

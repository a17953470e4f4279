//! The `ack` of a pull: the positions that it covers, so that any replica can accept it at any time.
//!
//! It is not signed. Only callers with the `events` scope can present one, and they may acknowledge any event by
//! pulling it.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cell_core::record::{EventPosition, SubscriptionKey};
use cell_protocol::{ErrorCode, Failure};
use cell_types::backend::SubscriptionName;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::BATCH_EVENTS_MAX;

/// Detects a token that was damaged, which could otherwise acknowledge events that no pull has returned.
const CHECKSUM_LEN: usize = 4;

/// Variants are only appended.
#[derive(Serialize, Deserialize)]
enum Token {
    First(SubscriptionKey, Vec<EventPosition>),
}

pub(super) fn encode(name: &SubscriptionName, positions: Vec<EventPosition>) -> String {
    let token = Token::First(SubscriptionKey::of(name), positions);
    let mut bytes = postcard::to_vec(&token).expect("writing to memory cannot fail");
    let checksum = Sha256::digest(&bytes);
    bytes.extend_from_slice(&checksum[..CHECKSUM_LEN]);
    URL_SAFE_NO_PAD.encode(bytes)
}

pub(super) fn decode(name: &SubscriptionName, text: &str) -> Result<Vec<EventPosition>, Failure> {
    let read = || {
        let bytes = URL_SAFE_NO_PAD.decode(text).ok()?;
        let (payload, checksum) = bytes.split_last_chunk::<CHECKSUM_LEN>()?;
        let Token::First(subscription, positions) = postcard::from_bytes(payload).ok()?;
        let is_valid = Sha256::digest(payload).starts_with(checksum)
            && subscription == SubscriptionKey::of(name)
            && positions.len() <= BATCH_EVENTS_MAX;
        is_valid.then_some(positions)
    };
    read().ok_or_else(|| {
        Failure::new(
            ErrorCode::BadRequest,
            format!("`ack` must be the unchanged `ack` of a pull of subscription {name}"),
        )
    })
}

#[cfg(test)]
mod tests {
    use cell_types::{ConversationId, Eseq, Timestamp};

    use super::*;

    #[test]
    fn a_token_is_valid_only_unchanged_and_for_its_subscription() {
        let (name, other) = ("crm".parse().unwrap(), "warehouse".parse().unwrap());
        let (conversation, at) = (ConversationId::LAST, Timestamp::from_millis(5));
        let position = EventPosition { conversation, eseq: Eseq::new(3), incarnation: 4, at };
        let token = encode(&name, vec![position]);
        assert_eq!(token, "AOKHh4uwlqHqmwEB____________AQH_____________________AwQFANyKRg");
        assert_eq!(decode(&name, &token), Ok(vec![position]));
        assert!(decode(&other, &token).is_err());
        assert!(decode(&name, &encode(&name, vec![position; BATCH_EVENTS_MAX + 1])).is_err());
        for place in 0..token.len() {
            let mut changed = token.clone();
            changed.replace_range(place..=place, if token[place..].starts_with('A') { "B" } else { "A" });
            assert!(decode(&name, &changed).is_err() && decode(&name, &token[..place]).is_err(), "at {place}");
        }
    }
}

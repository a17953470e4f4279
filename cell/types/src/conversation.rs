//! Conversation ids, which carry the placement key of their home.

use std::fmt;
use std::str::FromStr;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use sha2::{Digest, Sha256};

use crate::{Error, MessageId, PlacementKey, UserId};

/// Home (8 bytes), kind (1), tag (16).
const ENCODED_LEN: usize = 25;

/// The upper 56 bits of the tag of a direct conversation that has a key. Other tags are hashes, and almost never begin with them.
const KEYED: u128 = 0x006b_6579_6564_2121;
const KEYED_SHIFT: u32 = 72;

/// What sort of conversation an id names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ConversationKind {
    /// Two users, or one with oneself.
    Direct,
    /// A named set of members.
    Group,
}

impl ConversationKind {
    const fn code(self) -> u8 {
        match self {
            Self::Direct => 1,
            Self::Group => 2,
        }
    }
}

/// A conversation. The id names its home, so that any process can route to it without a lookup.
///
/// Text form: 34 characters of `[A-Za-z0-9_-]` (base64url of 25 bytes). Opaque to clients.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConversationId {
    home: PlacementKey,
    kind: ConversationKind,
    tag: u128,
}

impl ConversationId {
    /// Sorts before every other one.
    pub const FIRST: Self = Self { home: PlacementKey::new(0), kind: ConversationKind::Direct, tag: 0 };
    /// Sorts after every other one.
    pub const LAST: Self = Self { home: PlacementKey::new(u64::MAX), kind: ConversationKind::Group, tag: u128::MAX };

    /// The conversation of two users, or of a user with themselves. The order of the arguments does not matter.
    ///
    /// Its home is the key of one of the two, chosen by a hash of the sorted, length-prefixed pair, so that the home of
    /// an account with very many contacts does not own all their conversations.
    pub fn direct(one: &UserId, other: &UserId) -> Self {
        let (low, high) = if one <= other { (one, other) } else { (other, one) };
        let mut hasher = Sha256::new();
        hasher.update(b"direct");
        for user in [low, high] {
            // A length is at most 128, so one byte holds it.
            hasher.update([u8::try_from(user.as_str().len()).expect("a user id has at most 128 bytes")]);
            hasher.update(user.as_str().as_bytes());
        }
        let hash = hasher.finalize();
        let mut tag = [0; 16];
        tag.copy_from_slice(&hash[..16]);
        let home = if hash[16] & 1 == 0 { low } else { high };
        Self { home: home.placement(), kind: ConversationKind::Direct, tag: u128::from_be_bytes(tag) }
    }

    /// A further conversation of two users, at the home of [`Self::direct`].
    pub fn direct_with_key(one: &UserId, other: &UserId, key: &str) -> Self {
        let pair = Self::direct(one, other);
        let hash = Self::hashed_group(Sha256::new_with_prefix(pair.to_bytes()).chain_update(key)).tag;
        Self { tag: KEYED << KEYED_SHIFT | hash >> (u128::BITS - KEYED_SHIFT), ..pair }
    }

    /// Whether it comes from [`Self::direct_with_key`].
    pub const fn is_keyed_direct(self) -> bool {
        matches!(self.kind, ConversationKind::Direct) && self.tag >> KEYED_SHIFT == KEYED
    }

    /// The group that a user creates with this `mid`. A retry yields the same ID, and thus the same home.
    pub fn group(creator: &UserId, mid: MessageId) -> Self {
        let mut hasher = Sha256::new();
        hasher.update(b"group");
        hasher.update([u8::try_from(creator.as_str().len()).expect("a user id has at most 128 bytes")]);
        hasher.update(creator.as_str().as_bytes());
        hasher.update(mid.as_u128().to_be_bytes());
        Self::hashed_group(hasher)
    }

    /// The group that the backend creates with this key. The prefix differs from that of [`Self::group`], so no client can take it.
    pub fn group_with_key(key: &str) -> Self {
        Self::hashed_group(Sha256::new_with_prefix(b"keyed group").chain_update(key))
    }

    /// The group that the backend creates with this `mid`, and with neither a key nor an owner.
    pub fn group_without_owner(mid: MessageId) -> Self {
        Self::hashed_group(Sha256::new_with_prefix(b"ownerless group").chain_update(mid.as_u128().to_be_bytes()))
    }

    fn hashed_group(hasher: Sha256) -> Self {
        let hash = hasher.finalize();
        let (mut home, mut tag) = ([0; 8], [0; 16]);
        home.copy_from_slice(&hash[..8]);
        tag.copy_from_slice(&hash[8..24]);
        let home = PlacementKey::new(u64::from_be_bytes(home));
        Self { home, kind: ConversationKind::Group, tag: u128::from_be_bytes(tag) }
    }

    pub const fn home(self) -> PlacementKey {
        self.home
    }

    pub const fn kind(self) -> ConversationKind {
        self.kind
    }

    /// 25 bytes that sort like the id: home, kind, tag.
    pub fn to_bytes(self) -> [u8; ENCODED_LEN] {
        let mut bytes = [0; ENCODED_LEN];
        bytes[..8].copy_from_slice(&self.home.get().to_be_bytes());
        bytes[8] = self.kind.code();
        bytes[9..].copy_from_slice(&self.tag.to_be_bytes());
        bytes
    }

    /// The text form, without the cost of formatting.
    pub fn to_ascii(self) -> [u8; 34] {
        let mut text = [0; 34];
        URL_SAFE_NO_PAD.encode_slice(self.to_bytes(), &mut text).expect("34 characters hold 25 bytes");
        text
    }

    /// Reads what [`Self::to_bytes`] wrote.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, Error> {
        let malformed = |why| Error::Malformed { what: "conversation id", why };
        let bytes: &[u8; ENCODED_LEN] = bytes.try_into().map_err(|_| malformed("wrong length"))?;
        let kind = match bytes[8] {
            1 => ConversationKind::Direct,
            2 => ConversationKind::Group,
            _ => return Err(malformed("unknown kind")),
        };
        let (mut home, mut tag) = ([0; 8], [0; 16]);
        home.copy_from_slice(&bytes[..8]);
        tag.copy_from_slice(&bytes[9..]);
        Ok(Self { home: PlacementKey::new(u64::from_be_bytes(home)), kind, tag: u128::from_be_bytes(tag) })
    }
}

impl FromStr for ConversationId {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let mut bytes = [0; ENCODED_LEN];
        let malformed = Error::Malformed { what: "conversation id", why: "expected an id issued by the server" };
        if text.len() != 34 {
            return Err(malformed);
        }
        match URL_SAFE_NO_PAD.decode_slice(text, &mut bytes) {
            Ok(ENCODED_LEN) => Self::from_bytes(&bytes),
            _ => Err(malformed),
        }
    }
}

impl fmt::Display for ConversationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(std::str::from_utf8(&self.to_ascii()).expect("base64 is ASCII"))
    }
}

impl fmt::Debug for ConversationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl Serialize for ConversationId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            serializer.collect_str(self)
        } else {
            (self.home, self.kind, self.tag.to_be_bytes()).serialize(serializer)
        }
    }
}

impl<'de> Deserialize<'de> for ConversationId {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
        } else {
            let (home, kind, tag) = Deserialize::deserialize(deserializer)?;
            Ok(Self { home, kind, tag: u128::from_be_bytes(tag) })
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn user(id: &str) -> UserId {
        id.parse().unwrap()
    }

    #[test]
    fn both_users_derive_the_same_conversation_at_one_of_their_keys() {
        let (alice, bob) = (user("alice"), user("bob"));
        let id = ConversationId::direct(&alice, &bob);
        assert_eq!(id, ConversationId::direct(&bob, &alice));
        assert!([alice.placement(), bob.placement()].contains(&id.home()));
    }

    #[test]
    fn the_pair_is_length_prefixed_so_that_no_two_pairs_share_a_conversation() {
        assert_ne!(ConversationId::direct(&user("a"), &user("bc")), ConversationId::direct(&user("ab"), &user("c")));
    }

    #[test]
    fn an_account_with_many_contacts_is_the_home_of_about_half_of_its_conversations() {
        let hub = user("hub");
        let at_hub =
            (0..1000).filter(|n| ConversationId::direct(&hub, &user(&format!("u{n}"))).home() == hub.placement());
        assert!((400..600).contains(&at_hub.count()));
    }

    /// IDs are stored in every row and known to clients, so they must never change.
    #[test]
    fn conversation_ids_match_their_golden_vector() {
        assert_eq!(
            ConversationId::direct(&user("alice"), &user("bob")).to_string(),
            "wSwBCfcz7CMBrgW9ARmhkiYzvPCYx9emzA"
        );
    }

    #[test]
    fn a_group_is_the_same_for_the_same_creator_and_mid_only() {
        let (one, two) = (MessageId::from_u128(1), MessageId::from_u128(2));
        let id = ConversationId::group(&user("alice"), one);
        assert_eq!(id, ConversationId::group(&user("alice"), one));
        assert_ne!(id, ConversationId::group(&user("alice"), two));
        assert_ne!(id, ConversationId::group(&user("bob"), one));
        assert_eq!((id.kind(), id.to_string().parse()), (ConversationKind::Group, Ok(id)));
    }

    #[test]
    fn text_and_bytes_round_trip_and_garbage_is_refused() {
        let id = ConversationId::direct(&user("alice"), &user("bob"));
        assert_eq!(id.to_string().parse(), Ok(id));
        assert_eq!(postcard::from_bytes::<ConversationId>(&postcard::to_vec(&id).unwrap()).unwrap(), id);
        for text in ["", "x", &"=".repeat(34), &"A".repeat(34), &"A".repeat(64)] {
            assert!(text.parse::<ConversationId>().is_err(), "{text}");
        }
    }
}

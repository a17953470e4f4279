//! The JSON of responses. The leader that executes a request serializes these, and the OpenAPI document describes them.

mod conversation;
mod events;
mod file;
mod moderation;
pub(crate) mod schema;
mod user;

use cell_types::Body;
use serde_json::value::RawValue;

pub use conversation::{
    Conversation, Conversations, Created, Found, Imported, Member, Members, Message, MessagePage, Pins, Receipt,
    Receipts, Revision, Sent, Streamed,
};
pub use events::{EventPage, Pulled, SubscriptionStatus, Subscriptions};
pub use file::{FileLink, Reservation};
pub use moderation::{BannedUser, Bans, Cell, CellLoad, Cells, Report, ReportId, ReportState, ReportedFile, Reports};
pub use user::{
    BanState, Blocks, Erasure, ErasureState, Profile, Profiles, Revocation, Token, Unread, UserConversations,
};

/// JSON that is passed on byte for byte.
pub type Raw = Box<RawValue>;

/// A stored body or `data` value.
pub fn raw(body: &Body) -> Raw {
    serde_json::from_slice(body.as_bytes()).expect("a body is checked before it is stored")
}

const fn is_false(flag: &bool) -> bool {
    !*flag
}

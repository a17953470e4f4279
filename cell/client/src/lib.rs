//! The Rust client of Chatcells.
//!
//! It keeps one WebSocket to a cluster, reconnects and resumes by itself, keeps unanswered sends in an outbox and sends
//! them again until they are answered (the server knows them by their `mid`), and shows what happens as a stream of
//! events, each once and in order.
//!
//! ```no_run
#![doc = include_str!("../examples/hello.rs")]
//! ```
//!
//! [`session`] is the state machine behind it, without I/O, clock or randomness of its own; [`Client`] is its shell.
//!
//! A close code of the class 44xx and 4105 stop a client; everything else it mends. An application that takes no events
//! makes the server hold them back: the window closes.

mod amend;
mod body;
mod builder;
mod client;
mod clock;
mod error;
mod event;
mod events;
mod groups;
mod mid;
mod personal;
pub mod session;
mod shell;
pub mod store;
mod target;
mod token;

pub use body::{from_body, parse_body, to_body};
pub use builder::Builder;
pub use cell_protocol::limits::CONVERSATIONS_LIMIT_MAX;
pub use cell_protocol::{
    ConversationView, ErrorCode, ErrorFrame, MemberView, MessageView, Page, PageMore, PresenceView, ReceiptView,
    Resume, Snapshot, WhyFresh,
};
pub use cell_types::{
    Audience, Body, ConversationId, ConversationKind, Cseq, DeviceId, Eseq, GroupHistory, MemberChange, MemberRole,
    MessageId, PushRegistration, QuietHours, Reaction, Timestamp, Ttl, Useq, UserId,
};
pub use client::{Client, ConversationsPage, HistoryPage, SendHandle};
pub use error::{Error, SendFailure, StopReason};
pub use event::ClientEvent;
pub use events::Events;
pub use groups::{MembersPage, ReceiptsPage};
pub use session::Sent;
pub use shell::dial::dial;
pub use target::SendTarget;
pub use token::TokenError;

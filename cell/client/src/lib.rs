//! The Rust client for Chatcells, a sharded, replicated chat system.
//!
//! A [`Client`] keeps one WebSocket connection to a cluster and reconnects and resumes automatically. Incoming messages
//! and other updates arrive through [`Updates`], in order and without duplicates. The client runs on Tokio.
//!
//! # Example
//!
//! ```no_run
#![doc = include_str!("../examples/hello.rs")]
//! ```
//!
//! # Sending
//!
//! [`Client::send`] puts a message into the outbox and returns a [`SendHandle`], which resolves once the server has
//! stored the message. The client retries until the server responds, and the server deduplicates retries by message id
//! (`mid`). The outbox is in memory by default; use [`Builder::outbox`] to keep it in a file across restarts.
//!
//! [`Client::upload`] and [`Client::send_files`] attach files, and [`Client::search`] finds messages.
//!
//! # Other writes
//!
//! Edits, reactions, read positions, settings and changes of groups go through the outbox too, in order for each conversation. Each has a
//! `mid`, so a late retry does not undo a later change. A call waits up to 30 s for the response. After [`Error::TimedOut`] the write stays
//! in the outbox, and [`Update::WriteFailed`] reports it if the server refuses it. Sends that were queued behind a change of the timer or
//! the removal of a member fail if that is refused.
//!
//! # Errors and reconnection
//!
//! The client recovers from network failures and failovers by itself. It stops, and emits [`Update::Stopped`], when
//! another connection from the same device replaces it (close code 4105) or the server closes the connection with a 44xx
//! code other than 4401 (hello timeout). [`StopReason`] lists all causes.
//!
//! # Backpressure
//!
//! Keep reading from [`Updates`]. If the application stops reading, the flow-control window fills up and the server holds
//! back further events.
//!
//! # Compatibility
//!
//! [`Update`], [`Notice`], [`Message`], [`Conversation`], [`ErrorCode`] and [`Refusal`] are non-exhaustive: later releases extend them.
//!
//! # Custom I/O
//!
//! [`session`] contains the protocol state machine, which has no I/O, clock or randomness of its own. [`Client`] drives it
//! over a WebSocket.

mod amend;
mod body;
mod builder;
mod client;
mod clock;

mod error;
mod files;
mod groups;

mod mid;
mod pins;
mod profiles;
mod refusal;
mod reports;
mod rooms;
mod search;
pub mod session;
mod shell;
pub mod store;
mod target;
mod token;
mod transfer_error;
mod update;
mod updates;
mod user_settings;
mod view;

pub use body::to_body;
pub use builder::Builder;
pub use cell_protocol::FileReference;
pub use cell_protocol::limits::CONVERSATIONS_LIMIT_MAX;
pub use cell_protocol::{
    Conversation, ErrorCode, ErrorFrame, EventKind, MemberView, Message, Page, PageMore, PageNotice, PresenceView,
    ReceiptView, Resume, Transient, WhyFresh, append_delta, parse_body,
};
pub use cell_types::{
    Audience, Body, ConversationId, ConversationKind, Cseq, DeviceId, Eseq, FileId, GroupHistory, ListFilter,
    MemberChange, MemberRole, MessageId, Notice, Notify, PushRegistration, QuietHours, Reaction, ReportReason, Rules,
    Tag, Timestamp, Ttl, Useq, UserId, rules,
};
pub use client::{Client, SendHandle};
pub use error::{Error, SendFailure, StopReason};
pub use files::{Download, Progress, Reservation, UploadedFile};
pub use groups::{MembersPage, ReceiptsPage};

pub use profiles::Profile;
pub use refusal::Refusal;
pub use rooms::Room;
pub use search::{Search, SearchPage};
pub use session::Sent;
pub use shell::dial::dial;
pub use target::SendTarget;
pub use token::TokenError;
pub use transfer_error::TransferError;
pub use update::Update;
pub use updates::Updates;
pub use view::{BlockList, ConversationList, MessageList};

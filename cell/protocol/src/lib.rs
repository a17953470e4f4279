//! The client protocol, version 1, as data: the frames of clients and servers, and their JSON.
//!
//! Sans-I/O. `client` and `server` hold the frames. `parse_client`, `write_client`, `parse_server` and `write_server`
//! convert them to JSON lines and back. `operation` declares the commands.

pub mod client;
pub mod close;
pub mod error;
pub mod limits;
pub mod lines;
pub mod operation;
pub mod parse_client;
pub mod parse_error;
pub mod parse_server;
pub mod posted;
pub mod server;
pub mod write_client;
pub mod write_server;

mod body;
mod content;
mod conversation;
mod failure;
mod fields;
mod json;
mod message;
mod notice;
mod object;
mod push_choice;
mod search;
mod smuggled;
mod transient;
mod value;
mod wire;

pub use body::{InvalidJson, check_json};
pub use client::{
    ClientFrame, ClientMessage, Command, ConversationRef, Hello, NoSuchConversation, Page, Resume, Target,
};
pub use close::CloseCode;
pub use content::FileReference;
pub use conversation::Conversation;
pub use error::{ErrorCode, ErrorFrame};
pub use failure::Failure;
pub use lines::split_lines;
pub use message::Message;
pub use operation::{Operation, Order, Route, features, features_with_files};
pub use parse_client::parse_client;
pub use parse_error::{ParseError, ParseErrorKind};
pub use parse_server::parse_server;
pub use posted::{Poll, PostedCommand, parse_commands, parse_device, parse_poll};
pub use push_choice::check_push;
pub use search::{InvalidFilter, SearchFilter, SearchScope};
pub use server::{
    Answer, Event, EventKind, Limits, MemberView, OwnView, PageMore, PageNotice, PeerView, PresenceView, ProfileView,
    ReceiptView, ServerFrame, Snapshot, Welcome, WhyFresh,
};
pub use smuggled::{parse_body, smuggles_json};
pub use transient::{Transient, append_delta};
pub use write_client::write_client;
pub use write_server::write_server;

//! Requests as typed operations, and the interface that executes them.
//!
//! Operations travel between replicas as postcard, so variants are only appended. Each must be harmless to repeat.

mod cluster;
mod conversation;
mod events;
mod file;
mod level7;
mod search;
mod user;

use crate::model::ReportId;
use axum::response::Response;
use bytes::Bytes;
use cell_core::record::Change;
use cell_protocol::ErrorCode;
use cell_types::{ConversationId, Eseq, FileId, Level, UserId, UserKey, numbered};
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use serde::{Deserialize, Serialize};

pub use cluster::{ClusterOp, Listed};
pub use conversation::{ConversationOp, HistoryPage};
pub use events::{CellEventsOp, EventsOp};
pub use file::FileOp;
pub use level7::AtLevel;
pub use search::{Search, SearchStep};
pub use user::{RecordOp, UserOp};

use cell_protocol::Failure;

numbered! {
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub enum Request {
        Change(Box<Change>) = 9,
        Conversation(ConversationId, ConversationOp) = 10,
        File(ConversationId, FileOp) = 11,
        User(UserId, UserOp) = 2,
        Events(EventsOp) = 3,
        Tail(Tail) = 6,
        /// One leader's request about cold storage to another. No route makes it.
        Cold(Bytes) = 7,
        Cluster(ClusterOp) = 8,
    }
    else level7::read
}

impl Request {
    /// The feature level from which every replica can decode it.
    pub fn level(&self) -> Level {
        level7::level(self)
    }
}

impl From<Change> for Request {
    fn from(change: Change) -> Self {
        Self::Change(Box::new(change))
    }
}

/// One cell asks another for the new messages of a large group, on behalf of these members. No route makes this request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tail {
    pub conversation: ConversationId,
    pub readers: Vec<UserKey>,
    pub after: Eseq,
    pub upto: Eseq,
}

pub type Outcome = Result<Json, Failure>;

/// Executes requests wherever their data is, and repeats them through failovers and range moves.
pub trait Backend: Send + Sync + 'static {
    /// Returns within 15 s, plus the `wait_ms` of a pull.
    fn call(&self, request: Request) -> BoxFuture<'_, Outcome>;

    /// The user's data as chunks of whole NDJSON lines. An error ends the stream.
    fn export(&self, user: UserId) -> BoxStream<'static, Result<Bytes, Failure>>;

    /// The bytes of a report's file, with their headers.
    fn evidence(&self, report: ReportId, file: FileId) -> BoxFuture<'_, Result<Response, Failure>>;
}

/// The body of a successful response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Json(pub Bytes);

impl Json {
    /// `{}`.
    pub const EMPTY: Self = Self(Bytes::from_static(b"{}"));

    pub fn of(model: &impl Serialize) -> Self {
        Self(serde_json::to_vec(model).expect("models are plain data with string keys").into())
    }

    /// Reads another replica's response.
    pub fn parse<'a, T: Deserialize<'a>>(&'a self) -> Result<T, Failure> {
        serde_json::from_slice(&self.0).map_err(unreadable)
    }

    /// A response in postcard instead of JSON, which only another replica may get.
    pub fn pack(value: &impl Serialize) -> Self {
        Self(postcard::to_vec(value).expect("responses are plain data").into())
    }

    /// The reverse of [`Self::pack`].
    pub fn unpack<'a, T: Deserialize<'a>>(&'a self) -> Result<T, Failure> {
        postcard::from_bytes(&self.0).map_err(unreadable)
    }
}

fn unreadable(error: impl std::fmt::Display) -> Failure {
    Failure::new(ErrorCode::Unavailable, format!("failed to read the response of another replica: {error}"))
}

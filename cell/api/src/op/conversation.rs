//! What reads one conversation, or passes through its home without being stored. What changes it is a [`cell_core::record::Change`].

use cell_types::{Body, Cseq, Eseq, FileId, Tag, UserId, numbered};
use serde::{Deserialize, Serialize};

use super::search::{Search, SearchStep};

numbered! {
    /// The comment on each variant names its response type in [`crate::model`], unless the response is `{}`. A cursor is the
    /// caller's text, not yet checked.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub enum ConversationOp {
        /// `Conversation`.
        Describe = 3,
        /// `Members`.
        Members { cursor: Option<String>, limit: u32 } = 6,
        /// `MessagePage`.
        History { page: HistoryPage, limit: u32 } = 8,
        /// `Message`.
        Message(Cseq) = 9,
        /// `Pins`.
        Pins = 14,
        /// `Found`.
        Search(Search) = 17,
        /// Between replicas.
        SearchAs(SearchStep) = 18,
        /// `Receipts`.
        Receipts { cseq: Cseq, cursor: Option<String>, limit: u32 } = 21,
        /// `Conversations` from this one on, which need not exist, and at most to the end of its range.
        List { tag: Option<Tag>, limit: u32 } = 22,
        /// `Streamed`.
        Delta { cseq: Cseq, at: usize, text: String } = 24,
        Signal { from: UserId, data: Body } = 25,
        /// Between replicas: the [`cell_types::FileInfo`] of a report's file.
        Evidence { report: Eseq, file: FileId } = 26,
        /// Between replicas, for a push notification: the stored message, packed.
        Stored(Cseq) = 27,
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum HistoryPage {
    Newest,
    Before(Cseq),
    After(Cseq),
    Around(Cseq),
    Since(Eseq),
}

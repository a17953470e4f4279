//! Operations on attachments. The conversation's home cell executes them.

use cell_types::{FileContent, FileId, numbered};

numbered! {
    /// The comment on each variant names its response type.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub enum FileOp {
        /// [`crate::model::FileLink`].
        Link(FileId) = 2,
        /// Between replicas, before an upload and for each download: [`cell_types::FileInfo`].
        Inspect(FileId) = 3,
        /// Between replicas, after an upload: [`cell_types::FileInfo`] with the content that was recorded first.
        Complete(FileId, FileContent) = 4,
        /// Between replicas, for the orphan check: an array with one `Option<FileInfo>` for each ID.
        InspectAll(Vec<FileId>) = 5,
        /// Between replicas: a page of the files from this conversation and file on.
        ListFrom(FileId) = 6,
    }
}

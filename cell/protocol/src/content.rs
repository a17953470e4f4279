//! Reads a message's text, mentions and files. The server reads text and mentions the same way, for search and notifications.

use crate::limits::FILES_PER_MESSAGE_MAX;
use cell_types::{FileId, UserId};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::Message;

/// The server ignores further mentions.
const MENTIONS_MAX: usize = 64;

/// An entry of a body's `files`, which describes an attached file to recipients.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct FileReference {
    pub id: FileId,
    /// The sender chose it, and the server has not checked it. Do not use it as a path.
    pub name: String,
}

impl FileReference {
    pub const fn new(id: FileId, name: String) -> Self {
        Self { id, name }
    }
}
impl Message {
    /// The body if it is a string, otherwise its string field `text`.
    pub fn text(&self) -> Option<String> {
        let body: Value = self.body_as()?;
        body.get("text").unwrap_or(&body).as_str().map(str::to_owned)
    }

    /// The users among the first 64 strings of the body's array `mentions`.
    pub fn mentions(&self) -> Vec<UserId> {
        let entries = self.list("mentions");
        entries.iter().filter_map(Value::as_str).take(MENTIONS_MAX).filter_map(|user| user.parse().ok()).collect()
    }

    /// The first 10 entries of the body's array `files` that have a string `id` and `name`.
    pub fn files(&self) -> Vec<FileReference> {
        let reference = |entry: &Value| {
            Some(FileReference { id: FileId::named(entry["id"].as_str()?), name: entry["name"].as_str()?.to_owned() })
        };
        self.list("files").iter().filter_map(reference).take(FILES_PER_MESSAGE_MAX).collect()
    }

    fn list(&self, field: &str) -> Vec<Value> {
        match self.body_as::<Value>().as_mut().and_then(|body| body.get_mut(field)) {
            Some(Value::Array(entries)) => std::mem::take(entries),
            _ => Vec::new(),
        }
    }
}

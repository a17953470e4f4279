//! Imports Slack and Telegram exports through the server API.
//!
//! 1. `archive` reads the files of a zip or a folder, within size limits. It also finds attached files.
//! 2. `slack` and `telegram` turn them into an [`Export`], and note what they leave out.
//! 3. `upload` compares each conversation with the cluster, and sends what is missing. It keeps no state of its own.
//! 4. The [`Report`] lists what happened.

mod api;
mod archive;
mod attachment;
mod error;
mod export;
mod json;
mod options;
mod report;
mod slack;
mod telegram;
#[cfg(test)]
mod tests;
mod upload;
mod user_ids;

pub use api::{Api, read_key};
pub use error::Error;
pub use export::Export;
pub use options::{Format, History, Options};
pub use report::Report;
pub use upload::{dry_run, upload};

//! What an import did and what it left out, as text and as JSON.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use operator_terminal::amount::{bytes, counted};
use operator_terminal::table::align;
use serde::{Serialize, Serializer};

/// Unreadable records that the text lists.
const UNREADABLE_SHOWN_MAX: usize = 50;

/// Records that the JSON lists for each reason, and unreadable ones.
const LISTED_MAX: usize = 10_000;

/// A location in the export.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct Location {
    #[serde(serialize_with = "as_str")]
    pub(crate) file: Arc<str>,
    /// A path in the file's JSON as `jq` takes it, such as `.[3]`. Absent for a whole file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) record: Option<String>,
}

impl Location {
    pub(crate) fn of(file: &str) -> Self {
        Self { file: file.into(), record: None }
    }

    /// An element of the list that is this file, or is in this record's field.
    pub(crate) fn at(&self, field: &str, index: usize) -> Self {
        let record = format!("{}.{field}[{index}]", self.record.as_deref().unwrap_or_default());
        Self { file: self.file.clone(), record: Some(record) }
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.file)?;
        self.record.iter().try_for_each(|record| write!(f, ", record {record}"))
    }
}

fn as_str<S: Serializer>(text: &Arc<str>, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(text)
}

/// Why something is not imported.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Reason {
    BeyondRetention,
    TooLate,
    Future,
    Unsupported,
    NotExported,
    Pin,
    TooLong,
    ThirdParty,
    NoText,
    File,
    FileOutside,
    FileEmpty,
    FileTooLarge,
    FileSurplus,
    FileUnreadable,
    FilesDisabled,
    Reactions,
    Service,
    Deleted,
    EditHistory,
    Duplicate,
    Unlisted,
    OtherFile,
}

impl Reason {
    const fn text(self) -> &'static str {
        match self {
            Self::BeyondRetention => "message is beyond the cluster's retention",
            Self::TooLate => "message is older than what the conversation already has",
            Self::Unsupported => "message has content of an unknown kind",
            Self::NotExported => "the exporting program left out the message's content",
            Self::Pin => "pin beyond the newest 50, or of a message that is gone",
            Self::OtherFile => "file is not a day of messages, such as a canvas",
            Self::Future => "message is dated in the future",
            Self::TooLong => "message is too long (over 64 KiB)",
            Self::ThirdParty => "third sender in a direct conversation",
            Self::NoText => "message has no text",
            Self::File => "attached file is not in the export",
            Self::FileOutside => "attached file's path leads out of the export",
            Self::FileEmpty => "attached file is empty",
            Self::FileTooLarge => "attached file is larger than files.sizeMax",
            Self::FileSurplus => "attached file exceeds its message's limits (10 files, 64 KiB)",
            Self::FileUnreadable => "attached file is unreadable",
            Self::FilesDisabled => "attached file, but the cluster stores no files",
            Self::Reactions => "anonymous, custom or surplus reactions",
            Self::Service => "service message, such as a join",
            Self::Deleted => "deleted message",
            Self::EditHistory => "record of an edit",
            Self::Duplicate => "duplicate of another record",
            Self::Unlisted => "day of messages whose folder matches no listed conversation",
        }
    }

    /// Whether the export has history that the cluster then lacks.
    const fn is_loss(self) -> bool {
        use Reason::*;
        match self {
            BeyondRetention | TooLate | Future | Unsupported | TooLong | ThirdParty | Unlisted | FileTooLarge
            | FileSurplus | FilesDisabled => true,
            NotExported | Pin | NoText | File | FileOutside | FileEmpty | FileUnreadable | Reactions | Service
            | Deleted | EditHistory | Duplicate | OtherFile => false,
        }
    }
}

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Notes {
    pub(crate) skipped: BTreeMap<Reason, Vec<Location>>,
    pub(crate) skipped_counts: BTreeMap<Reason, usize>,
    pub(crate) unreadable: Vec<Unreadable>,
    pub(crate) unreadable_count: usize,
    pub(crate) warnings: Vec<String>,
}

#[derive(Debug, Serialize)]
pub(crate) struct Unreadable {
    #[serde(flatten)]
    pub(crate) location: Location,
    pub(crate) error: String,
}

impl Notes {
    pub(crate) fn skip(&mut self, reason: Reason, location: &Location) {
        let listed = self.skipped.entry(reason).or_default();
        listed.extend((listed.len() < LISTED_MAX).then(|| location.clone()));
        *self.skipped_counts.entry(reason).or_default() += 1;
    }

    /// Notes the error, if there is one.
    pub(crate) fn readable<T>(&mut self, location: &Location, read: Result<T, String>) -> Option<T> {
        let note = |mut error: String| {
            // It can quote a value of any length.
            error = error.chars().take(300).collect();
            self.unreadable
                .extend((self.unreadable_count < LISTED_MAX).then(|| Unreadable { location: location.clone(), error }));
            self.unreadable_count += 1;
        };
        read.map_err(note).ok()
    }
}

/// The result of an import, or of a dry run. Its serialization is the output of `-o json`.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    pub(crate) dry_run: bool,
    /// Messages that this run has added.
    pub(crate) imported: usize,
    /// Messages that an earlier run has added.
    pub(crate) already_imported: usize,
    pub(crate) profiles: usize,
    /// Files that this run has attached to its messages, and their size.
    pub(crate) files: usize,
    pub(crate) file_bytes: u64,
    pub(crate) conversations: Vec<ChatReport>,
    #[serde(flatten)]
    pub(crate) notes: Notes,
}

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ChatReport {
    pub(crate) name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) key: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) conv: Option<String>,
    pub(crate) imported: usize,
    pub(crate) already_imported: usize,
    pub(crate) files: usize,
    pub(crate) file_bytes: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) error: Option<String>,
    #[serde(skip)]
    pub(crate) warning: Option<String>,
    /// Messages, files and pins that the cluster did not get, each with the index of its message.
    #[serde(skip)]
    pub(crate) skipped: Vec<(usize, Reason)>,
}

impl ChatReport {
    /// Counts a file of the message at `index`: its size if it is attached, else why it is not.
    pub(crate) fn count_file(&mut self, index: usize, outcome: Result<u64, Reason>) {
        match outcome {
            Ok(size) => (self.files, self.file_bytes) = (self.files + 1, self.file_bytes + size),
            Err(reason) => self.skipped.push((index, reason)),
        }
    }
}

impl Report {
    /// Whether no conversation has failed and, unless that was waived, every record was readable and no history is left out.
    pub fn is_complete(&self, options: &crate::Options) -> bool {
        self.conversations.iter().all(|chat| chat.error.is_none())
            && (options.skip_unreadable || self.notes.unreadable.is_empty())
            && (options.accept_loss || !self.has_loss())
    }

    fn has_loss(&self) -> bool {
        self.notes.skipped.keys().any(|reason| reason.is_loss())
    }

    /// The text for a terminal. Control characters from the export are replaced.
    pub fn lines(&self) -> Vec<String> {
        let verb = if self.dry_run { "Would import" } else { "Imported" };
        let changed = self.conversations.iter().filter(|chat| chat.imported > 0).count();
        let mut lines = vec![format!(
            "{verb} {} into {}, and {}.",
            counted(self.imported, "message"),
            counted(changed, "conversation"),
            counted(self.profiles, "profile")
        )];
        if self.files > 0 {
            lines.push(format!("{verb} {} ({}).", counted(self.files, "file"), bytes(self.file_bytes)));
        }
        if self.already_imported > 0 {
            lines.push(format!("Already imported: {}.", counted(self.already_imported, "message")));
        }
        let mut section = |title: &str, items: Vec<String>| {
            if !items.is_empty() {
                lines.extend([String::new(), title.to_owned()]);
                lines.extend(items.iter().map(|item| format!("  {}", item.replace(char::is_control, "\u{fffd}"))));
            }
        };
        let skipped = |(reason, places): (&Reason, &Vec<Location>)| {
            let mark = if reason.is_loss() { "! " } else { "" };
            [
                self.notes.skipped_counts[reason].to_string(),
                format!("{mark}{}", reason.text()),
                format!("first: {}", places[0]),
            ]
        };
        section("Skipped (-o json lists the records):", align(&Vec::from_iter(self.notes.skipped.iter().map(skipped))));
        section("Warnings:", self.notes.warnings.clone());
        section("Unreadable:", self.unreadable_lines());
        let failed = |chat: &ChatReport| Some(format!("{}: {}", chat.name, chat.error.as_ref()?));
        section("Failed:", self.conversations.iter().filter_map(failed).collect());
        if self.has_loss() {
            lines.extend([
                String::new(),
                "History marked with ! is left out. The exit code is 1 unless you pass --accept-loss.".to_owned(),
            ]);
        }
        lines
    }

    fn unreadable_lines(&self) -> Vec<String> {
        let all = &self.notes.unreadable;
        let shown = all.iter().take(UNREADABLE_SHOWN_MAX).map(|it| format!("{}: {}", it.location, it.error));
        let rest = self.notes.unreadable_count.saturating_sub(UNREADABLE_SHOWN_MAX);
        shown.chain((rest > 0).then(|| format!("and {rest} more; see -o json"))).collect()
    }
}

//! What an import did and what it left out, as text and as JSON.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use operator_terminal::amount::{bytes, counted};
use operator_terminal::table::align;
use serde::{Serialize, Serializer};

/// Unreadable records that the text lists. The JSON has all of them.
const UNREADABLE_SHOWN_MAX: usize = 50;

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
    Future,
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
}

impl Reason {
    const fn text(self) -> &'static str {
        match self {
            Self::BeyondRetention => "message is beyond the cluster's retention",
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
            Self::Unlisted => "file is not a day of a listed conversation",
        }
    }
}

#[derive(Debug, Default, Serialize)]
pub(crate) struct Notes {
    pub(crate) skipped: BTreeMap<Reason, Vec<Location>>,
    pub(crate) unreadable: Vec<Unreadable>,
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
        self.skipped.entry(reason).or_default().push(location.clone());
    }

    /// Notes the error, if there is one.
    pub(crate) fn readable<T>(&mut self, location: &Location, read: Result<T, String>) -> Option<T> {
        read.map_err(|error| self.unreadable.push(Unreadable { location: location.clone(), error })).ok()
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
    /// The indexes of the messages that are beyond retention.
    #[serde(skip)]
    pub(crate) too_old: Vec<usize>,
    /// Files that are in the export but were not attached, each with the index of its message.
    #[serde(skip)]
    pub(crate) skipped_files: Vec<(usize, Reason)>,
}

impl ChatReport {
    /// Counts a file of the message at `index`: its size if it is attached, else why it is not.
    pub(crate) fn count_file(&mut self, index: usize, outcome: Result<u64, Reason>) {
        match outcome {
            Ok(size) => (self.files, self.file_bytes) = (self.files + 1, self.file_bytes + size),
            Err(reason) => self.skipped_files.push((index, reason)),
        }
    }
}

impl Report {
    /// Whether no conversation has failed and, unless that was waived, every record was readable.
    pub fn is_complete(&self, options: &crate::Options) -> bool {
        self.conversations.iter().all(|chat| chat.error.is_none())
            && (options.skip_unreadable || self.notes.unreadable.is_empty())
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
            [places.len().to_string(), reason.text().to_owned(), format!("first: {}", places[0])]
        };
        section(
            "Skipped (-o json lists every record):",
            align(&Vec::from_iter(self.notes.skipped.iter().map(skipped))),
        );
        section("Warnings:", self.notes.warnings.clone());
        section("Unreadable:", self.unreadable_lines());
        let failed = |chat: &ChatReport| Some(format!("{}: {}", chat.name, chat.error.as_ref()?));
        section("Failed:", self.conversations.iter().filter_map(failed).collect());
        lines
    }

    fn unreadable_lines(&self) -> Vec<String> {
        let all = &self.notes.unreadable;
        let shown = all.iter().take(UNREADABLE_SHOWN_MAX).map(|it| format!("{}: {}", it.location, it.error));
        let rest = all.len().saturating_sub(UNREADABLE_SHOWN_MAX);
        shown.chain((rest > 0).then(|| format!("and {rest} more, which -o json lists"))).collect()
    }
}

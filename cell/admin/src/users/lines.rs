//! The format of an export: a header, a JSON line for each item, and a closing line that shows that nothing is missing.

use cell_types::{Audience, Timestamp, UserId};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use sha2::{Digest, Sha256};

/// The format version. A reader refuses higher versions.
pub const FORMAT: u32 = 1;

/// A line is an object whose only key gives its kind.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Line<'a> {
    Export(Header),
    Settings(Settings),
    /// In the format of the server API.
    Profile(#[serde(borrow)] &'a RawValue),
    Ban(Ban),
    Device(#[serde(borrow)] &'a RawValue),
    Conversation(#[serde(borrow)] &'a RawValue),
    Member(#[serde(borrow)] &'a RawValue),
    /// In the format of the client protocol, byte for byte.
    Message(#[serde(borrow)] &'a RawValue),
    /// An attachment, without its bytes.
    File(#[serde(borrow)] &'a RawValue),
    End(End),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Header {
    pub format: u32,
    pub cluster: String,
    pub user: UserId,
    /// When the export began.
    pub at: Timestamp,
}

/// What the user has set for all conversations.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// Who may see when the user is online.
    pub presence: Audience,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ban {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Timestamp>,
}

/// How many lines there are of each kind that can repeat.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    pub devices: u64,
    pub conversations: u64,
    pub members: u64,
    pub messages: u64,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct End {
    #[serde(flatten)]
    counts: Counts,
    /// The hash of all bytes before this line.
    sha256: String,
}

/// The counts and the checksum of the lines so far, for a writer or a reader.
#[derive(Debug, Default)]
pub struct Tally {
    hash: Sha256,
    pub counts: Counts,
}

impl Tally {
    /// Appends a line to `out`, and adds it.
    pub fn write(&mut self, line: &Line<'_>, out: &mut Vec<u8>) {
        let start = out.len();
        serde_json::to_writer(&mut *out, line).expect("lines are plain data");
        out.push(b'\n');
        self.add(line, &out[start..]);
    }

    /// `text` includes the newline.
    pub fn add(&mut self, line: &Line<'_>, text: &[u8]) {
        self.hash.update(text);
        match line {
            Line::Device(_) => self.counts.devices += 1,
            Line::Conversation(_) => self.counts.conversations += 1,
            Line::Member(_) => self.counts.members += 1,
            Line::Message(_) => self.counts.messages += 1,
            Line::Export(_) | Line::Settings(_) | Line::Profile(_) | Line::Ban(_) | Line::File(_) | Line::End(_) => {}
        }
    }

    /// The closing line that belongs after these lines.
    pub fn end(&self) -> End {
        let sha256 = data_encoding::HEXLOWER.encode(&self.hash.clone().finalize());
        End { counts: self.counts, sha256 }
    }
}

//! Attachments: their IDs, names and what is known of their bytes.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use sha2::{Digest, Sha256};

use crate::text::check_length;
use crate::{ConversationId, Error, Level, MessageId, Timestamp, UserId};

/// Files that one message can have.
pub const FILES_PER_MESSAGE_MAX: usize = 10;

/// Files that one user can have reserved in one conversation without attaching them.
pub const UNATTACHED_FILES_MAX: usize = 32;

/// How long after its reservation the upload of a file can start.
pub const UPLOAD_WITHIN: Duration = Duration::from_secs(15 * 60);

/// How long a download URL is valid.
pub const DOWNLOAD_WITHIN: Duration = Duration::from_secs(5 * 60);

/// The same for audio and video, whose players request further ranges until the playback ends.
pub const PLAY_WITHIN: Duration = Duration::from_secs(6 * 60 * 60);

/// How long after its reservation a file can be attached.
pub const ATTACH_WITHIN: Duration = Duration::from_secs(24 * 60 * 60);

/// A file of a conversation. Text form: 32 lowercase hexadecimal digits, opaque to clients.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FileId([u8; 16]);

impl FileId {
    pub const FIRST: Self = Self([0; 16]);
    pub const LAST: Self = Self([0xff; 16]);

    pub const fn from_bytes(bytes: [u8; 16]) -> Self {
        Self(bytes)
    }

    pub const fn to_bytes(self) -> [u8; 16] {
        self.0
    }

    /// The file that a request reserves, so that a repeat of the request reserves no second one. `apply` uses it, so it never changes.
    pub fn reserved_by(uploader: &UserId, conversation: ConversationId, request: MessageId) -> Self {
        let hasher = Sha256::new_with_prefix(b"file").chain_update(conversation.to_bytes());
        Self::hashed(hasher.chain_update(request.as_u128().to_be_bytes()).chain_update(uploader.as_str()))
    }

    /// The file that a client names. IDs are opaque, so any other text names a file that does not exist, and is no syntax error.
    pub fn named(text: &str) -> Self {
        text.parse().unwrap_or_else(|_| Self::hashed(Sha256::new_with_prefix(b"no file").chain_update(text)))
    }

    fn hashed(hasher: Sha256) -> Self {
        Self(*hasher.finalize().first_chunk().expect("a SHA-256 hash has 32 bytes"))
    }
}

impl FromStr for FileId {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let is_hex = text.len() == 32 && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
        let bits = u128::from_str_radix(text, 16).ok().filter(|_| is_hex);
        let malformed = Error::Malformed { what: "file id", why: "expected an id issued by the server" };
        bits.map(|bits| Self(bits.to_be_bytes())).ok_or(malformed)
    }
}

impl fmt::Display for FileId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", u128::from_be_bytes(self.0))
    }
}

impl fmt::Debug for FileId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl Serialize for FileId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() { serializer.collect_str(self) } else { self.0.serialize(serializer) }
    }
}

/// Text is read with [`FileId::named`].
impl<'de> Deserialize<'de> for FileId {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            String::deserialize(deserializer).map(|text| Self::named(&text))
        } else {
            Deserialize::deserialize(deserializer).map(Self)
        }
    }
}

/// The name that the uploader gave a file: 1 to 255 bytes without control characters or slashes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct FileName(String);

impl FileName {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl TryFrom<String> for FileName {
    type Error = Error;

    fn try_from(text: String) -> Result<Self, Error> {
        check_length("file name", &text, 1, 255)?;
        if text.chars().any(|character| character.is_control() || matches!(character, '/' | '\\')) {
            return Err(Error::Malformed { what: "file name", why: "it contains a control character or a slash" });
        }
        Ok(Self(text))
    }
}

impl FromStr for FileName {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        text.to_owned().try_into()
    }
}

impl fmt::Display for FileName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The `type` of a file, detected from its content. It is stored, so variants are only appended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum MediaType {
    #[serde(rename = "application/octet-stream")]
    Other,
    #[serde(rename = "image/png")]
    Png,
    #[serde(rename = "image/jpeg")]
    Jpeg,
    #[serde(rename = "image/gif")]
    Gif,
    #[serde(rename = "image/webp")]
    Webp,
    #[serde(rename = "image/avif")]
    Avif,
    #[serde(rename = "video/mp4")]
    Mp4,
    #[serde(rename = "video/quicktime")]
    Quicktime,
    #[serde(rename = "video/webm")]
    Webm,
    #[serde(rename = "audio/mpeg")]
    Mp3,
    #[serde(rename = "audio/mp4")]
    M4a,
    #[serde(rename = "audio/ogg")]
    Ogg,
    #[serde(rename = "audio/wav")]
    Wav,
    #[serde(rename = "audio/flac")]
    Flac,
    #[serde(rename = "audio/aac")]
    Aac,
}

impl MediaType {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Other => "application/octet-stream",
            Self::Png => "image/png",
            Self::Jpeg => "image/jpeg",
            Self::Gif => "image/gif",
            Self::Webp => "image/webp",
            Self::Avif => "image/avif",
            Self::Mp4 => "video/mp4",
            Self::Quicktime => "video/quicktime",
            Self::Webm => "video/webm",
            Self::Mp3 => "audio/mpeg",
            Self::M4a => "audio/mp4",
            Self::Ogg => "audio/ogg",
            Self::Wav => "audio/wav",
            Self::Flac => "audio/flac",
            Self::Aac => "audio/aac",
        }
    }

    /// The feature level that a cell needs to store it.
    pub const fn level(self) -> Level {
        match self {
            Self::Other | Self::Png | Self::Jpeg | Self::Gif | Self::Webp => Level::ATTACHMENTS,
            _ => Level::MEDIA,
        }
    }

    /// How long a download URL of such a file is valid.
    pub const fn link_lifetime(self) -> Duration {
        match self {
            Self::Other | Self::Png | Self::Jpeg | Self::Gif | Self::Webp | Self::Avif => DOWNLOAD_WITHIN,
            _ => PLAY_WITHIN,
        }
    }
}

/// A finished upload. Part of the storage format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileContent {
    /// Random for each upload and part of its object's name, so that no upload overwrites the bytes of another.
    pub upload: u64,
    pub media_type: MediaType,
    pub sha256: [u8; 32],
}

/// A file that exists. Part of the storage format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileInfo {
    pub name: FileName,
    pub size: u64,
    pub reserved_at: Timestamp,
    /// `None` until it is uploaded.
    pub content: Option<FileContent>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_round_trips_and_other_text_names_another_file() {
        let id = FileId::from_bytes([0xab; 16]);
        assert_eq!(FileId::named(&id.to_string()), id);
        for text in ["", "x", &id.to_string().to_uppercase(), &format!("+{}", &id.to_string()[1..])] {
            assert!(text.parse::<FileId>().is_err(), "{text}");
            assert_ne!(FileId::named(text), id);
        }
        assert_ne!(FileId::named("a"), FileId::named("b"));
    }

    #[test]
    fn a_name_has_1_to_255_bytes_without_control_characters_or_slashes() {
        for name in ["a", "..", "<b>ü \"x\".png", &"x".repeat(255)] {
            assert!(name.parse::<FileName>().is_ok(), "{name}");
        }
        for name in ["", "a/b", "a\\b", "a\nb", "a\u{7f}", "a\u{85}", &"ü".repeat(128)] {
            assert!(name.parse::<FileName>().is_err(), "{name}");
        }
    }
}

//! Files that are attached to the messages of an export.

use cell_types::FileName;

use crate::report::Reason;

const NAME_LEN_MAX: usize = 255;

/// An extension up to this length survives when a name is shortened.
const EXTENSION_LEN_MAX: usize = 16;

/// Bytes of JSON that a file adds to its message besides its name: the ID twice, the size, the type and the field names.
const REFERENCE_LEN_MAX: usize = 256;

/// A file as a record refers to it.
pub(crate) struct FileRef {
    pub(crate) name: String,
    /// The file's location, or the reason why it cannot be imported.
    pub(crate) source: Result<Source, Reason>,
}

/// A file that is inside the export and is not empty.
#[derive(Debug)]
pub(crate) struct Source {
    pub(crate) path: String,
    pub(crate) size: u64,
}

#[derive(Debug)]
pub(crate) struct Attachment {
    pub(crate) name: FileName,
    pub(crate) source: Source,
}

impl Attachment {
    /// Sanitizes any name into a valid file name.
    pub(crate) fn new(name: &str, source: Source) -> Self {
        let mut name = name.replace(|character: char| character.is_control() || matches!(character, '/' | '\\'), "_");
        if name.len() > NAME_LEN_MAX {
            let extension = name.rfind('.').filter(|dot| name.len() - dot <= EXTENSION_LEN_MAX).unwrap_or(name.len());
            name.replace_range(name.floor_char_boundary(NAME_LEN_MAX - (name.len() - extension))..extension, "");
        }
        let name = if name.is_empty() { "file" } else { &name };
        Self { name: name.parse().expect("the name has a valid length and valid characters"), source }
    }

    /// The most that a file with this name adds to a request. An escape has at most six bytes.
    pub(crate) fn json_len_max(name: &str) -> usize {
        REFERENCE_LEN_MAX + 6 * name.len()
    }
}

/// Adds a line for each file that is not imported.
pub(crate) fn with_placeholders<'a>(text: String, names: impl IntoIterator<Item = &'a str>) -> String {
    let text = if text.trim().is_empty() { String::new() } else { text };
    names
        .into_iter()
        .fold(text, |text, name| format!("{text}{}[file: {name}]", if text.is_empty() { "" } else { "\n" }))
}

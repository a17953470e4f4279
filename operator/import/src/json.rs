//! Parses the JSON of exports, with errors that name the field.

use serde::de::{SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use serde_json::value::RawValue;

/// Parsed, a record can take a hundred times as much.
const RECORD_LEN_MAX: usize = 2 << 20;

/// Parses a whole file, which may start with a byte order mark.
pub(crate) fn file<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, String> {
    if bytes.starts_with(b"\xff\xfe") || bytes.starts_with(b"\xfe\xff") {
        return Err("the file is UTF-16; save it as UTF-8".to_owned());
    }
    let text = str::from_utf8(bytes).map_err(|error| format!("the file is not UTF-8: {error}"))?;
    serde_json::from_str(text.trim_start_matches('\u{feff}')).map_err(|error| error.to_string())
}

/// The first `len_max` elements of a list, unparsed.
pub(crate) fn elements(list: &RawValue, len_max: usize) -> Result<Vec<&RawValue>, String> {
    struct First(usize);
    impl<'a> Visitor<'a> for First {
        type Value = Vec<&'a RawValue>;

        fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            f.write_str("a list")
        }

        fn visit_seq<A: SeqAccess<'a>>(self, mut list: A) -> Result<Self::Value, A::Error> {
            let mut first = Vec::new();
            while let Some(element) = list.next_element::<&RawValue>()? {
                first.extend((first.len() < self.0).then_some(element));
            }
            Ok(first)
        }
    }
    serde_json::Deserializer::from_str(list.get()).deserialize_seq(First(len_max)).map_err(|error| error.to_string())
}

/// Parses one element of a list, so that a malformed one does not hide the others.
pub(crate) fn record<'a, T: Deserialize<'a>>(raw: &'a RawValue) -> Result<T, String> {
    if raw.get().len() > RECORD_LEN_MAX { Err("a record can have at most 2 MiB".to_owned()) } else { object(raw) }
}

/// Like [`record`], for an object of any size whose large fields stay unparsed.
pub(crate) fn object<'a, T: Deserialize<'a>>(raw: &'a RawValue) -> Result<T, String> {
    if !raw.get().starts_with('{') {
        return Err("expected a JSON object".to_owned());
    }
    serde_path_to_error::deserialize(&mut serde_json::Deserializer::from_str(raw.get())).map_err(|error| {
        // The position would be relative to the record, not to the file.
        let text = error.to_string();
        text.rsplit_once(" at line ").map_or(text.as_str(), |(why, _)| why).to_owned()
    })
}

/// A value that some exports write as a string and others as a number.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(untagged, expecting = "expected a string or a number")]
pub(crate) enum Scalar {
    Text(String),
    Number(serde_json::Number),
}

impl Scalar {
    pub(crate) fn text(&self) -> String {
        match self {
            Self::Text(text) => text.clone(),
            Self::Number(number) => number.to_string(),
        }
    }

    /// Reads Unix seconds with an optional fraction, and returns microseconds.
    pub(crate) fn micros(&self) -> Option<u64> {
        let text = self.text();
        let (seconds, fraction) = text.split_once('.').unwrap_or((&text, ""));
        let fraction: u64 = format!("{fraction:0<6}").get(..6)?.parse().ok()?;
        seconds.parse::<u64>().ok()?.checked_mul(1_000_000)?.checked_add(fraction)
    }
}

/// The strings of all `text` fields in a tree of rich-text blocks, one top-level block per line.
pub(crate) fn text_of_blocks(blocks: &Value) -> String {
    fn collect(value: &Value, out: &mut String) {
        match value {
            Value::Array(items) => items.iter().for_each(|item| collect(item, out)),
            Value::Object(fields) => match fields.get("text") {
                Some(Value::String(text)) => out.push_str(text),
                _ => fields.values().for_each(|field| collect(field, out)),
            },
            _ => {}
        }
    }
    let line = |block| {
        let mut line = String::new();
        collect(block, &mut line);
        Some(line).filter(|line| !line.is_empty())
    };
    let blocks = blocks.get("blocks").unwrap_or(blocks);
    let blocks = blocks.as_array().map_or(std::slice::from_ref(blocks), Vec::as_slice);
    blocks.iter().filter_map(line).collect::<Vec<_>>().join("\n")
}

/// The first of these that is present and not blank.
pub(crate) fn first<'a>(texts: impl IntoIterator<Item = &'a Option<String>>) -> Option<&'a str> {
    texts.into_iter().flatten().map(String::as_str).find(|text| !text.trim().is_empty())
}

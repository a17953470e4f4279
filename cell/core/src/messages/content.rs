//! The conventions for bodies, which are otherwise opaque: a body's text, its file names, and the users whom it mentions. Pure.
//!
//! No body is read into a tree, and none is refused for its shape. If a field appears twice, the last one counts, as in JavaScript.

use std::borrow::Cow;
use std::fmt;
use std::sync::LazyLock;

use memchr::memmem::Finder;
use serde::Deserialize;
use serde::de::{Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;

/// The number of strings in `mentions` that count.
pub const MENTIONS_MAX: usize = 64;

/// The body if that is a string, else its string field `text`.
pub fn text(body: &[u8]) -> Option<Cow<'_, str>> {
    let json = str::from_utf8(body).ok()?;
    string(json).or_else(|| string(field(json, "text")?))
}

/// The first [`MENTIONS_MAX`] strings of the body's array field `mentions`.
pub fn mentions(body: &[u8]) -> impl Iterator<Item = Cow<'_, str>> {
    let array = str::from_utf8(body).ok().and_then(|json| field(json, "mentions"));
    let items = array.and_then(|array| serde_json::from_str::<Vec<&RawValue>>(array).ok());
    items.into_iter().flatten().filter_map(|item| string(item.get())).take(MENTIONS_MAX)
}

/// The `name`s of the objects in the body's array field `files`.
pub(crate) fn file_names(body: &[u8]) -> impl Iterator<Item = Cow<'_, str>> {
    let array = str::from_utf8(body).ok().and_then(|json| field(json, "files"));
    let items = array.and_then(|array| serde_json::from_str::<Vec<&RawValue>>(array).ok());
    items.into_iter().flatten().filter_map(|item| string(field(item.get(), "name")?))
}

/// False if the body certainly has no mentions, which most bodies show without being parsed.
pub(crate) fn may_have_mentions(body: &[u8]) -> bool {
    static NAMES: LazyLock<[Finder<'static>; 2]> = LazyLock::new(|| [Finder::new("mentions\""), Finder::new("\\u00")]);
    body.starts_with(b"{") && NAMES.iter().any(|name| name.find(body).is_some())
}

/// A string that is borrowed unless it has escapes.
#[derive(Deserialize)]
struct Text<'a>(#[serde(borrow)] Cow<'a, str>);

fn string(json: &str) -> Option<Cow<'_, str>> {
    // Spares other values the cost of an error message.
    let json = Some(json.trim_ascii_start()).filter(|json| json.starts_with('"'))?;
    serde_json::from_str(json).ok().map(|Text(text)| text)
}

/// The JSON of a field, if `json` is an object that has it.
fn field<'a>(json: &'a str, name: &str) -> Option<&'a str> {
    let json = Some(json.trim_ascii_start()).filter(|json| json.starts_with('{'))?;
    serde_json::Deserializer::from_str(json).deserialize_map(Field(name)).ok()?
}

struct Field<'n>(&'n str);

impl<'de> Visitor<'de> for Field<'_> {
    type Value = Option<&'de str>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON object")
    }

    fn visit_map<M: MapAccess<'de>>(self, mut map: M) -> Result<Self::Value, M::Error> {
        let mut last = None;
        while let Some((Text(name), value)) = map.next_entry::<Text<'de>, &'de RawValue>()? {
            if name == self.0 {
                last = Some(value.get());
            }
        }
        Ok(last)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_text_is_the_body_or_its_string_field() {
        for (json, expected) in [
            (r#""a\u00e9\n""#, Some("aé\n")),
            (r#"{"x":{"text":"inner"},"n":1e999, "te\u0078t" : "outer"}"#, Some("outer")),
            (r#"{"text":"first","text":"last"}"#, Some("last")),
            (r#"{"text":{"text":"nested"}}"#, None),
            (r#"{"text":5}"#, None),
            (r#"{"$serde_json::private::RawValue":"\"inside\""}"#, None),
            (r#"["text"]"#, None),
            ("null", None),
        ] {
            assert_eq!(text(json.as_bytes()).as_deref(), expected, "{json}");
        }
    }

    #[test]
    fn the_mentions_are_the_first_64_strings_of_the_array() {
        let of = |json: &str| mentions(json.as_bytes()).map(Cow::into_owned).collect::<Vec<_>>();
        assert_eq!(of(r#"{"mentions":[1,"b\u006fb",["eve"],null,"carol"]}"#), ["bob", "carol"]);
        for json in [r#"{"mentions":"bob"}"#, r#"{"x":{"mentions":["bob"]}}"#, r#"["bob"]"#, r#""@bob""#] {
            assert_eq!(of(json), [""; 0], "{json}");
        }
        let many: Vec<_> = (1..=65).map(|number| format!(r#"0,"u{number}""#)).collect();
        let found = of(&format!(r#"{{"mentions":[{}]}}"#, many.join(",")));
        assert_eq!((found.len(), found[63].as_str()), (64, "u64"));
    }
}

//! Detects JSON that is unsafe to parse into a `serde_json::Value`.

/// With its feature `raw_value`, `serde_json` reads the text under this key as JSON again, and counts the depth from zero.
const KEY: &[u8] = b"$serde_json::private::";

/// Whether this JSON may embed more JSON in a string, which a `serde_json::Value` unpacks. A few kilobytes of that
/// overflow the stack and abort the process. Also true if a text merely mentions the key that triggers it.
pub fn smuggles_json(json: &[u8]) -> bool {
    let (mut plain, mut rest) = (Vec::with_capacity(json.len()), json);
    while let Some((&byte, after)) = rest.split_first() {
        let digits = rest.strip_prefix(b"\\u00").and_then(|digits| str::from_utf8(digits.get(..2)?).ok());
        let escaped = digits.and_then(|digits| u8::from_str_radix(digits, 16).ok());
        plain.push(escaped.unwrap_or(byte));
        rest = if escaped.is_some() { &rest[6..] } else { after };
    }
    plain.windows(KEY.len()).any(|part| part == KEY)
}

/// Deserializes a body. Returns `None` if it is not a `T`, or if it [`smuggles_json`].
pub fn parse_body<T: serde::de::DeserializeOwned>(body: &cell_types::Body) -> Option<T> {
    let json = body.as_bytes();
    let is_safe = json.starts_with(b"\"") || !smuggles_json(json);
    is_safe.then(|| serde_json::from_slice(json).ok())?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_key_is_found_however_it_is_spelt() {
        for key in ["$serde_json::private::RawValue", r"\u0024serde_json:\u003Aprivate::RawValue"] {
            let json = format!(r#"{{"{key}":"[1]"}}"#);
            assert!(serde_json::from_str::<serde_json::Value>(&json).unwrap().is_array(), "the library still does it");
            assert!(smuggles_json(json.as_bytes()));
        }
        assert!(!smuggles_json(br#"{"text":"$5 \u00e9 \u00"#));
    }
}

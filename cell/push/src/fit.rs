//! Fits a payload into a provider's size limit by truncating its text.

use crate::notification::Text;

/// Marks a truncated text.
const ELLIPSIS: char = '…';

/// Encodes `text` into at most `len_max` bytes, provided that the rest of the payload fits. The body is truncated
/// first, then the title, and finally both are dropped.
pub(crate) fn fit(text: Option<&Text>, len_max: usize, encode: impl Fn(Option<&Text>) -> Vec<u8>) -> Vec<u8> {
    let whole = encode(text);
    let Some(text) = text.filter(|_| whole.len() > len_max) else { return whole };
    let with = |title: &str, body: &str| encode(Some(&Text { title: title.to_owned(), body: body.to_owned() }));
    longest(&text.body, len_max, |body| with(&text.title, body))
        .or_else(|| longest(&text.title, len_max, |title| with(title, "")))
        .unwrap_or_else(|| encode(None))
}

/// The payload with the longest prefix of `text` that fits. It uses a binary search, because a character's size depends
/// on the encoding.
fn longest(text: &str, len_max: usize, encode: impl Fn(&str) -> Vec<u8>) -> Option<Vec<u8>> {
    let mut best = None;
    let (mut low, mut high) = (0, text.len().min(len_max) + 1);
    while low < high {
        let middle = usize::midpoint(low, high);
        let mut start = text[..text.floor_char_boundary(middle)].to_owned();
        start.push(ELLIPSIS);
        let payload = encode(&start);
        if payload.len() <= len_max {
            (best, low) = (Some(payload), middle + 1);
        } else {
            high = middle;
        }
    }
    best
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fitted(title: &str, body: &str, len_max: usize) -> String {
        let text = Text { title: title.into(), body: body.into() };
        let payload = fit(Some(&text), len_max, |text| serde_json::to_vec(&text).unwrap());
        String::from_utf8(payload).unwrap()
    }

    #[test]
    fn a_text_that_fits_is_unchanged() {
        assert_eq!(fitted("t", "body", 27), r#"{"title":"t","body":"body"}"#);
    }

    #[test]
    fn a_long_body_is_truncated_at_the_last_character_that_fits() {
        assert_eq!(fitted("t", "abcdefgh", 30), r#"{"title":"t","body":"abcd…"}"#);
        assert_eq!(fitted("t", "aéééé", 30), r#"{"title":"t","body":"aé…"}"#);
        // A quote takes two bytes in JSON.
        assert_eq!(fitted("t", &"\"".repeat(8), 30), r#"{"title":"t","body":"\"\"…"}"#);
        for len_max in 27..60 {
            let payload = fitted("t", &"🦀é\n".repeat(100), len_max);
            assert!((len_max - 3..=len_max).contains(&payload.len()), "{len_max}: {payload}");
        }
    }

    #[test]
    fn the_title_is_truncated_after_the_body_and_finally_both_are_dropped() {
        assert_eq!(fitted(&"t".repeat(50), "body", 30), r#"{"title":"ttttt…","body":""}"#);
        assert_eq!(fitted("title", "body", 10), "null");
    }
}

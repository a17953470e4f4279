//! Whether a message matches the filters of a search. Pure.

use cell_types::{Cseq, UserId};
use memchr::memchr;
use memchr::memmem::Finder;

use super::fold::{fold, searchable};
use crate::messages::content;
use crate::messages::row::message_ref::MessageRef;

/// A message matches if it has a body and meets every filter that is set.
#[derive(Debug, Clone, Default)]
pub struct Matcher {
    /// Folded.
    terms: Vec<String>,
    /// The words of the terms.
    words: Vec<Finder<'static>>,
    from: Option<UserId>,
    mentions: Option<UserId>,
    re: Option<Cseq>,
}

impl Matcher {
    /// Each term must be a substring of the text or of a file name, after both are folded.
    pub fn of_terms<'a>(terms: impl IntoIterator<Item = &'a str>) -> Self {
        let terms: Vec<_> = terms.into_iter().map(fold).collect();
        let words = terms.iter().flat_map(|term| term.split(' ')).map(|word| Finder::new(word).into_owned()).collect();
        Self { terms, words, ..Self::default() }
    }

    #[must_use]
    pub fn sent_by(self, from: Option<UserId>) -> Self {
        Self { from, ..self }
    }

    #[must_use]
    pub fn mentioning(self, mentions: Option<UserId>) -> Self {
        Self { mentions, ..self }
    }

    #[must_use]
    pub fn replying_to(self, re: Option<Cseq>) -> Self {
        Self { re, ..self }
    }

    /// `scratch` saves an allocation for each message.
    pub(super) fn matches(&self, message: MessageRef<'_>, scratch: &mut Vec<u8>) -> bool {
        let Some(body) = message.body else { return false };
        self.re.is_none_or(|re| message.re == Some(re))
            && self.from.as_ref().is_none_or(|from| message.sender == from.as_str())
            && self.has_terms(body, scratch)
            && self.mentions.as_ref().is_none_or(|user| content::mentions(body).any(|id| id == user.as_str()))
    }

    pub(super) fn terms(&self) -> impl Iterator<Item = &str> {
        self.terms.iter().map(String::as_str)
    }

    fn has_terms(&self, json: &[u8], scratch: &mut Vec<u8>) -> bool {
        if self.terms.is_empty() {
            return true;
        }
        // Without escapes, the text is a part of the JSON. So most messages are ruled out without being parsed.
        if json.is_ascii() && memchr(b'\\', json).is_none() {
            scratch.clear();
            scratch.extend(json.iter().map(u8::to_ascii_lowercase));
            if !self.words.iter().all(|word| word.find(scratch).is_some()) {
                return false;
            }
        }
        let text = searchable(json);
        !text.is_empty() && self.terms().all(|term| text.contains(term))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn has(json: &str, q: &str) -> bool {
        Matcher::of_terms(q.split_whitespace()).has_terms(json.as_bytes(), &mut Vec::new())
    }

    #[test]
    fn every_term_is_a_substring_after_folding() {
        for (json, q) in [
            (r#""Hello World""#, "WOR ell"),
            (r#"{"text":"\u0048ello"}"#, "hello"),
            (r#""ＦＵＬＬ ﬁle ①""#, "full file 1"),
            (r#""full file""#, "ＦＵＬＬ ﬁ"),
            (r#""Cafe\u0301""#, "CAFÉ"),
            (r#""café""#, "cafe"),
            (r#""Straße""#, "strasse"),
            (r#""ПРИВЕТ 東京都 \ud83d\ude00""#, "привет 京 😀"),
            (r#""a \"quoted\" .*""#, r#""quoted" .*"#),
        ] {
            assert!(has(json, q), "{json} has {q}");
        }
        for (json, q) in [
            (r#""Hello World""#, "hello moon"),
            (r#"{"text":"hi","note":"hello"}"#, "hello"),
            (r#"{"text":"hi"}"#, "text"),
            (r#""a\nb""#, "nb"),
            (r#""hi""#, "\""),
            ("12345", "234"),
        ] {
            assert!(!has(json, q), "{json} lacks {q}");
        }
    }

    proptest! {
        #[test]
        fn the_fast_paths_agree_with_the_definition(
            text in "[abAB \"\\\\\n]{0,8}[aKK\u{301}Ａß]{0,2}",
            term in "[abAktx\"\\\\nＡ]{1,2}",
            is_object: bool,
        ) {
            let string = serde_json::to_string(&text).unwrap();
            let json = if is_object { format!(r#"{{"text":{string},"ab":"BA"}}"#) } else { string };
            prop_assert_eq!(has(&json, &term), fold(&text).contains(&fold(&term)));
        }
    }
}

//! The filters of a search, which the `search` frame and the server API share.

use cell_types::{Cseq, UserId};
use serde::{Deserialize, Serialize};

use crate::error::ErrorCode;
use crate::limits::{SEARCH_TERMS_MAX, SEARCH_TEXT_LEN_MAX};

/// A message must match every filter that is set. It travels between replicas, so it gains no fields.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SearchFilter {
    /// Words, and phrases in quotation marks. Each must occur in the message's text or file names.
    pub q: Option<String>,
    pub from: Option<UserId>,
    pub mentions: Option<UserId>,
    /// The message that starts a thread. It needs a conversation.
    pub re: Option<Cseq>,
}

/// What a search covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SearchScope {
    Conversation,
    /// All conversations of a user.
    User,
}

/// Why [`SearchFilter::check`] refused a filter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InvalidFilter {
    #[error("at least one of `q`, `from`, `mentions` and `re` is required")]
    Empty,
    #[error("`q` must be at most {SEARCH_TEXT_LEN_MAX} bytes long")]
    TooLong,
    #[error("`q` must contain at most {SEARCH_TERMS_MAX} terms")]
    TooManyTerms,
    #[error("`re` can be used only within one conversation")]
    ThreadWithoutConversation,
}

impl InvalidFilter {
    pub const fn code(self) -> ErrorCode {
        match self {
            Self::TooManyTerms => ErrorCode::TooLarge,
            Self::Empty | Self::TooLong | Self::ThreadWithoutConversation => ErrorCode::BadRequest,
        }
    }
}

impl SearchFilter {
    /// The terms of `q`, not normalized. A phrase in quotation marks is one term.
    pub fn terms(&self) -> impl Iterator<Item = &str> {
        const QUOTES: [char; 6] = ['"', '“', '”', '„', '«', '»'];
        let mut rest = self.q.as_deref().unwrap_or_default();
        std::iter::from_fn(move || {
            rest = rest.trim_start();
            let phrase = rest.strip_prefix(QUOTES).and_then(|rest| rest.split_once(QUOTES));
            let word = || rest.split_once(char::is_whitespace).unwrap_or((rest, ""));
            let term;
            (term, rest) = phrase.filter(|(phrase, _)| !phrase.trim().is_empty()).unwrap_or_else(word);
            (!term.is_empty()).then_some(term)
        })
    }

    /// A `q` without a term counts as absent.
    pub fn check(&self, scope: SearchScope) -> Result<(), InvalidFilter> {
        let terms = self.terms().count();
        if self.q.as_ref().is_some_and(|q| q.len() > SEARCH_TEXT_LEN_MAX) {
            Err(InvalidFilter::TooLong)
        } else if terms > SEARCH_TERMS_MAX {
            Err(InvalidFilter::TooManyTerms)
        } else if self.re.is_some() && scope == SearchScope::User {
            Err(InvalidFilter::ThreadWithoutConversation)
        } else if terms == 0 && self.from.is_none() && self.mentions.is_none() && self.re.is_none() {
            Err(InvalidFilter::Empty)
        } else {
            Ok(())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_phrase_needs_both_quotation_marks() {
        for (q, terms) in [
            (r#"at "the café" now"#, &["at", "the café", "now"][..]),
            ("“a b” „c d“", &["a b", "c d"]),
            (r#""a b"#, &[r#""a"#, "b"]),
            (r#"5" disk"#, &[r#"5""#, "disk"]),
        ] {
            let filter = SearchFilter { q: Some(q.into()), ..SearchFilter::default() };
            assert_eq!(filter.terms().collect::<Vec<_>>(), terms);
        }
    }
}

//! The cluster token, which authenticates every call between a cluster's processes.

use std::fmt;
use std::str::FromStr;
use std::sync::{Arc, PoisonError, RwLock};

use subtle::ConstantTimeEq;
use tonic::metadata::{Ascii, MetadataValue};

use crate::rotation::Rotation;

/// Below this a token could be guessed: 32 hexadecimal digits hold 128 bits.
const TOKEN_LEN_MIN: usize = 32;

/// HTTP/2 peers limit the size of headers by default.
const TOKEN_LEN_MAX: usize = 1024;

/// A shared secret of visible ASCII characters. Its debug form does not show it.
///
/// During a [`Rotation`] it has several values: a server accepts each, and a client tries them in turn.
#[derive(Clone)]
pub struct Token(Vec<String>);

/// Why a text cannot be a token. The text itself is not repeated, because it may be most of a secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("a token must be {TOKEN_LEN_MIN} to {TOKEN_LEN_MAX} bytes long, got {got}")]
    Length { got: usize },
    #[error("a token may contain only visible ASCII characters")]
    Character,
}

impl Token {
    /// The values for the metadata key `authorization`, in the order in which a caller tries them.
    pub(crate) fn bearers(&self) -> impl Iterator<Item = MetadataValue<Ascii>> {
        self.0.iter().map(|value| {
            let mut bearer: MetadataValue<Ascii> =
                format!("Bearer {value}").parse().expect("visible ASCII characters are a valid header value");
            bearer.set_sensitive(true);
            bearer
        })
    }

    /// Compares in constant time, so that the duration of a refusal reveals nothing about the token.
    pub fn matches(&self, header: &[u8]) -> bool {
        let Some(presented) = header.strip_prefix(b"Bearer ") else { return false };
        self.0.iter().any(|value| presented.ct_eq(value.as_bytes()).into())
    }
}

impl FromStr for Token {
    type Err = Error;

    /// Parses the content of a token file. A trailing newline is ignored.
    fn from_str(text: &str) -> Result<Self, Error> {
        Ok(Self(vec![checked(text.trim_end_matches(['\r', '\n']))?]))
    }
}

impl TryFrom<&Rotation> for Token {
    type Error = Error;

    fn try_from(rotation: &Rotation) -> Result<Self, Error> {
        rotation.accepted().map(checked).collect::<Result<_, _>>().map(Self)
    }
}

fn checked(text: &str) -> Result<String, Error> {
    if !(TOKEN_LEN_MIN..=TOKEN_LEN_MAX).contains(&text.len()) {
        return Err(Error::Length { got: text.len() });
    }
    if !text.bytes().all(|b| b.is_ascii_graphic()) {
        return Err(Error::Character);
    }
    Ok(text.to_owned())
}

/// The token that a server accepts, which can be replaced while it runs. Clones share it. The default accepts nothing.
#[derive(Debug, Clone, Default)]
pub struct SharedToken(Arc<RwLock<Option<Token>>>);

impl SharedToken {
    pub fn set(&self, token: Token) {
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = Some(token);
    }

    /// See [`Token::matches`].
    pub fn matches(&self, header: &[u8]) -> bool {
        self.0.read().unwrap_or_else(PoisonError::into_inner).as_ref().is_some_and(|token| token.matches(header))
    }
}

impl From<Token> for SharedToken {
    fn from(token: Token) -> Self {
        Self(Arc::new(RwLock::new(Some(token))))
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Token(…)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECRET: &str = "0123456789abcdef0123456789abcdef";

    #[test]
    fn only_the_same_token_matches() {
        let token: Token = SECRET.parse().unwrap();
        assert!(token.matches(format!("Bearer {SECRET}").as_bytes()));
        for other in [SECRET.to_owned(), format!("Bearer {SECRET}0"), format!("Bearer {}", &SECRET[1..]), String::new()]
        {
            assert!(!token.matches(other.as_bytes()), "{other}");
        }
    }

    #[test]
    fn the_line_end_of_a_token_file_does_not_count() {
        assert!(format!("{SECRET}\n").parse::<Token>().unwrap().matches(format!("Bearer {SECRET}").as_bytes()));
    }

    #[test]
    fn a_text_that_is_short_or_has_spaces_is_refused_and_not_repeated() {
        assert_eq!("short".parse::<Token>().unwrap_err(), Error::Length { got: 5 });
        assert_eq!(format!("{SECRET} x").parse::<Token>().unwrap_err(), Error::Character);
        assert_eq!(format!("{:?}", SECRET.parse::<Token>().unwrap()), "Token(…)");
    }
}

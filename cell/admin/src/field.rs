//! Parsing of a single wire field, and its errors.

use std::str::FromStr;

/// A wire field is missing or invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("field {0} is missing")]
    Missing(&'static str),
    #[error("field {field} is invalid: {why}")]
    Invalid { field: &'static str, why: String },
}

pub(crate) fn parse<T: FromStr<Err: ToString>>(field: &'static str, text: &str) -> Result<T, Error> {
    text.parse().map_err(|error: T::Err| Error::Invalid { field, why: error.to_string() })
}

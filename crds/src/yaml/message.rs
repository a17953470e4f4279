//! Rephrases the parser's errors in terms of YAML, where its own messages name Rust types or parser events.

use serde_saphyr::{Error, MessageFormatter, UserMessageFormatter};

/// The message, with the line and column in the file.
pub(super) fn describe(error: &Error, lines_before: u64) -> String {
    let message = printable(&message(error));
    match error.location() {
        Some(at) => format!("{message} at line {}, column {}", lines_before + at.line(), at.column()),
        None => message,
    }
}

/// Escapes control characters, because a message quotes the file.
pub(super) fn printable(text: &str) -> String {
    text.chars().map(|c| if c.is_control() { c.escape_default().to_string() } else { c.to_string() }).collect()
}

fn message(error: &Error) -> String {
    match error {
        Error::DuplicateMappingKey { key: Some(key), .. } => format!("`{key}` is given twice"),
        Error::SerdeUnknownVariant { variant, expected, .. } => {
            format!("unknown value `{variant}`, expected one of {}", expected.join(", "))
        }
        Error::InvalidScalar { ty: expected, .. } | Error::Unexpected { expected, .. } => expectation(expected),
        Error::SerdeInvalidType { expected, .. } | Error::SerdeInvalidValue { expected, .. } => expectation(expected),
        Error::NullIntoString { .. }
        | Error::BinaryNotUtf8 { .. }
        | Error::TaggedScalarCannotDeserializeIntoString { .. }
        | Error::ExpectedStringKeyForExternallyTaggedEnum { .. }
        | Error::ExternallyTaggedEnumExpectedScalarOrMapping { .. } => expectation("string scalar"),
        Error::Budget { .. } => "the document is nested too deeply, or has too many values or aliases".to_owned(),
        _ => UserMessageFormatter.format_message(error).into_owned(),
    }
}

fn expectation(expected: &str) -> String {
    let (least, kind) = expected.strip_prefix("a nonzero ").map_or((0, expected), |kind| (1, kind));
    let number = |most: u64| format!("expected a whole number from {least} to {most}");
    match kind {
        "u8" => number(u8::MAX.into()),
        "u16" => number(u16::MAX.into()),
        "u32" => number(u32::MAX.into()),
        "u64" | "usize" => number(u64::MAX),
        "i8" | "i16" | "i32" | "i64" => "expected a whole number".to_owned(),
        "boolean" | "a boolean" => "expected true or false".to_owned(),
        "string scalar" | "scalar" => "expected a single value, such as a word or a number".to_owned(),
        "sequence start" | "a sequence" => "expected a list".to_owned(),
        _ if kind == "mapping start" || kind.starts_with("struct ") => {
            "expected fields, as in `name: value`".to_owned()
        }
        _ => format!("expected {expected}"),
    }
}

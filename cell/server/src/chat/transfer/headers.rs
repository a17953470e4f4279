//! The headers that keep an uploaded file inert in a browser, and the `Range` header.

use std::ops::Range;

use axum::response::{IntoResponse, Response};
use cell_types::{FileName, MediaType};
use http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, X_CONTENT_TYPE_OPTIONS};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// A cached copy would outlive the file's deletion.
pub(super) const CACHING: &str = "private, no-store";

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'.').remove(b'-').remove(b'_');

/// The part of a file that a request's `Range` header selects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum RequestedRange {
    Whole,
    Part(Range<u64>),
    Unsatisfiable,
}

pub(super) fn protect(response: Response) -> Response {
    let headers = [(X_CONTENT_TYPE_OPTIONS, "nosniff"), (CONTENT_SECURITY_POLICY, "sandbox"), (CACHE_CONTROL, CACHING)];
    (headers, response).into_response()
}

/// The exact name is percent-encoded (RFC 8187). The name for old clients keeps only characters that no parser interprets.
pub(super) fn disposition(media_type: MediaType, name: &FileName) -> String {
    let kind = if media_type == MediaType::Other { "attachment" } else { "inline" };
    let plain = name
        .as_str()
        .replace(|character: char| !character.is_ascii_alphanumeric() && !" .-()".contains(character), "_");
    format!("{kind}; filename=\"{plain}\"; filename*=UTF-8''{}", utf8_percent_encode(name.as_str(), ESCAPED))
}

/// As RFC 9110 allows, a malformed header and one with several ranges are ignored.
pub(super) fn requested_range(header: Option<&str>, size: u64) -> RequestedRange {
    match header.and_then(|header| single_range(header, size)) {
        None => RequestedRange::Whole,
        Some(range) if range.is_empty() => RequestedRange::Unsatisfiable,
        Some(range) => RequestedRange::Part(range),
    }
}

fn single_range(header: &str, size: u64) -> Option<Range<u64>> {
    let (_, range) = header.split_once('=').filter(|(unit, _)| unit.eq_ignore_ascii_case("bytes"))?;
    match range.trim().split_once('-')? {
        ("", suffix) => Some(size.saturating_sub(number(suffix)?)..size),
        (first, "") => Some(number(first)?..size),
        (first, last) => {
            let (first, last) = (number(first)?, number(last)?);
            (first <= last).then(|| first..size.min(last.saturating_add(1)))
        }
    }
}

/// Accepts digits only, and saturates.
fn number(digits: &str) -> Option<u64> {
    let is_number = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
    is_number.then(|| digits.parse().unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_cannot_add_a_parameter_or_change_the_disposition() {
        let name = "a\"; filename*=x%0d<ü>.html".parse().unwrap();
        assert_eq!(
            disposition(MediaType::Other, &name),
            "attachment; filename=\"a__ filename__x_0d___.html\"; \
             filename*=UTF-8''a%22%3B%20filename%2A%3Dx%250d%3C%C3%BC%3E.html"
        );
        assert!(disposition(MediaType::Png, &name).starts_with("inline; "));
    }

    #[test]
    fn one_range_is_served_and_anything_else_is_ignored() {
        for (header, expected) in [
            ("bytes=0-0", RequestedRange::Part(0..1)),
            ("bytes=2-4", RequestedRange::Part(2..5)),
            ("bytes=2-99999999999999999999999", RequestedRange::Part(2..10)),
            ("bytes=9-", RequestedRange::Part(9..10)),
            ("bytes=-3", RequestedRange::Part(7..10)),
            ("bytes=-30", RequestedRange::Part(0..10)),
            ("bytes=10-", RequestedRange::Unsatisfiable),
            ("bytes=11-12", RequestedRange::Unsatisfiable),
            ("bytes=-0", RequestedRange::Unsatisfiable),
            ("bytes=4-2", RequestedRange::Whole),
            ("bytes=0-1,3-4", RequestedRange::Whole),
            ("bytes=+1-2", RequestedRange::Whole),
            ("bytes=-", RequestedRange::Whole),
            ("lines=1-2", RequestedRange::Whole),
        ] {
            assert_eq!(requested_range(Some(header), 10), expected, "{header}");
        }
    }
}

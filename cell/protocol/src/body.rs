//! Validates a message's body, which is otherwise opaque and kept byte for byte.

use cell_types::Body;
use serde_json::value::RawValue;

use crate::error::ErrorCode;
use crate::limits::{BODY_DEPTH_MAX, BODY_LEN_MAX};
use crate::parse_error::Fault;
use crate::value::Value;

/// Why [`check_json`] refused a value.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{why}")]
pub struct InvalidJson {
    /// [`ErrorCode::TooLarge`] or [`ErrorCode::BadRequest`].
    pub code: ErrorCode,
    /// Continues a sentence that begins with the field's name.
    pub why: String,
}

/// Checks a body or other opaque JSON that came over HTTP. Line breaks between its tokens are dropped, and the rest is kept.
pub fn check_json(json: &RawValue, len_max: usize) -> Result<Body, InvalidJson> {
    // Valid JSON has no raw line break inside a string.
    let kept: Vec<u8> = json.get().bytes().filter(|byte| !matches!(byte, b'\r' | b'\n')).collect();
    if kept.len() > len_max {
        return Err(InvalidJson { code: ErrorCode::TooLarge, why: format!("must be at most {len_max} bytes long") });
    }
    check_content(&kept).map_err(|why| InvalidJson { code: ErrorCode::BadRequest, why: why.to_owned() })?;
    Ok(Body::copy_checked(&kept))
}

/// Checks a body against its limits, and copies it unchanged.
pub(crate) fn check_body(value: Value<'_>) -> Result<Body, Fault> {
    let raw = value.raw().as_bytes();
    if raw.len() > BODY_LEN_MAX {
        return Err(Fault::too_large(format!("`body` must be at most {BODY_LEN_MAX} bytes long")));
    }
    check_content(raw).map_err(|why| value.bad(why))?;
    Ok(Body::copy_checked(raw))
}

/// Walks over JSON that is known to be valid.
fn check_content(json: &[u8]) -> Result<(), &'static str> {
    let (mut depth, mut at) = (0_usize, 0);
    while let Some(&byte) = json.get(at) {
        at += 1;
        match byte {
            b'"' => at = check_string(json, at)?,
            b'[' | b'{' => {
                depth += 1;
                if depth > BODY_DEPTH_MAX {
                    return Err("is nested too deeply: the limit is 32 levels");
                }
            }
            b']' | b'}' => depth -= 1,
            // Line breaks delimit frames, so they are refused between tokens. JSON itself forbids them inside strings.
            b'\r' | b'\n' => return Err("must not contain a raw line break"),
            _ => {}
        }
    }
    Ok(())
}

/// Scans a string from after its opening quote, and returns the position after its closing one.
fn check_string(json: &[u8], mut at: usize) -> Result<usize, &'static str> {
    const LONE: &str = "contains a lone surrogate";
    loop {
        match json[at] {
            b'"' => return Ok(at + 1),
            b'\\' if json[at + 1] == b'u' => match code_unit(&json[at + 2..]) {
                0xd800..=0xdbff => {
                    let low = json[at + 6..].strip_prefix(b"\\u").map(code_unit);
                    if !low.is_some_and(|unit| (0xdc00..=0xdfff).contains(&unit)) {
                        return Err(LONE);
                    }
                    at += 12;
                }
                0xdc00..=0xdfff => return Err(LONE),
                _ => at += 6,
            },
            b'\\' => at += 2,
            _ => at += 1,
        }
    }
}

/// Parses the four hexadecimal digits of an escape.
fn code_unit(digits: &[u8]) -> u32 {
    digits[..4].iter().fold(0, |unit, digit| {
        unit * 16 + char::from(*digit).to_digit(16).expect("valid JSON has four hexadecimal digits after \\u")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scalars_have_no_depth_and_32_levels_are_the_most() {
        assert_eq!(check_content(b"null"), Ok(()));
        let nested = |levels: usize| format!("{}{}", "[".repeat(levels), "]".repeat(levels));
        assert_eq!(check_content(nested(32).as_bytes()), Ok(()));
        assert!(check_content(nested(33).as_bytes()).is_err());
    }

    #[test]
    fn depth_ignores_closed_brackets_and_those_in_strings() {
        assert_eq!(check_content(format!("[{}[]]", "[],".repeat(100)).as_bytes()), Ok(()));
        assert_eq!(check_content(format!("\"{}\\\"[\"", "[".repeat(100)).as_bytes()), Ok(()));
    }

    #[test]
    fn a_surrogate_needs_its_other_half_right_behind_it() {
        for paired in [r#""\ud83d\ude00""#, r#""\\ud83d""#, r#"{"\uD83D\uDE00":"\u0041"}"#] {
            assert_eq!(check_content(paired.as_bytes()), Ok(()), "{paired}");
        }
        for lone in [
            r#""\ud83d""#,
            r#""\ude00""#,
            r#""\ud83d\u0041""#,
            r#""\ud83d \ude00""#,
            r#"{"\ud83d":1}"#,
            r#""\ud83d\n""#,
        ] {
            assert!(check_content(lone.as_bytes()).is_err(), "{lone}");
        }
    }

    #[test]
    fn json_from_http_loses_its_line_breaks_before_it_is_measured() {
        let check = |json: &str, len_max| check_json(serde_json::from_str(json).unwrap(), len_max);
        assert_eq!(check("[\r\n 1,\"\\n\"\n]", 9).unwrap().as_bytes(), br#"[ 1,"\n"]"#);
        assert_eq!(check("[1, 2]", 5).unwrap_err().code, ErrorCode::TooLarge);
        assert_eq!(check(r#""\ud83d""#, 9).unwrap_err().code, ErrorCode::BadRequest);
    }

    #[test]
    fn line_breaks_between_tokens_are_refused_and_escaped_ones_are_not() {
        assert!(check_content(b"[1,\n2]").is_err());
        assert!(check_content(b"[1,\r2]").is_err());
        assert_eq!(check_content(br#""a\r\nb""#), Ok(()));
    }
}

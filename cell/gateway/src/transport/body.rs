//! The body of an HTTP request: a given length, or chunks (RFC 9112, 7.1). Pure.
//!
//! The syntax is strict. If a proxy could find the end of a body elsewhere, the rest would pass as the next request on
//! a connection that other users share.

use std::borrow::Cow;

/// The most bytes of chunk sizes, extensions and trailers in one body, which is enough for 26,000 small chunks.
pub(super) const FRAMING_LEN_MAX: usize = 128 << 10;

/// A complete body.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Body<'a> {
    pub(super) bytes: Cow<'a, [u8]>,
    /// The bytes that it occupied on the connection.
    pub(super) wire_len: usize,
}

/// Why a body is not read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum Error {
    #[error("the request body exceeds {0} bytes")]
    TooLong(usize),
    #[error("the request body has more than {FRAMING_LEN_MAX} bytes of chunk framing; send larger chunks")]
    TooMuchFraming,
    #[error("a request body requires either one Content-Length or, in HTTP/1.1, `Transfer-Encoding: chunked`")]
    AmbiguousLength,
    #[error("the request body has a malformed chunk")]
    MalformedChunk,
}

impl Error {
    pub(super) fn is_about_size(self) -> bool {
        matches!(self, Self::TooLong(_) | Self::TooMuchFraming)
    }
}

/// Reads as many bytes as a `Content-Length` header states. `None` while they have not all arrived.
pub(super) fn read_sized<'a>(header: &[u8], input: &'a [u8], len_max: usize) -> Result<Option<Body<'a>>, Error> {
    let len = number(header, 10).ok_or(Error::AmbiguousLength)?;
    if len > len_max {
        return Err(Error::TooLong(len_max));
    }
    Ok(input.get(..len).map(|bytes| Body { bytes: bytes.into(), wire_len: len }))
}

/// Joins the chunks, and skips their extensions and the trailers. `None` while the body is incomplete.
pub(super) fn read_chunked(input: &[u8], len_max: usize) -> Result<Option<Body<'static>>, Error> {
    let mut reader = Reader { rest: input, framing_left: FRAMING_LEN_MAX };
    let mut bytes = Vec::new();
    loop {
        let Some(line) = reader.line()? else { return Ok(None) };
        let digits = line.split(|byte| *byte == b';').next().unwrap_or_default();
        let len = number(digits.trim_ascii_end(), 16).ok_or(Error::MalformedChunk)?;
        if len == 0 {
            break;
        }
        if len > len_max - bytes.len() {
            return Err(Error::TooLong(len_max));
        }
        let Some(chunk) = reader.rest.split_off(..len) else { return Ok(None) };
        bytes.extend_from_slice(chunk);
        match reader.line()? {
            None => return Ok(None),
            Some([]) => {}
            Some(_) => return Err(Error::MalformedChunk),
        }
    }
    loop {
        match reader.line()? {
            None => return Ok(None),
            Some([]) => return Ok(Some(Body { bytes: bytes.into(), wire_len: input.len() - reader.rest.len() })),
            Some(trailer) if trailer.contains(&b':') => {}
            Some(_) => return Err(Error::MalformedChunk),
        }
    }
}

struct Reader<'a> {
    rest: &'a [u8],
    framing_left: usize,
}

impl<'a> Reader<'a> {
    /// The next line without its CRLF. It contains no control character but tabs.
    fn line(&mut self) -> Result<Option<&'a [u8]>, Error> {
        let allowed = &self.rest[..self.rest.len().min(self.framing_left)];
        let len = allowed.iter().take_while(|byte| !byte.is_ascii_control() || **byte == b'\t').count();
        match &allowed[len..] {
            [b'\r', b'\n', ..] => {
                self.rest = &self.rest[len + 2..];
                self.framing_left -= len + 2;
                Ok(Some(&allowed[..len]))
            }
            [] | [b'\r'] if allowed.len() == self.framing_left => Err(Error::TooMuchFraming),
            [] | [b'\r'] => Ok(None),
            _ => Err(Error::MalformedChunk),
        }
    }
}

/// Accepts digits only, and saturates.
fn number(digits: &[u8], radix: u32) -> Option<usize> {
    let append = |number: usize, digit: &u8| {
        Some(number.saturating_mul(radix as usize).saturating_add(char::from(*digit).to_digit(radix)? as usize))
    };
    digits.iter().try_fold(0, append).filter(|_| !digits.is_empty())
}

/// Replaces each line break between JSON tokens, with its indentation, by one space.
///
/// A message body is stored as it is, and WebSocket messages and server-sent events separate frames by line breaks. Text
/// on one line is returned unchanged, and invalid JSON stays invalid.
pub(super) fn on_one_line(json: &str) -> Cow<'_, str> {
    if !json.contains('\n') && !json.contains('\r') {
        return json.into();
    }
    let mut line = String::with_capacity(json.len());
    let (mut characters, mut is_in_string) = (json.chars().peekable(), false);
    while let Some(character) = characters.next() {
        if !is_in_string && matches!(character, '\r' | '\n') {
            while characters.next_if(|next| matches!(next, ' ' | '\t' | '\r' | '\n')).is_some() {}
            line.push(' ');
            continue;
        }
        line.push(character);
        match character {
            '"' => is_in_string = !is_in_string,
            '\\' => line.extend(characters.next()),
            _ => {}
        }
    }
    line.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chunks_are_joined_once_the_last_line_has_arrived() {
        let wire = b"3;name=\"value\"\r\nab\n\r\n00A \r\n0123456789\r\n0\r\nDigest: x\r\n\r\n";
        for cut in 0..wire.len() {
            assert_eq!(read_chunked(&wire[..cut], 13), Ok(None), "{cut}");
        }
        let body = read_chunked(&[wire, &b"GET"[..]].concat(), 13).unwrap().unwrap();
        assert_eq!((&*body.bytes, body.wire_len), (&b"ab\n0123456789"[..], wire.len()));
    }

    #[test]
    fn framing_that_a_proxy_could_read_differently_is_refused() {
        for wire in [
            "1\na\r\n0\r\n\r\n",
            "1;x\nb\r\na\r\n0\r\n\r\n",
            "1\r\nab\r\n0\r\n\r\n",
            "1\r\na\n0\r\n\r\n",
            "\r\n\r\n",
            "+1\r\na\r\n",
            " 1\r\na\r\n",
            "0x1\r\na\r\n",
            "0\r\n\n",
            "0\r\nGET / HTTP/1.1\r\n\r\n",
        ] {
            assert_eq!(read_chunked(wire.as_bytes(), 10), Err(Error::MalformedChunk), "{wire:?}");
        }
    }

    #[test]
    fn data_and_framing_are_bounded() {
        assert_eq!(read_chunked(b"2\r\nab\r\n2\r\n", 3), Err(Error::TooLong(3)));
        assert_eq!(read_chunked(b"10000000000000001\r\na\r\n", 3), Err(Error::TooLong(3)));
        for endless in [format!("1;{}", "x".repeat(FRAMING_LEN_MAX)), format!("0\r\n{}", "a:b\r\n".repeat(30_000))] {
            assert_eq!(read_chunked(endless.as_bytes(), 3), Err(Error::TooMuchFraming));
        }
    }

    #[test]
    fn only_line_breaks_between_tokens_are_replaced() {
        assert_eq!(on_one_line("{\r\n\t\"a\\\"\":  [1.0,\n  \"é\\n  \\\\\"\n]}"), r#"{ "a\"":  [1.0, "é\n  \\" ]}"#);
        assert_eq!(on_one_line("[1\n2]"), "[1 2]");
        assert_eq!(on_one_line("\"a\nb\""), "\"a\nb\"");
    }
}

//! Entry points for fuzz targets. Each panics if a parser breaks one of its properties.

use cell_protocol::limits::FRAME_LEN_MAX;

use super::frame::{Decoder, Incoming, Violation};
use super::http::{self, HttpContext, Next, REQUEST_LEN_MAX};
use super::peer::Peer;
use super::proxy_protocol::{self, HEADER_LEN_MAX, Parsed};
use crate::Options;
use crate::site::{Request, Response, Site};

/// The most points at which an input is cut, so that the time for one input stays linear in its length.
const CUTS_MAX: usize = 32;

/// Reads the input as a trusted proxy's connection: an optional PROXY protocol header, then an HTTP request with its body.
/// The result must not depend on how much of the input has arrived, and the bytes that wait for one are bounded.
pub fn http_request(input: &[u8]) {
    let header = proxy_protocol::parse(input);
    for prefix in prefixes(input) {
        let early = proxy_protocol::parse(prefix);
        assert!(if early == Parsed::Incomplete { prefix.len() < HEADER_LEN_MAX } else { early == header });
    }
    if let Parsed::Complete { len, .. } = header {
        check_request(&input[len..]);
    }
}

fn check_request(input: &[u8]) {
    let options = Options {
        site: Some(std::sync::Arc::new(Echo)),
        trusted_proxies: "10.0.0.0/8".parse().expect("it is a CIDR range"),
        path_prefix: "/chat".parse().expect("it is a path"),
        ..Options::default()
    };
    let peer = Peer::Proxy(([10, 0, 0, 1], 1).into());
    let context = HttpContext { options: &options, peer, readiness: &|| Ok(()), charge: &|_| Ok(()) };
    let answer = |received: &[u8]| http::answer(received, context, || Ok(()));
    let whole = answer(input);
    for prefix in prefixes(input) {
        match answer(prefix) {
            None => assert!(prefix.len() <= REQUEST_LEN_MAX, "an incomplete request is bounded"),
            early => assert_eq!(early, whole, "later bytes change nothing"),
        }
    }
    if let Some(reply) = whole.filter(|reply| matches!(reply.next, Next::Request | Next::Call(..) | Next::WebSocket)) {
        assert_eq!(answer(&input[..reply.len - 1]), None, "a request needs its last byte");
        assert_eq!(answer(&input[..reply.len]), Some(reply), "the next request begins where this one ends");
    }
}

/// Decodes the input as a client's WebSocket frames. The messages and the error must not depend on how the input is
/// split, and the decoder's memory is bounded.
pub fn websocket_frames(input: &[u8]) {
    let whole = decode(input, input.len().max(1));
    for piece_len in [1, 7, 1 + input.len() / 2] {
        assert_eq!(decode(input, piece_len), whole);
    }
}

fn decode(input: &[u8], piece_len: usize) -> Vec<Result<Incoming, Violation>> {
    // A fragmented message, and the header and payload of a control frame.
    const HELD_MAX: usize = FRAME_LEN_MAX + 14 + 125;
    let (mut decoder, mut results) = (Decoder::default(), Vec::new());
    for piece in input.chunks(piece_len) {
        decoder.push(piece);
        while let Some(result) = decoder.next().transpose() {
            assert!(!matches!(&result, Ok(Incoming::Text(text)) if text.len() > FRAME_LEN_MAX));
            results.push(result);
            if results.last().is_some_and(Result::is_err) {
                return results;
            }
        }
        assert!(decoder.held() <= HELD_MAX);
    }
    results
}

fn prefixes(input: &[u8]) -> impl Iterator<Item = &[u8]> {
    (0..=input.len()).rev().step_by(1 + input.len() / CUTS_MAX).map(|len| &input[..len])
}

/// Makes the decoded body part of the result.
#[derive(Debug)]
struct Echo;

impl Site for Echo {
    fn respond(&self, request: &Request<'_>) -> Option<Response> {
        Some(Response { status: 200, headers: Vec::new(), body: request.body.to_vec().into() })
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::sample::Index;

    use super::*;

    const REQUESTS: [&[u8]; 4] = [
        b"PROXY TCP4 192.0.2.1 10.0.0.1 1 2\r\nPOST /chat/v1/cmd?dev=a HTTP/1.1\r\nAuthorization: Bearer x\r\n\
          Transfer-Encoding: chunked\r\n\r\n1;a\r\n{\r\n2\r\n\n}\r\n0\r\na:b\r\n\r\nGET",
        b"\r\n\r\n\0\r\nQUIT\n\x20\0\0\0GET /readyz HTTP/1.0\r\n\r\n",
        b"POST /echo HTTP/1.1\r\nX-Forwarded-For: [::1]:2, 10.0.0.2\r\nContent-Length: 2\r\n\r\nabc",
        b"GET /v1/ws HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n\
          Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n\x81",
    ];

    const FRAMES: &[u8] = b"\x01\x82\0\0\0\0ab\x89\x80\0\0\0\0\x80\xfe\0\x01\x01\x02\x03\x04b\x88\x80\0\0\0\0";

    fn mutated(input: &[u8], changes: &[(Index, u8)]) -> Vec<u8> {
        let mut input = input.to_vec();
        for (at, byte) in changes {
            *at.get_mut(&mut input) = *byte;
        }
        input
    }

    proptest! {
        #[test]
        fn the_properties_hold_near_valid_input(changes in vec(any::<(Index, u8)>(), 0..3)) {
            for request in REQUESTS {
                http_request(&mutated(request, &changes));
            }
            websocket_frames(&mutated(FRAMES, &changes));
        }
    }
}

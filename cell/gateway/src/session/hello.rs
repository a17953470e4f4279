//! The first frame of a connection, which identifies the client and the position from which it resumes.

use cell_protocol::limits::VERSION;
use cell_protocol::{ClientFrame, ClientMessage, CloseCode, ErrorCode, Hello, ServerFrame, parse_client};
use cell_types::{Cursor, DeviceId, Timestamp};

use super::subscription::Opening;
use super::{Peer, Phase, Session, Turn};
use crate::home::OpenFrom;
use crate::token::{Cause, Verdict};

impl Session {
    /// Handles the first line. Anything but a valid `hello` closes the connection.
    pub(super) fn first_line(&mut self, turn: &mut Turn<'_>, line: &str) {
        match parse_client(line) {
            Ok(ClientFrame { message: ClientMessage::Hello(hello), .. }) => self.hello(turn, hello),
            Err(error) if error.hello || !is_json_object(line) => {
                self.send_frame(turn, ServerFrame::Error(error.to_frame()));
                self.close(turn, CloseCode::BadProtocol);
            }
            // Any other JSON object, whether or not it is a valid frame.
            Ok(_) | Err(_) => self.close(turn, CloseCode::NoHello),
        }
    }

    pub(super) fn hello(&mut self, turn: &mut Turn<'_>, hello: Hello) {
        if hello.version != VERSION {
            self.error(
                turn,
                None,
                ErrorCode::BadRequest,
                "unsupported protocol version: this server supports version 1",
            );
            return self.close(turn, CloseCode::BadProtocol);
        }
        if !self.authenticate(turn, &hello.token, hello.device) {
            return;
        }
        let from = match hello.resume {
            None => OpenFrom::Nothing,
            Some(resume) => match resume.ep.parse() {
                Ok(ep) => OpenFrom::Cursor(Cursor { ep, useq: resume.useq }),
                Err(_) => OpenFrom::ForeignCursor,
            },
        };
        self.phase = Phase::Opening(Box::new(Opening::new(from, hello.token, turn.ms())));
        self.open(turn);
    }

    /// Verifies the token and records the session's user. An invalid token closes the session.
    pub(super) fn authenticate(&mut self, turn: &mut Turn<'_>, token: &str, device: DeviceId) -> bool {
        match turn.environment.verifier.verify(token, &device, turn.now.wall) {
            Verdict::Expired(cause) => {
                self.reject_token(turn, ErrorCode::Token, "the token has expired", &cause);
                self.close(turn, CloseCode::TokenExpired);
            }
            Verdict::Refused(cause) => {
                self.reject_token(turn, ErrorCode::Token, "the token is not valid for this cluster", &cause);
                self.close(turn, CloseCode::TokenRefused);
            }
            Verdict::Unverifiable(cause) => {
                self.reject_token(turn, ErrorCode::Unavailable, "the token cannot be verified yet", &cause);
                self.close(turn, CloseCode::Overload);
            }
            Verdict::Valid(bearer) => {
                tracing::debug!(session = self.id.0, user = %bearer.user, %device, "hello");
                self.peer = Some(Peer {
                    key: bearer.user.placement(),
                    bearer,
                    device,
                    hello_at: turn.now.wall,
                    hello_nonce: turn.random(),
                });
            }
        }
        self.is_authenticated()
    }

    /// Closes the session after the home has reported that its token is revoked.
    pub(super) fn revoked(&mut self, turn: &mut Turn<'_>) {
        if !self.is_closed() {
            let is_undated = self.peer.as_ref().is_some_and(|peer| peer.bearer.issued_at == Timestamp::default());
            let cause = if is_undated { Cause::RevokedUndated } else { Cause::Revoked };
            self.reject_token(turn, ErrorCode::Token, "the token was revoked", &cause);
            self.close(turn, CloseCode::TokenRefused);
        }
    }

    /// Closes the session after the home has reported that its user is banned.
    pub(super) fn banned(&mut self, turn: &mut Turn<'_>) {
        if !self.is_closed() {
            self.error(turn, None, ErrorCode::Banned, "this user is banned");
            self.close(turn, CloseCode::TokenRefused);
        }
    }

    /// Reports the cause to the client and to the log.
    fn reject_token(&mut self, turn: &mut Turn<'_>, code: ErrorCode, summary: &str, cause: &Cause) {
        turn.environment.verifier.log_rejection(cause, turn.now.wall);
        self.error(turn, None, code, &format!("{summary}: {cause}"));
    }
}

fn is_json_object(line: &str) -> bool {
    line.trim_start().starts_with('{') && serde_json::from_str::<serde::de::IgnoredAny>(line).is_ok()
}

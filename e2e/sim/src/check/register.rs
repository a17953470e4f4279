//! A register with concurrent writers. It computes the possible values from the observed requests and responses.

use std::time::Duration;

use cell_protocol::{Answer, ErrorFrame};

/// When the request was sent, and its result. `None` while the request is pending.
pub(super) type Response<'a> = Option<(Duration, Result<&'a Answer, &'a ErrorFrame>)>;

#[derive(Debug)]
pub(super) struct Register<V> {
    writes: Vec<Write<V>>,
}

#[derive(Debug)]
struct Write<V> {
    value: V,
    sent_at: Duration,
    /// The time after which the write can no longer take effect. `None` without a definite response, because it may
    /// still happen.
    completed_at: Option<Duration>,
    has_succeeded: bool,
}

impl<V: Default> Default for Register<V> {
    fn default() -> Self {
        let first = Write {
            value: V::default(),
            sent_at: Duration::ZERO,
            completed_at: Some(Duration::ZERO),
            has_succeeded: true,
        };
        Self { writes: vec![first] }
    }
}

impl<V: PartialEq> Register<V> {
    pub(super) fn on_request(&mut self, value: V, now: Duration) {
        self.writes.push(Write { value, sent_at: now, completed_at: None, has_succeeded: false });
    }

    /// Records a request to write this value, or its response.
    pub(super) fn record(&mut self, value: V, response: Response<'_>, now: Duration) {
        match response {
            None => self.on_request(value, now),
            Some((sent_at, answer)) => self.on_response(&value, sent_at, answer, now),
        }
    }

    /// Records the response to the write that was sent at `sent_at`.
    pub(super) fn on_response(
        &mut self,
        value: &V,
        sent_at: Duration,
        answer: Result<&Answer, &ErrorFrame>,
        now: Duration,
    ) {
        let is_match =
            |write: &&mut Write<V>| write.sent_at == sent_at && write.completed_at.is_none() && write.value == *value;
        let Some(write) = self.writes.iter_mut().find(is_match) else { return };
        match answer {
            Ok(_) => (write.completed_at, write.has_succeeded) = (Some(now), true),
            Err(error) if error.code.is_temporary() => {}
            Err(_) => write.completed_at = Some(now),
        }
    }

    /// Whether a read between `from` and `to` could have returned this value.
    pub(super) fn may_be(&self, value: &V, (from, to): (Duration, Duration)) -> bool {
        let is_replaced = |before: &Write<V>| {
            let completed_at = before.completed_at.unwrap_or(Duration::MAX);
            let replaces = |later: &Write<V>| {
                later.has_succeeded && later.sent_at > completed_at && later.completed_at < Some(from)
            };
            self.writes.iter().any(replaces)
        };
        self.writes.iter().any(|write| write.value == *value && write.sent_at <= to && !is_replaced(write))
    }
}

#[cfg(test)]
mod tests {
    use cell_protocol::ErrorCode;

    use super::*;

    const fn at(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    /// When the response arrived, and its error code.
    type Response = Option<(u64, Option<ErrorCode>)>;

    fn written(writes: &[(u8, u64, Response)]) -> Register<u8> {
        let mut register = Register::default();
        for (value, sent_at, response) in writes {
            register.on_request(*value, at(*sent_at));
            let Some((now, error)) = response else { continue };
            let error = error.map(|code| ErrorFrame::new(None, code, None, String::new()));
            let answer = error.as_ref().map_or(Ok(&Answer::Done), Err);
            register.on_response(value, at(*sent_at), answer, at(*now));
        }
        register
    }

    fn possible(register: &Register<u8>, from: u64, to: u64) -> Vec<u8> {
        (0..9).filter(|value| register.may_be(value, (at(from), at(to)))).collect()
    }

    #[test]
    fn the_last_write_wins_and_concurrent_writes_may_win() {
        let register = written(&[(1, 2, Some((3, None))), (2, 4, Some((7, None))), (3, 5, Some((6, None)))]);
        assert_eq!(possible(&register, 1, 1), [0]);
        assert_eq!(possible(&register, 1, 2), [0, 1]);
        assert_eq!(possible(&register, 4, 4), [1, 2]);
        assert_eq!(possible(&register, 8, 9), [2, 3]);
    }

    #[test]
    fn an_unanswered_write_may_apply_at_any_time_and_a_rejected_one_never() {
        let lost = [(1, 1, None), (2, 2, Some((3, None)))];
        assert_eq!(possible(&written(&lost), 8, 9), [1, 2]);
        let later = [(1, 1, Some((2, Some(ErrorCode::Unavailable)))), (2, 3, Some((4, None)))];
        assert_eq!(possible(&written(&later), 8, 9), [1, 2]);
        let refused = [(1, 1, Some((2, Some(ErrorCode::Denied)))), (2, 3, Some((4, None)))];
        assert_eq!(possible(&written(&refused), 8, 9), [2]);
    }
}

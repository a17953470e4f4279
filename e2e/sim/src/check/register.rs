//! A register with concurrent writers. It computes the possible values from the observed requests and responses.

use std::time::Duration;

use cell_protocol::{Answer, ErrorFrame};

/// When the request was sent, and its result. `None` while the request is pending.
pub(super) type Answered<'a> = Option<(Duration, Result<&'a Answer, &'a ErrorFrame>)>;

#[derive(Debug)]
pub(super) struct Register<V> {
    writes: Vec<Write<V>>,
}

#[derive(Debug)]
struct Write<V> {
    value: V,
    asked: Duration,
    /// The time after which the write can no longer take effect. `None` without a definite response, because it may
    /// still happen.
    over: Option<Duration>,
    is_done: bool,
}

impl<V: Default> Default for Register<V> {
    fn default() -> Self {
        let first = Write { value: V::default(), asked: Duration::ZERO, over: Some(Duration::ZERO), is_done: true };
        Self { writes: vec![first] }
    }
}

impl<V: PartialEq> Register<V> {
    pub(super) fn asked(&mut self, value: V, now: Duration) {
        self.writes.push(Write { value, asked: now, over: None, is_done: false });
    }

    /// Records a request to write this value, or its response.
    pub(super) fn told(&mut self, value: V, answered: Answered<'_>, now: Duration) {
        match answered {
            None => self.asked(value, now),
            Some((asked, answer)) => self.answered(&value, asked, answer, now),
        }
    }

    /// Records the response to the write that was sent at `sent_at`.
    pub(super) fn answered(&mut self, value: &V, asked: Duration, answer: Result<&Answer, &ErrorFrame>, now: Duration) {
        let is_it = |write: &&mut Write<V>| write.asked == asked && write.over.is_none() && write.value == *value;
        let Some(write) = self.writes.iter_mut().find(is_it) else { return };
        match answer {
            Ok(_) => (write.over, write.is_done) = (Some(now), true),
            Err(error) if error.code.is_temporary() => {}
            Err(_) => write.over = Some(now),
        }
    }

    /// Whether a read between `from` and `to` could have returned this value.
    pub(super) fn may_be(&self, value: &V, (from, to): (Duration, Duration)) -> bool {
        let is_replaced = |before: &Write<V>| {
            let over = before.over.unwrap_or(Duration::MAX);
            let replaces = |later: &Write<V>| later.is_done && later.asked > over && later.over < Some(from);
            self.writes.iter().any(replaces)
        };
        self.writes.iter().any(|write| write.value == *value && write.asked <= to && !is_replaced(write))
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
    type Answered = Option<(u64, Option<ErrorCode>)>;

    fn written(writes: &[(u8, u64, Answered)]) -> Register<u8> {
        let mut register = Register::default();
        for (value, asked, answered) in writes {
            register.asked(*value, at(*asked));
            let Some((now, error)) = answered else { continue };
            let error = error.map(|code| ErrorFrame::new(None, code, None, String::new()));
            let answer = error.as_ref().map_or(Ok(&Answer::Done), Err);
            register.answered(value, at(*asked), answer, at(*now));
        }
        register
    }

    fn seen(register: &Register<u8>, from: u64, to: u64) -> Vec<u8> {
        (0..9).filter(|value| register.may_be(value, (at(from), at(to)))).collect()
    }

    #[test]
    fn the_last_word_counts_and_of_several_at_once_any() {
        let register = written(&[(1, 2, Some((3, None))), (2, 4, Some((7, None))), (3, 5, Some((6, None)))]);
        assert_eq!(seen(&register, 1, 1), [0]);
        assert_eq!(seen(&register, 1, 2), [0, 1]);
        assert_eq!(seen(&register, 4, 4), [1, 2]);
        assert_eq!(seen(&register, 8, 9), [2, 3]);
    }

    #[test]
    fn what_was_not_answered_may_come_at_any_time_and_what_was_refused_does_not() {
        let lost = [(1, 1, None), (2, 2, Some((3, None)))];
        assert_eq!(seen(&written(&lost), 8, 9), [1, 2]);
        let later = [(1, 1, Some((2, Some(ErrorCode::Unavailable)))), (2, 3, Some((4, None)))];
        assert_eq!(seen(&written(&later), 8, 9), [1, 2]);
        let refused = [(1, 1, Some((2, Some(ErrorCode::Denied)))), (2, 3, Some((4, None)))];
        assert_eq!(seen(&written(&refused), 8, 9), [2]);
    }
}

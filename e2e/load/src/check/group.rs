//! Checks what one group member receives: every message once and in order, or heads that never decrease.

use cell_types::UserId;

use super::{Kind, Violations};
use crate::clock::Nanos;

/// The check for a member who joined before the first message.
#[derive(Debug)]
pub struct MemberCheck {
    member: UserId,
    /// Each number that was higher than all before it, and when it arrived.
    arrivals: Vec<(u64, Nanos)>,
    /// The numbers that arrived as messages, ascending.
    received: Vec<u64>,
    pub violations: Violations,
}

impl MemberCheck {
    pub fn of(member: UserId) -> Self {
        Self { member, arrivals: Vec::new(), received: Vec::new(), violations: Violations::default() }
    }

    /// The highest number received, or 0 before the first.
    pub fn newest(&self) -> u64 {
        self.arrivals.last().map_or(0, |(cseq, _)| *cseq)
    }

    /// When this number or a later one first arrived.
    pub fn arrival_time(&self, cseq: u64) -> Option<Nanos> {
        self.arrivals.get(self.arrivals.partition_point(|(known, _)| *known < cseq)).map(|(_, at)| *at)
    }

    pub fn message(&mut self, cseq: u64, at: Nanos) {
        let newest = self.newest();
        if cseq > newest {
            self.received.push(cseq);
            self.arrivals.push((cseq, at));
        }
        let kind = match cseq {
            _ if cseq == newest + 1 => return,
            _ if cseq > newest => Kind::CseqGap,
            _ if self.received.binary_search(&cseq).is_ok() => Kind::Duplicated,
            _ => Kind::Reordered,
        };
        self.violations.push(kind, &self.member, format_args!("message {cseq} after {newest}"));
    }

    /// Records a head. The same number is repeated when the membership changes.
    pub fn head(&mut self, cseq: u64, at: Nanos) {
        let newest = self.newest();
        if cseq > newest {
            self.arrivals.push((cseq, at));
        } else if cseq < newest {
            self.violations.push(Kind::HeadTooLow, &self.member, format_args!("head {cseq} after {newest}"));
        }
    }

    /// Finishes the check. `last` is the last acknowledged number.
    pub fn finish(&mut self, last: u64) {
        let newest = self.newest();
        if newest != last {
            let kind = if newest < last { Kind::Undelivered } else { Kind::CseqMismatch };
            self.violations.push(kind, &self.member, format_args!("heard of {newest} messages, and {last} were acked"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checked(receive: fn(&mut MemberCheck, u64, Nanos), numbers: &[u64], last: u64) -> MemberCheck {
        let mut check = MemberCheck::of("bob".parse().unwrap());
        numbers.iter().zip(1..).for_each(|(cseq, at)| receive(&mut check, *cseq, at));
        check.finish(last);
        check
    }

    fn kinds(check: &MemberCheck) -> Vec<Kind> {
        check.violations.examples.iter().map(|violation| violation.kind).collect()
    }

    #[test]
    fn messages_come_once_in_order_and_all() {
        let violations = |numbers: &[u64]| kinds(&checked(MemberCheck::message, numbers, 3));
        assert_eq!(violations(&[1, 2, 3]), []);
        assert_eq!(violations(&[1, 2, 2, 3]), [Kind::Duplicated]);
        assert_eq!(violations(&[1, 3]), [Kind::CseqGap]);
        assert_eq!(violations(&[1, 3, 2]), [Kind::CseqGap, Kind::Reordered]);
        assert_eq!(violations(&[1, 2]), [Kind::Undelivered]);
        assert_eq!(violations(&[1, 2, 3, 4]), [Kind::CseqMismatch]);
    }

    #[test]
    fn a_head_stands_for_all_before_it_and_never_falls() {
        let check = checked(MemberCheck::head, &[0, 2, 2, 5], 5);
        assert_eq!(kinds(&check), []);
        assert_eq!([1, 2, 3, 6].map(|cseq| check.arrival_time(cseq)), [Some(2), Some(2), Some(4), None]);
        assert_eq!(kinds(&checked(MemberCheck::head, &[4, 3, 5], 5)), [Kind::HeadTooLow]);
    }
}

//! Checks the stored history of a pair, page by page, against the acknowledged messages.

use std::collections::BTreeSet;

use super::ledger::Entry;
use super::pair::Pair;
use super::{Kind, Violations};
use crate::dataset::{Dataset, Side};
use crate::scan::Message;

/// The most missing messages that a check remembers. More would not improve detection.
const SKIPPED_MAX: usize = 1_000;

/// Reads a conversation from its first message on.
#[derive(Debug)]
pub struct HistoryCheck {
    location: String,
    next_cseq: u32,
    /// Indexed by sender.
    next_number: [u32; 2],
    /// Indexed by sender: messages that were missing at their expected position, and may still appear.
    skipped: [BTreeSet<u32>; 2],
    scratch: Vec<u8>,
}

impl HistoryCheck {
    pub fn new(location: String) -> Self {
        Self { location, next_cseq: 1, next_number: [0; 2], skipped: Default::default(), scratch: Vec::new() }
    }

    /// The `cseq` after which the next page starts.
    pub fn after(&self) -> u32 {
        self.next_cseq - 1
    }

    /// Checks the next message of the history.
    pub fn message(&mut self, dataset: &Dataset, pair: &mut Pair, message: &Message<'_>, violations: &mut Violations) {
        let Ok(cseq) = u32::try_from(message.cseq) else {
            violations.push(Kind::BadFrame, &self.location, format_args!("cseq {}", message.cseq));
            return;
        };
        if cseq != self.next_cseq {
            let kind = if cseq > self.next_cseq { Kind::CseqGap } else { Kind::Duplicated };
            violations.push(kind, &self.location, format_args!("{cseq} where {} was due", self.next_cseq));
        }
        self.next_cseq = self.next_cseq.max(cseq.saturating_add(1));
        let (from, number) = match pair.identify(dataset, message, &mut self.scratch) {
            Ok(sent) => sent,
            Err((kind, detail)) => return violations.push(kind, &self.location, detail),
        };
        let next = self.next_number[from.index()];
        self.next_number[from.index()] = next.max(number + 1);
        let skipped = &mut self.skipped[from.index()];
        if number > next {
            skipped.extend((next..number).take(SKIPPED_MAX.saturating_sub(skipped.len())));
        } else if number < next {
            let kind = if skipped.remove(&number) { Kind::Reordered } else { Kind::Duplicated };
            violations.push(kind, &self.location, format_args!("{from:?}'s {number} as {cseq}, after {}", next - 1));
        }
        match pair.ledger_mut(from).record(number, cseq) {
            Entry::Consistent => {}
            Entry::Conflict(known) => violations.push(
                Kind::CseqMismatch,
                &self.location,
                format_args!("{from:?}'s {number} is {cseq}, {known} was said before"),
            ),
            Entry::NeverSent => {
                violations.push(Kind::WrongContent, &self.location, format_args!("{from:?} never sent {number}"));
            }
        }
    }

    /// Checks, after the last page, that every acknowledged message was present.
    pub fn finish(&self, pair: &Pair, violations: &mut Violations) {
        for from in Side::BOTH {
            let ledger = pair.ledger(from);
            let skipped = self.skipped[from.index()].iter().copied();
            for number in skipped.chain(self.next_number[from.index()]..ledger.issued()) {
                if ledger.is_acked(number) {
                    let cseq = ledger.cseq(number).unwrap_or(0);
                    violations.push(Kind::Lost, &self.location, format_args!("{from:?}'s {number}, acked as {cseq}"));
                } else if number < self.next_number[from.index()] {
                    // The message was never acked, so the next one named it in `after`.
                    let detail = format_args!("{from:?}'s {} is there without {number} before it", number + 1);
                    violations.push(Kind::Reordered, &self.location, detail);
                }
            }
        }
    }
}

//! Violated guarantees, counted by kind, with examples.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

/// The most examples that a report keeps. The first few show the cause, and the rest repeat it.
const EXAMPLES_MAX: usize = 50;

/// Which guarantee was violated.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// A message was acked, but is not in the history.
    Lost,
    /// A message was acked, but a device never received it.
    Undelivered,
    /// A message was delivered twice, or stored under two numbers.
    Duplicated,
    /// A message was delivered after a later one, or stored out of its send order.
    Reordered,
    /// A `cseq` was skipped.
    CseqGap,
    /// A `useq` was skipped.
    UseqGap,
    /// A `useq` arrived twice.
    UseqRepeated,
    /// Two sources report different numbers for one message.
    CseqMismatch,
    /// The body, ID or sender differs from what was sent.
    WrongContent,
    /// The conversation is not the pair's.
    WrongConversation,
    /// A `msg` arrived before its conversation's `conv`.
    Unannounced,
    /// A cursor was not honoured, though nothing was trimmed.
    ResumeRefused,
    /// A head or a `live` is below what was received or announced.
    HeadTooLow,
    /// A `dlvd` exceeds what the other user's devices acked.
    DeliveredTooEarly,
    /// A frame is not JSON, or violates the protocol.
    BadFrame,
    /// Changes in a conversation (edits, reactions, timers, blocks) do not match what was acknowledged.
    Amendment,
    /// A valid command was refused permanently.
    Refused,
    /// The server closed the connection for misbehavior, although the client knows of none.
    WrongClose,
    /// The tail did not arrive in time, or a history could not be read.
    TimedOut,
}

/// One violation of a guarantee.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Violation {
    pub kind: Kind,
    /// The device or history in which it was detected.
    pub place: String,
    pub detail: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} at {}: {}", self.kind, self.place, self.detail)
    }
}

/// All violations of a run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Violations {
    pub counts: BTreeMap<Kind, u64>,
    /// The first violations.
    pub examples: Vec<Violation>,
}

/// Prints a line with the total, and one for each example.
impl fmt::Display for Violations {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "violations: {}", self.total())?;
        self.examples.iter().try_for_each(|violation| writeln!(f, "  {violation}"))
    }
}

impl Violations {
    pub fn is_empty(&self) -> bool {
        self.counts.is_empty()
    }

    pub fn total(&self) -> u64 {
        self.counts.values().sum()
    }

    pub fn count(&self, kind: Kind) -> u64 {
        self.counts.get(&kind).copied().unwrap_or(0)
    }

    pub fn push(&mut self, kind: Kind, place: &impl fmt::Display, detail: impl fmt::Display) {
        *self.counts.entry(kind).or_default() += 1;
        if self.examples.len() < EXAMPLES_MAX {
            self.examples.push(Violation { kind, place: place.to_string(), detail: detail.to_string() });
        }
    }

    pub fn add(&mut self, other: Self) {
        for (kind, count) in other.counts {
            *self.counts.entry(kind).or_default() += count;
        }
        let room = EXAMPLES_MAX.saturating_sub(self.examples.len());
        self.examples.extend(other.examples.into_iter().take(room));
    }
}

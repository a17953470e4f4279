//! Counts the states that this thread's run has reached. A state that was never reached was never tested.

use std::cell::RefCell;
use std::collections::BTreeMap;

use cell_protocol::{CloseCode, Command, ErrorCode, WhyFresh};

thread_local! {
    static COUNTS: RefCell<Counts> = RefCell::default();
}

/// How often each state was reached.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Counts(BTreeMap<Reached, u64>);

impl Counts {
    /// How often this state was reached.
    pub fn of(&self, state: Reached) -> u64 {
        self.0.get(&state).copied().unwrap_or_default()
    }

    /// The sum over all states.
    pub fn total(&self) -> u64 {
        self.0.values().sum()
    }

    /// Adds the counts of another run.
    pub fn merge(&mut self, other: Self) {
        other.0.into_iter().for_each(|(state, count)| self.add(state, count));
    }

    fn add(&mut self, state: Reached, count: u64) {
        *self.0.entry(state).or_default() += count;
    }
}

macro_rules! reached {
    ($($(#[$doc:meta])* $name:ident = $text:literal,)*) => {
        /// A state of the system that runs should cover.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Reached { $($(#[$doc])* $name,)* }

        impl Reached {
            pub const ALL: &[Self] = &[$(Self::$name,)*];

            pub const fn text(self) -> &'static str {
                match self { $(Self::$name => $text,)* }
            }
        }
    };
}

reached! {
    LeaderChanged = "leader changed",
    CheckpointWritten = "checkpoint written",
    LogPurged = "log purged",
    SnapshotInstalled = "snapshot installed",
    ReplicaJoined = "replica joined on a new volume",
    VolumeQuarantined = "volume set aside",
    ReplicaFailed = "replica stopped by a fault",
    MailboxTrimmed = "mailbox trimmed",
    SendRepeated = "repeated send recognised",
    SendOutOfOrder = "send refused: out of order",
    SlowDown = "command refused: slow down",
    Unavailable = "command refused: unavailable",
    Resumed = "session resumed",
    StartedNew = "session started new",
    StartedOver = "session started over",
    SessionMoved = "session moved to a new home",
    /// A member of a large group received a `head`, after which it fetches the messages.
    HeadReceived = "told how far a big group has got",
    WindowFilled = "window filled",
    Replaced = "session replaced",
    GoAwayReceived = "client told to go elsewhere",
    RangeSplit = "range split",
    RangesMerged = "ranges merged",
    RangeMoved = "range moved",
    MoveAborted = "range taken back",
    CellBootstrapped = "cell founded by the planner",
    CellDecommissioned = "cell retired",
    SendBlocked = "send refused: blocked",
    MessageHidden = "message hidden",
    Muted = "conversation muted",
    Archived = "conversation archived",
    MessageExpired = "message ended by itself",
    Pushed = "device told by push",
    OnlineReported = "told who is online",
    OfflineReported = "told who went",
    PresenceHidden = "not shown who is there",
}

impl Reached {
    pub fn closed(code: u16) -> Option<Self> {
        let known = [(CloseCode::Replaced, Self::Replaced), (CloseCode::GoAway, Self::GoAwayReceived)];
        known.into_iter().find(|(known, _)| known.code() == code).map(|(_, reached)| reached)
    }

    pub fn opened(fresh: Option<WhyFresh>) -> Self {
        match fresh {
            None => Self::Resumed,
            Some(WhyFresh::New) => Self::StartedNew,
            Some(_) => Self::StartedOver,
        }
    }

    pub fn refused(code: ErrorCode) -> Option<Self> {
        match code {
            ErrorCode::OutOfOrder => Some(Self::SendOutOfOrder),
            ErrorCode::SlowDown => Some(Self::SlowDown),
            ErrorCode::Unavailable => Some(Self::Unavailable),
            ErrorCode::Blocked => Some(Self::SendBlocked),
            _ => None,
        }
    }

    pub fn done(command: &Command) -> Option<Self> {
        match command {
            Command::Hide { .. } => Some(Self::MessageHidden),
            Command::Arrange { mute_until: Some(until), .. } if until.as_millis() > 0 => Some(Self::Muted),
            Command::Arrange { archived: Some(true), .. } => Some(Self::Archived),
            Command::Watch { .. } => Some(Self::OnlineReported),
            _ => None,
        }
    }
}

/// Counts one occurrence of a state.
pub fn reach(state: Reached) {
    reach_by(state, 1);
}

pub fn reach_by(state: Reached, count: u64) {
    COUNTS.with_borrow_mut(|counts| counts.add(state, count));
}

/// Returns and resets the counts of this thread's run.
pub fn take() -> Counts {
    COUNTS.take()
}

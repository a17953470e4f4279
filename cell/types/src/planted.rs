//! Planted bugs: mistakes that real systems have made. A simulation run enables one to verify that a checker detects
//! it.
//!
//! Only a simulation build (`--cfg simulation`) can enable one. In any other build [`is_planted`] is a constant
//! `false`, and the bugs are compiled out.

use std::cell::Cell;

macro_rules! planted {
    ($($(#[doc = $what:literal])+ $name:ident = $text:literal,)*) => {
        /// A planted bug. The code that implements it calls `is_planted`.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Planted { $($(#[doc = $what])+ $name,)* }

        impl Planted {
            pub const ALL: &[Self] = &[$(Self::$name,)*];

            /// Its name on the command line and in reports.
            pub const fn name(self) -> &'static str {
                match self { $(Self::$name => $text,)* }
            }

            /// A one-sentence description of the bug.
            pub const fn what(self) -> &'static str {
                match self { $(Self::$name => concat!($($what,)+).trim_ascii(),)* }
            }
        }
    };
}

planted! {
    /// A send is answered with the number that it will probably get, before it is replicated.
    AckBeforeQuorum = "ack-before-quorum",
    /// Log entries are reported as durable before they are written to disk.
    AckBeforeFsync = "ack-before-fsync",
    /// A vote is kept in memory only.
    VoteNotPersisted = "vote-not-persisted",
    /// At startup, a replica treats the last entry of its log as torn and drops it.
    LogForgetsItsEnd = "log-forgets-its-end",
    /// The log is purged behind a checkpoint that was written and not synced.
    CheckpointNotSynced = "checkpoint-not-synced",
    /// A checkpoint writes a row to the tree although a run has an older version of it.
    RunHidesNewerRow = "run-hides-newer-row",
    /// Snapshots come without the message ids that make a repeat harmless.
    DedupeNotInSnapshot = "dedupe-not-in-snapshot",
    /// A snapshot claims one entry more than it holds.
    SnapshotMissesLastEntry = "snapshot-misses-last-entry",
    /// Mailbox numbers depend on what a process has in memory, not on the replicated state alone.
    UseqOutsideLog = "useq-outside-log",
    /// A former leader answers reads without confirming that it is still the leader.
    DeposedLeaderReads = "deposed-leader-reads",
    /// An empty volume gets the node id that its slot had before.
    WipedReplicaKeepsId = "wiped-replica-keeps-id",
    /// A repeated send is recognised only if it names no predecessor.
    RepeatStoredAgain = "repeat-stored-again",
    /// A send is stored although the one before it is missing.
    AfterIgnored = "after-ignored",
    /// A watermark is overwritten by an older one.
    WatermarkOverwritten = "watermark-overwritten",
    /// A mailbox is trimmed as soon as any device has acked.
    TrimmedForOthers = "trimmed-for-others",
    /// A resumed session begins one entry too late.
    ResumeSkipsOne = "resume-skips-one",
    /// A resumed session begins one entry too early.
    ResumeRepeatsOne = "resume-repeats-one",
    /// What was sent to a device counts as delivered.
    SentCountsAsDelivered = "sent-counts-as-delivered",
    /// The flow-control window is ignored for a client that acknowledges nothing.
    WindowIgnored = "window-ignored",
    /// Sessions stay with the old leader after a leader change.
    SessionsStayBehind = "sessions-stay-behind",
    /// An event that finds a session busy is dropped, because the next read of the mailbox would bring it.
    PushLostWhileBusy = "push-lost-while-busy",
    /// A cell forgets the outcomes of earlier range offers.
    NoEpochFence = "no-epoch-fence",
    /// A range moves without the message ids that make a repeat harmless.
    DedupeLeftBehind = "dedupe-left-behind",
    /// The outbox rows of a range's conversations are dropped when the range is frozen.
    OutboxDroppedAtFreeze = "outbox-dropped-at-freeze",
    /// A source whose target does not answer in time aborts the move without the target's refusal.
    TwoOwnersAfterAbort = "two-owners-after-abort",
    /// A mailbox reuses the number of its last entry in its new cell.
    UseqRestartedAtTarget = "useq-restarted-at-target",
    /// A cell keeps writing to a range during its cutover.
    WritesWhileFrozen = "writes-while-frozen",
    /// A gateway keeps writing to its own cell for a range that has moved away.
    GatewayKeepsOldOwner = "gateway-keeps-old-owner",
    /// Rows that were removed while a range was copied are still there in its new cell.
    MergeForgetsTombstone = "merge-forgets-tombstone",
    /// A late chunk of a copy overwrites rows that are already served.
    LateChunkAfterInstall = "late-chunk-after-install",
    /// The directory keeps the latest announcement instead of the highest epoch.
    DirectoryTakesLowerEpoch = "directory-takes-lower-epoch",
    /// A target confirms a range before it is durable, and the source releases it.
    ReleaseBeforeInstall = "release-before-install",
    /// A chunk of a copy is accepted regardless of its attempt.
    ChunkOfEarlierAttempt = "chunk-of-earlier-attempt",
    /// The leftovers of a moved range are deleted even if the range has returned.
    DeleteEatsReturnedRange = "delete-eats-returned-range",
    /// A repeated delivery is accepted again once its conversation has been trimmed from the mailbox.
    TakenTwiceAfterTrim = "taken-twice-after-trim",
    /// A delivery to another cell counts as acknowledged when it is sent.
    DeliveredWhenSent = "delivered-when-sent",
    /// A snapshot shows messages as they were sent, whatever was edited since.
    SnapshotShowsOldBody = "snapshot-shows-old-body",
    /// A deleted body stays in the mailboxes of the group's former members.
    DeletionSkipsWhoLeft = "deletion-skips-who-left",
    /// A range moves without its users' blocks.
    BlocksLeftBehind = "blocks-left-behind",
    /// A home cell drops a user's settings for a conversation that it does not know yet.
    DecisionBeforeConversation = "decision-before-conversation",
    /// A snapshot shows hidden messages.
    SnapshotShowsHidden = "snapshot-shows-hidden",
    /// Archiving a conversation unmutes it.
    ArchiveEndsMute = "archive-ends-mute",
    /// A restarted replica loses its index of expiring messages.
    EndsForgottenAtStart = "ends-forgotten-at-start",
    /// A range moves without its push registrations.
    PushLeftBehind = "push-left-behind",
    /// A new leader treats users as offline until their sessions have reconnected to it.
    OfflineAfterFailover = "offline-after-failover",
    /// Existing watchers keep seeing a user's presence after the user has restricted it.
    WatchersStay = "watchers-stay",
    /// A send that reaches its home before its predecessor is refused, although the gateway has both.
    EarlySendRefused = "early-send-refused",
    /// A copy lacks the deduplication entries, and the target still compares digests with the source.
    CopyLacksRows = "copy-lacks-rows",
    /// A full page of changes continues after the first message that did not fit.
    PagePassesOver = "page-passes-over",
    /// A snapshot lacks the conversation of the mailbox's last entry, but its cursor is after that entry.
    SnapshotPassesOver = "snapshot-passes-over",
    /// Adding a former member succeeds, but changes nothing.
    FormerMemberStaysOut = "former-member-stays-out",
    /// The other cells keep accepting the earlier incarnation of a restored cell.
    NoFence = "no-fence",
    /// A restored range keeps its era.
    EraNotRaised = "era-not-raised",
    /// A restore ends without comparing mailboxes with conversations.
    NoResync = "no-resync",
    /// The source of a move deletes its copy before the target's backup has the range.
    SourceReleasedEarly = "source-released-early",
    /// A restore does not repeat the erasures that came after its copy.
    ErasureNotRepeated = "erasure-not-repeated",
    /// A piece of a backup object is accepted regardless of its checksum.
    PieceNotChecked = "piece-not-checked",
    /// A subscription's events count as acknowledged when they are sent.
    EventAckedWhenSent = "event-acked-when-sent",
    /// A range moves without the positions of its subscriptions.
    SubscriptionsLeftBehind = "subscriptions-left-behind",
    /// A message is stored although the before-send hook rejected it.
    RejectedMessageStored = "rejected-message-stored",
    /// A repeated import appends its messages again.
    ImportRepeated = "import-repeated",
    /// Sealing removes the row of a block that has changed since it was read.
    SealDropsChangedBlock = "seal-drops-changed-block",
    /// A segment's owner counts only its own references, and deletes what other cells still read.
    GarbageIgnoresOtherCells = "garbage-ignores-other-cells",
}

thread_local! {
    static PLANTED: Cell<Option<Planted>> = const { Cell::new(None) };
}

/// Enables this bug for everything that runs on this thread.
#[cfg(simulation)]
pub fn plant(bug: Option<Planted>) {
    PLANTED.set(bug);
}

/// Whether this bug is enabled. Always false outside a simulation build.
#[inline]
pub fn is_planted(bug: Planted) -> bool {
    cfg!(simulation) && PLANTED.get() == Some(bug)
}

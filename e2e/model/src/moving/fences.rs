//! The fences (safeguards) that keep a range complete and in one place, each with the property that fails without it.

macro_rules! fences {
    ($($(#[doc = $what:literal])+ $name:ident => $broken:literal,)+) => {
        /// The safeguards in the order of a move: those of the source, the target, the copy, and all other cells.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Fence { $($(#[doc = $what])+ $name,)+ }

        impl Fence {
            /// All safeguards, so that the test that removes them one by one misses none.
            pub const ALL: &[Self] = &[$(Self::$name,)+];

            /// The name of the property that fails without this safeguard.
            pub const fn broken_without(self) -> &'static str {
                match self { $(Self::$name => $broken,)+ }
            }
        }
    };
}

fences! {
    /// A range that is being moved cannot start another move.
    OneMoveAtATime => "one cell serves",
    /// A frozen range is not served.
    FrozenIsNotServed => "what was acknowledged stays",
    /// A move is frozen, released or aborted only by commands that name its attempt.
    EndNamesAttempt => "one cell serves",
    /// The move of a frozen range is aborted only after the target has refused it.
    RefusedFirst => "one cell serves",
    /// Aborting a move raises the range's epoch.
    AbortRaisesEpoch => "the range can move on",
    /// A range is released only when the target has installed it.
    InstalledFirst => "what was acknowledged stays",
    /// Gossip about a later epoch releases a range only if it names another owner, because a refusal also announces a
    /// later epoch.
    GossipNamesTheOwner => "what was acknowledged stays",
    /// A command that deletes rows names the epoch at which they were released.
    ForgetNamesEpoch => "what was acknowledged stays",

    /// An offer is ignored if the range has had a later owner.
    Epochs => "one cell serves",
    /// Nothing is staged among rows that are being deleted.
    DeletedFirst => "what was acknowledged stays",
    /// A later offer replaces the staged rows of an abandoned attempt.
    LaterOfferWins => "the range can move on",
    /// A deposed leader that offers again does not get its term back.
    TermsOnlyGrow => "a whole copy can be installed",
    /// Rows from a deposed leader are refused.
    Terms => "a whole copy can be installed",
    /// Rows are staged for the attempt that they were sent for.
    AttemptIsNamed => "a whole copy can be installed",
    /// Only the next of a copy's numbered chunks is accepted.
    StagedInTurn => "a whole copy can be installed",
    /// No rows are staged once the range is installed.
    StagedBeforeInstalled => "what was deleted stays deleted",
    /// A range is installed only if its rows equal the source's.
    Digest => "what was acknowledged stays",
    /// A target that refused an attempt never accepts it later.
    RefusalIsRemembered => "one cell serves",
    /// A target answers from its history and not from its current ranges, because the range may have moved on.
    InstalledIsRemembered => "one cell serves",

    /// A conversation's known message IDs move with it.
    DedupeMoves => "what was acknowledged stays",
    /// A delta includes the deleted rows.
    Tombstones => "a whole copy can be installed",
    /// A delta includes all changed rows.
    WholeDeltas => "a whole copy can be installed",

    /// Among the claims about a range, the highest epoch wins, not the latest claim.
    HighestEpochCounts => "late news hides no owner",
    /// A cell is decommissioned only if it owns, sends, receives and deletes nothing.
    EmptyBeforeDecommission => "a retired cell owns nothing",
    /// A decommissioned cell accepts no offer.
    DecommissionIsFinal => "a retired cell owns nothing",
}

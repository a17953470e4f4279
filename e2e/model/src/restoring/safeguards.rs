//! What keeps a range whole and in one place through a restore: each safeguard with the property that breaks without it.

pub(super) const ONE_SERVER: &str = "one cell serves";
pub(super) const ERA_LOSES_NOTHING: &str = "nothing is lost within an era";
pub(super) const STORED_STAYS: &str = "nothing stored is lost";
pub(super) const COPY_IS_USED: &str = "no range is lost while a whole copy exists";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Safeguard {
    /// Cells refuse the earlier incarnations of a restored cell.
    Fence,
    /// A restored cell learns the fences that its backup lacks. The server learns them from the cell descriptors.
    FencesAreLearned,
    /// The fence drops unfinished copies from the named cells, because their `InstallRange` may be in flight.
    IncomingIsDropped,
    /// The fence aborts the moves to the named cells that are not frozen.
    UnfrozenIsAborted,
    /// A range that is frozen for a named cell stays frozen, whatever that cell answers.
    FrozenStaysFrozen,
    /// No move starts during a restore.
    NoMoveStarts,
    /// No new offer is accepted during a restore: a restored cell starts without any fence.
    NoOfferIsAccepted,
    /// Moves between healthy cells end before the cells report what they have.
    HealthyMovesEnd,
    /// The source of a move keeps its copy until the store has a later one.
    KeptUntilStored,
    /// No whole copy is deleted during a restore.
    KeptDuringRestore,
    /// A healthy cell that serves a key keeps it.
    ServerKeepsRange,
    /// Among several whole copies, the one with the highest epoch wins.
    HighestEpochWins,
    /// The winning copy enters the new era.
    EraIsRaised,
    /// An order that replaces another names its cells again, unless every cell has entered that era.
    ReplacementNamesCellsAgain,
}

impl Safeguard {
    pub const ALL: [Self; 14] = [
        Self::Fence,
        Self::FencesAreLearned,
        Self::IncomingIsDropped,
        Self::UnfrozenIsAborted,
        Self::FrozenStaysFrozen,
        Self::NoMoveStarts,
        Self::NoOfferIsAccepted,
        Self::HealthyMovesEnd,
        Self::KeptUntilStored,
        Self::KeptDuringRestore,
        Self::ServerKeepsRange,
        Self::HighestEpochWins,
        Self::EraIsRaised,
        Self::ReplacementNamesCellsAgain,
    ];

    /// The name of the property.
    pub const fn broken_without(self) -> &'static str {
        match self {
            Self::Fence
            | Self::FencesAreLearned
            | Self::IncomingIsDropped
            | Self::NoOfferIsAccepted
            | Self::HealthyMovesEnd
            | Self::ServerKeepsRange => ONE_SERVER,
            Self::FrozenStaysFrozen | Self::EraIsRaised | Self::ReplacementNamesCellsAgain => ERA_LOSES_NOTHING,
            Self::KeptUntilStored | Self::HighestEpochWins => STORED_STAYS,
            Self::UnfrozenIsAborted | Self::NoMoveStarts | Self::KeptDuringRestore => COPY_IS_USED,
        }
    }
}

//! Converts ranges, their loads and their moves between wire types and domain types.

use cell_types::{Claim, CompletedMove, Epoch, KeyRange, MovePhase, MoveStatus, OwnedRange, PlacementKey, RangeLoad};

use crate::field::{self, Error};
use crate::model::MoveRange;
use crate::wire;

fn range_of(start: u64, last: u64) -> Result<KeyRange, Error> {
    KeyRange::new(PlacementKey::new(start), u128::from(last) + 1)
        .map_err(|error| Error::Invalid { field: "range", why: error.to_string() })
}

/// Parses a required range.
pub(crate) fn parse(range: Option<wire::Range>) -> Result<KeyRange, Error> {
    let wire::Range { start, last } = range.ok_or(Error::Missing("range"))?;
    range_of(start, last)
}

impl From<KeyRange> for wire::Range {
    fn from(range: KeyRange) -> Self {
        Self { start: range.start().get(), last: range.last().get() }
    }
}

impl From<&OwnedRange> for wire::OwnedRange {
    fn from((range, epoch): &OwnedRange) -> Self {
        let wire::Range { start, last } = (*range).into();
        Self { start, last, epoch: epoch.get() }
    }
}

impl TryFrom<wire::OwnedRange> for OwnedRange {
    type Error = Error;

    fn try_from(owned: wire::OwnedRange) -> Result<Self, Error> {
        Ok((range_of(owned.start, owned.last)?, Epoch::new(owned.epoch)))
    }
}

impl From<&RangeLoad> for wire::RangeLoad {
    fn from(load: &RangeLoad) -> Self {
        Self {
            range: Some(load.range.into()),
            epoch: load.epoch.get(),
            millimessages_per_s: load.millimessages_per_s,
            peak_millimessages_per_s: load.peak_millimessages_per_s,
            bytes: load.bytes,
            sessions: load.sessions,
            middle: load.middle.map(PlacementKey::get),
        }
    }
}

impl TryFrom<wire::RangeLoad> for RangeLoad {
    type Error = Error;

    fn try_from(load: wire::RangeLoad) -> Result<Self, Error> {
        Ok(Self {
            range: parse(load.range)?,
            epoch: Epoch::new(load.epoch),
            millimessages_per_s: load.millimessages_per_s,
            peak_millimessages_per_s: load.peak_millimessages_per_s,
            bytes: load.bytes,
            sessions: load.sessions,
            middle: load.middle.map(PlacementKey::new),
        })
    }
}

impl From<&MoveStatus> for wire::Move {
    fn from(status: &MoveStatus) -> Self {
        Self {
            range: Some(status.range.into()),
            to: status.to.to_string(),
            phase: wire::MovePhase::from(status.phase).into(),
            permille: status.permille,
        }
    }
}

impl TryFrom<wire::Move> for MoveStatus {
    type Error = Error;

    fn try_from(status: wire::Move) -> Result<Self, Error> {
        Ok(Self {
            phase: status.phase().try_into()?,
            range: parse(status.range)?,
            to: field::parse("to", &status.to)?,
            permille: status.permille,
        })
    }
}

impl From<&CompletedMove> for wire::ArrivedMove {
    fn from(arrived: &CompletedMove) -> Self {
        let CompletedMove { range, epoch, bytes, pause_ms } = *arrived;
        Self { range: Some(range.into()), epoch: epoch.get(), bytes, pause_ms }
    }
}

impl TryFrom<wire::ArrivedMove> for CompletedMove {
    type Error = Error;

    fn try_from(arrived: wire::ArrivedMove) -> Result<Self, Error> {
        let wire::ArrivedMove { range, epoch, bytes, pause_ms } = arrived;
        Ok(Self { range: parse(range)?, epoch: Epoch::new(epoch), bytes, pause_ms })
    }
}

impl From<&Claim> for wire::Claim {
    fn from(claim: &Claim) -> Self {
        Self { range: Some(claim.range.into()), cell: claim.cell.to_string(), epoch: claim.epoch.get() }
    }
}

impl TryFrom<wire::Claim> for Claim {
    type Error = Error;

    fn try_from(claim: wire::Claim) -> Result<Self, Error> {
        Ok(Self {
            range: parse(claim.range)?,
            cell: field::parse("cell", &claim.cell)?,
            epoch: Epoch::new(claim.epoch),
        })
    }
}

impl From<MovePhase> for wire::MovePhase {
    fn from(phase: MovePhase) -> Self {
        match phase {
            MovePhase::Copying => Self::Copying,
            MovePhase::HandingOver => Self::HandingOver,
            MovePhase::CleaningUp => Self::CleaningUp,
            MovePhase::TakingBack => Self::TakingBack,
        }
    }
}

impl TryFrom<wire::MovePhase> for MovePhase {
    type Error = Error;

    fn try_from(phase: wire::MovePhase) -> Result<Self, Error> {
        match phase {
            wire::MovePhase::Unspecified => Err(Error::Missing("phase")),
            wire::MovePhase::Copying => Ok(Self::Copying),
            wire::MovePhase::HandingOver => Ok(Self::HandingOver),
            wire::MovePhase::CleaningUp => Ok(Self::CleaningUp),
            wire::MovePhase::TakingBack => Ok(Self::TakingBack),
        }
    }
}

impl TryFrom<wire::MoveRangeRequest> for MoveRange {
    type Error = Error;

    fn try_from(request: wire::MoveRangeRequest) -> Result<Self, Error> {
        Ok(Self { range: parse(request.range)?, to: field::parse("to", &request.to)? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_whole_key_space_survives_the_wire() {
        let all = (KeyRange::ALL, Epoch::new(1));
        assert_eq!(OwnedRange::try_from(wire::OwnedRange::from(&all)), Ok(all));
        assert_eq!(parse(Some(KeyRange::ALL.into())), Ok(KeyRange::ALL));
    }

    #[test]
    fn a_range_that_ends_before_it_starts_or_is_missing_is_refused() {
        let request = |range| wire::MoveRangeRequest { fence: None, range, to: "c1".into() };
        assert_eq!(MoveRange::try_from(request(None)), Err(Error::Missing("range")));
        let backwards = request(Some(wire::Range { start: 8, last: 4 }));
        assert!(matches!(MoveRange::try_from(backwards), Err(Error::Invalid { field: "range", .. })));
    }

    #[test]
    fn a_move_in_a_phase_that_this_version_does_not_know_is_refused() {
        let status = wire::Move { range: Some(KeyRange::ALL.into()), to: "c1".into(), phase: 99, permille: 0 };
        assert_eq!(MoveStatus::try_from(status), Err(Error::Missing("phase")));
    }
}

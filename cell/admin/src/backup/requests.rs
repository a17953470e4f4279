//! Converts the requests and responses of a restore between wire types and domain types.

use std::str::FromStr;

use cell_types::restore::{LoadSource, Loaded, RestoreStep, Revocation};
use cell_types::{Epoch, Era, KeyRange, OwnedRange, Timestamp};

use super::StoredCluster;
use crate::convert::parse_ranges;
use crate::field::{Error, parse};
use crate::wire::restore_step_request::Step;
use crate::{ranges, wire};

pub(crate) fn step(step: Option<Step>) -> Result<RestoreStep, Error> {
    Ok(match step.ok_or(Error::Missing("step"))? {
        Step::FenceCells(fence) => RestoreStep::Fence { cells: parse_all("cells", &fence.cells)? },
        Step::Enter(enter) => {
            RestoreStep::Enter { ranges: parse_ranges(enter.ranges)?, revocations: revocations(enter.revocations)? }
        }
        Step::Resync(resync) => {
            let era = |entry: wire::RangeEra| Ok((ranges::parse(entry.range)?, Era::new(entry.era)));
            let eras = resync.eras.into_iter().map(era).collect::<Result<_, Error>>()?;
            RestoreStep::Resync { since: Era::new(resync.since), eras }
        }
        Step::Sweep(_) => RestoreStep::Sweep,
        Step::Finish(_) => RestoreStep::Finish,
    })
}

impl From<&RestoreStep> for Step {
    fn from(step: &RestoreStep) -> Self {
        match step {
            RestoreStep::Fence { cells } => Self::FenceCells(wire::FenceCells { cells: texts(cells) }),
            RestoreStep::Enter { ranges, revocations } => Self::Enter(wire::EnterEra {
                ranges: ranges.iter().copied().map(Into::into).collect(),
                revocations: revocations.iter().map(Into::into).collect(),
            }),
            RestoreStep::Resync { since, eras } => {
                let era =
                    |&(range, era): &(KeyRange, Era)| wire::RangeEra { range: Some(range.into()), era: era.get() };
                Self::Resync(wire::Resync { since: since.get(), eras: eras.iter().map(era).collect() })
            }
            RestoreStep::Sweep => Self::Sweep(wire::Empty {}),
            RestoreStep::Finish => Self::Finish(wire::Empty {}),
        }
    }
}

pub(crate) fn source(source: Option<wire::LoadSource>) -> Result<LoadSource, Error> {
    let source = source.ok_or(Error::Missing("source"))?;
    let at = source.at.map(Timestamp::from_millis);
    match source.kind() {
        wire::SourceKind::Unspecified => Err(Error::Missing("kind")),
        wire::SourceKind::Backup => Ok(LoadSource::Backup { at }),
        wire::SourceKind::OtherStore => Ok(LoadSource::OtherStore { at }),
        wire::SourceKind::Replica => Ok(LoadSource::Replica),
        wire::SourceKind::Nothing => Ok(LoadSource::Nothing),
    }
}

impl From<LoadSource> for wire::LoadSource {
    fn from(source: LoadSource) -> Self {
        let (kind, at) = match source {
            LoadSource::Backup { at } => (wire::SourceKind::Backup, at),
            LoadSource::OtherStore { at } => (wire::SourceKind::OtherStore, at),
            LoadSource::Replica => (wire::SourceKind::Replica, None),
            LoadSource::Nothing => (wire::SourceKind::Nothing, None),
        };
        Self { kind: kind.into(), at: at.map(Timestamp::as_millis) }
    }
}

impl From<Loaded> for wire::Loaded {
    fn from(loaded: Loaded) -> Self {
        Self {
            until: loaded.until.map(Timestamp::as_millis),
            copies: wire_copies(&loaded.copies),
            highest_era: loaded.highest_era.get(),
            revocations: loaded.revocations.iter().map(Into::into).collect(),
            erasures: texts(&loaded.erasures),
            erased_at: loaded.erasures.iter().map_while(|user| Some(loaded.erased_at.get(user)?.as_millis())).collect(),
            last_owned: loaded.last_owned.into_iter().map(Into::into).collect(),
            notes_error: loaded.notes_error,
            warning: loaded.warning,
        }
    }
}

impl TryFrom<wire::Loaded> for Loaded {
    type Error = Error;

    fn try_from(loaded: wire::Loaded) -> Result<Self, Error> {
        Ok(Self {
            until: loaded.until.map(Timestamp::from_millis),
            copies: copies(loaded.copies)?,
            highest_era: Era::new(loaded.highest_era),
            revocations: revocations(loaded.revocations)?,
            erased_at: std::iter::zip(
                parse_all::<_, Vec<_>>("erasures", &loaded.erasures)?,
                loaded.erased_at.iter().copied().map(Timestamp::from_millis),
            )
            .collect(),
            erasures: parse_all("erasures", &loaded.erasures)?,
            last_owned: parse_ranges(loaded.last_owned)?,
            notes_error: loaded.notes_error,
            warning: loaded.warning,
        })
    }
}

impl From<StoredCluster> for wire::StoredClusterResponse {
    fn from(stored: StoredCluster) -> Self {
        Self {
            cells: texts(&stored.cells),
            highest_era: stored.highest_era.get(),
            names_used: texts(&stored.names_used),
            settings: stored.settings,
        }
    }
}

impl TryFrom<wire::StoredClusterResponse> for StoredCluster {
    type Error = Error;

    fn try_from(stored: wire::StoredClusterResponse) -> Result<Self, Error> {
        Ok(Self {
            cells: parse_all("cells", &stored.cells)?,
            highest_era: Era::new(stored.highest_era),
            names_used: parse_all("names_used", &stored.names_used)?,
            settings: stored.settings,
        })
    }
}

impl From<&Revocation> for wire::Revocation {
    fn from(Revocation { user, device, before }: &Revocation) -> Self {
        Self { user: user.to_string(), device: device.as_ref().map(ToString::to_string), before: before.as_millis() }
    }
}

fn revocations(all: Vec<wire::Revocation>) -> Result<Vec<Revocation>, Error> {
    let one = |wire::Revocation { user, device, before }| {
        let device = device.map(|device| parse("device", &device)).transpose()?;
        Ok(Revocation { user: parse("user", &user)?, device, before: Timestamp::from_millis(before) })
    };
    all.into_iter().map(one).collect()
}

pub(super) fn wire_copies(copies: &[(KeyRange, Epoch)]) -> Vec<wire::OwnedRange> {
    copies.iter().map(Into::into).collect()
}

pub(super) fn copies(copies: Vec<wire::OwnedRange>) -> Result<Vec<(KeyRange, Epoch)>, Error> {
    copies.into_iter().map(OwnedRange::try_from).collect()
}

pub(crate) fn texts<'a, T: ToString + 'a>(all: impl IntoIterator<Item = &'a T>) -> Vec<String> {
    all.into_iter().map(T::to_string).collect()
}

pub(crate) fn parse_all<T: FromStr<Err: ToString>, C: FromIterator<T>>(
    field: &'static str,
    texts: &[String],
) -> Result<C, Error> {
    texts.iter().map(|text| parse(field, text)).collect()
}

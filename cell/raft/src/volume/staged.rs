//! The files that a load leaves on a volume. Their names carry the era and the volume's ID, so a start never takes a file
//! that was meant for another restore, and still knows its volume while it replaces `log.redb`.

use std::io;

use cell_types::{Era, VolumeId};

use crate::seams::Volume;

/// A backup that is being verified.
pub(crate) const SCRATCH_FILE: &str = "scratch.redb";

const LOADING: &str = "loading-";
const STAGED: &str = "staged-";

/// Renamed to [`state_file`] when it is complete.
pub(crate) fn loading_file(era: Era) -> String {
    format!("{LOADING}{era}.redb")
}

pub(crate) fn state_file(era: Era, id: VolumeId) -> String {
    format!("{STAGED}{era}.{id}.redb")
}

/// Marks that the volume continues from its own log.
pub(crate) fn own_log_marker(era: Era, id: VolumeId) -> String {
    format!("{STAGED}{era}.{id}.marker")
}

/// Removes the files of earlier restores, which the restore of this era supersedes.
pub(crate) fn remove_before(volume: &dyn Volume, era: Era) -> io::Result<()> {
    remove_where(volume, |name| era_in(name, LOADING).or(era_in(name, STAGED)).is_some_and(|found| found < era))
}

/// Removes unfinished files and obsolete staged ones, at a start in this era.
pub(super) fn remove_unused(volume: &dyn Volume, era: Era) -> io::Result<()> {
    remove_where(volume, |name| {
        name == SCRATCH_FILE || name.starts_with(LOADING) || era_in(name, STAGED).is_some_and(|found| found <= era)
    })
}

fn remove_where(volume: &dyn Volume, is_unused: impl Fn(&str) -> bool) -> io::Result<()> {
    volume.list()?.iter().filter(|name| is_unused(name)).try_for_each(|name| volume.remove(name))
}

fn era_in(name: &str, prefix: &str) -> Option<Era> {
    name.strip_prefix(prefix)?.split('.').next()?.parse().ok().map(Era::new)
}

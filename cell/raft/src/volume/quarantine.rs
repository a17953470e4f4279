//! Quarantines a volume's files. They are kept until the cell has committed this replica's replacement.

use std::io;

use cell_types::Space;

use super::{CORRUPT_MARKER, DIVERGED_MARKER, ENTRIES_FILE, INCOMING_FILE, LOG_FILE, STATE_FILE};
use crate::seams::Volume;

const PREFIX: &str = "set-aside-";

/// Renames every file of the volume to `set-aside-<n>.<name>`. The next open finds an empty volume.
pub(crate) fn quarantine(volume: &dyn Volume) -> io::Result<String> {
    let number = numbers(volume)?.max().unwrap_or(0) + 1;
    // A partial snapshot has no diagnostic value.
    remove_if_exists(volume, INCOMING_FILE)?;
    // The log is renamed last: as long as it exists, an interrupted quarantine is repeated.
    for name in [STATE_FILE, ENTRIES_FILE, LOG_FILE] {
        if volume.exists(name)? {
            volume.rename(name, &format!("{PREFIX}{number}.{name}"))?;
        }
    }
    // The markers have served their purpose.
    for name in [CORRUPT_MARKER, DIVERGED_MARKER] {
        remove_if_exists(volume, name)?;
    }
    Ok(format!("{PREFIX}{number}"))
}

pub(crate) fn remove_if_exists(volume: &dyn Volume, name: &str) -> io::Result<()> {
    if volume.exists(name)? { volume.remove(name) } else { Ok(()) }
}

/// Removes the quarantined files, which are not needed once the replica has rejoined its cell.
pub(crate) fn remove_quarantined(volume: &dyn Volume) -> io::Result<usize> {
    let names: Vec<_> = volume.list()?.into_iter().filter(|name| name.starts_with(PREFIX)).collect();
    for name in &names {
        volume.remove(name)?;
    }
    Ok(names.len())
}

/// Removes the quarantined files early if a state of their size would not fit beside them. Returns how many it has removed.
pub(crate) fn reclaim_space(volume: &dyn Volume) -> io::Result<usize> {
    let Some(space) = volume.space() else { return Ok(0) };
    let names = volume.list()?.into_iter().filter(|name| name.starts_with(PREFIX));
    let bytes: u64 = names.filter_map(|name| volume.allocated_bytes(&name)).sum();
    if (Space { used_bytes: space.used_bytes + bytes, ..space }).is_nearly_full() {
        remove_quarantined(volume)
    } else {
        Ok(0)
    }
}

/// Writes a marker file durably, for the next start.
pub(crate) fn write_marker(volume: &dyn Volume, marker: &str, reason: &str) -> io::Result<()> {
    super::create_file(volume, marker, reason.as_bytes())
}

/// Returns the reason in a marker file, if the file exists.
pub(super) fn read_marker(volume: &dyn Volume, marker: &str) -> io::Result<Option<String>> {
    if !volume.exists(marker)? {
        return Ok(None);
    }
    let file = volume.open(marker)?;
    /// A reason is one sentence.
    const REASON_LEN_MAX: u64 = 4096;
    let mut reason = vec![0; usize::try_from(file.len()?.min(REASON_LEN_MAX)).expect("small")];
    file.read(0, &mut reason)?;
    Ok(Some(String::from_utf8_lossy(&reason).into_owned()))
}

fn numbers(volume: &dyn Volume) -> io::Result<impl Iterator<Item = u32>> {
    let names = volume.list()?;
    Ok(names.into_iter().filter_map(|name| name.strip_prefix(PREFIX)?.split('.').next()?.parse().ok()))
}

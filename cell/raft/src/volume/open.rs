//! Opens a volume. Every detectable problem is reported here, before Raft sees the volume.

use cell_core::State;
use cell_types::{Era, VolumeId};

use super::database::open_checking_up_to;
use super::quarantine::{read_marker, remove_if_exists};
use super::recover::{is_recovery_volume, recover_from_own_log, recover_from_staged};
use super::store::Identity;
use super::{
    CHECK_MARKER, COMPACTING_FILE, CORRUPT_MARKER, DIVERGED_MARKER, ENTRIES_FILE, Error, FORMAT, LOG_FILE, STATE_FILE,
    SUSPECT_MARKER, Store, guarded, open_database, staged,
};
use crate::codec::corrupt;
use crate::options::Options;
use crate::seams::{Entropy, Volume};
use crate::types::{LogId, log_id};

/// redb's cache for `log.redb`, which has a few small rows.
pub(super) const LOG_PAGES_BYTES: usize = 1 << 20;

/// An open, checked volume.
pub(crate) struct Opened {
    pub(crate) store: Store,
    pub(crate) state: State,
}

/// Opens the volume, creating what an empty one lacks. Blocks.
pub(crate) fn open(volume: &dyn Volume, entropy: &dyn Entropy, options: &Options) -> Result<Opened, Error> {
    // This comes first, because the file may be what has filled the disk.
    remove_if_exists(volume, COMPACTING_FILE)?;
    recover_from_staged(volume, options)?;
    let opened = open_checked(volume, entropy, options).map_err(|error| reclassify(error, volume, options))?;
    staged::remove_unused(volume, Era::of_incarnation(options.incarnation))?;
    Ok(opened)
}

/// Reclassifies damage and divergence according to the volume's role in a restore.
fn reclassify(error: Error, volume: &dyn Volume, options: &Options) -> Error {
    // `None` if the damage hides which volume this is.
    let identity = || {
        options.recover?;
        volume.exists(LOG_FILE).ok().filter(|exists| *exists)?;
        Store::identity(&open_database(volume, LOG_FILE, LOG_PAGES_BYTES, |_| Ok(())).ok()?).ok()
    };
    match error {
        // The volume must not be quarantined, because no other replica has the data.
        Error::Corrupt(damage) if identity().is_some_and(|found| is_recovery_volume(&found, options)) => {
            Error::NotRecoverable(damage)
        }
        // The restore has decided which replica is right.
        Error::Diverged(_) => {
            let replaced = identity().filter(|found| !is_recovery_volume(found, options));
            replaced.and_then(|found| check_identity(&found, options).err()).unwrap_or(error)
        }
        other => other,
    }
}

fn open_checked(volume: &dyn Volume, entropy: &dyn Entropy, options: &Options) -> Result<Opened, Error> {
    if let Some(reason) = read_marker(volume, DIVERGED_MARKER)? {
        return Err(Error::Diverged(reason));
    }
    if let Some(reason) = read_marker(volume, CORRUPT_MARKER)? {
        return Err(Error::Corrupt(reason));
    }
    let has_log = volume.exists(LOG_FILE)?;
    if has_log && !volume.exists(STATE_FILE)? {
        return Err(Error::Corrupt(format!("{STATE_FILE} is missing")));
    }
    // Files are created in the order state, log, entries.
    if !has_log && volume.exists(ENTRIES_FILE)? {
        return Err(Error::Corrupt(format!("{LOG_FILE} is missing")));
    }
    if !has_log && volume.exists(STATE_FILE)? {
        // Either the file was never used or both other files are lost. In both cases it cannot be used.
        let name = super::quarantine(volume)?;
        tracing::warn!(%name, "quarantined a state file that has no log");
    }
    let mut checked_bytes_max = options.checked_bytes_max;
    if volume.exists(CHECK_MARKER)? {
        if volume.exists(SUSPECT_MARKER)? {
            tracing::warn!(
                "the process aborted again; verifying the state file, which takes a few seconds per gigabyte"
            );
            checked_bytes_max = u64::MAX;
        } else {
            tracing::warn!("the previous process aborted; the state file will be verified in the background");
            volume.rename(CHECK_MARKER, SUSPECT_MARKER)?;
        }
    }
    let state = open_checking_up_to(checked_bytes_max, volume, STATE_FILE, options.state_cache_bytes, |_| Ok(()))
        .map_err(|e| Error::from_io(STATE_FILE, e))?;
    remove_if_exists(volume, CHECK_MARKER)?;
    let id = VolumeId::new(entropy.u128());
    let log = open_database(volume, LOG_FILE, LOG_PAGES_BYTES, |database| Store::fill(database, options, id))
        .map_err(|e| Error::from_io(LOG_FILE, e))?;
    let found = Store::format(&log).map_err(|e| Error::from_io(LOG_FILE, e))?;
    if found > FORMAT {
        return Err(Error::Newer { found });
    }
    let identity = Store::identity(&log).map_err(|e| Error::from_io(LOG_FILE, e))?;
    let is_recovery_source = is_recovery_volume(&identity, options);
    if !is_recovery_source {
        check_identity(&identity, options)?;
    }
    // The state is checked before the log, because opening the log writes to it, and a volume that is too new must stay
    // unchanged.
    let state = guarded(|| Ok(State::open(state))).map_err(|e| Error::from_io(STATE_FILE, e))?;
    let state = state.and_then(|state| match (state.level(), options.level_supported) {
        (level, supported) if level > supported => Err(cell_core::Error::NewerLevel { level, supported }),
        _ => Ok(state),
    });
    let state = state.map_err(|error| match error {
        cell_core::Error::NewerFormat { found, .. } => Error::Newer { found },
        cell_core::Error::NewerLevel { .. } | cell_core::Error::Unknown(_) => Error::NewerState(error),
        other => Error::from_io(STATE_FILE, core_error(other)),
    })?;
    let store = guarded(|| Store::open(volume, log, entropy.u64(), options.log_growth_bytes()))
        .map_err(|e| Error::from_io(&format!("{ENTRIES_FILE} or its metadata in {LOG_FILE}"), e))?;
    check_state(&state, &store)?;
    if is_recovery_source {
        recover_from_own_log(volume, store, state, options)?;
        return open_checked(volume, entropy, options);
    }
    if let Some(found) = state.identity().map(|cell| cell.incarnation).filter(|found| *found > identity.incarnation) {
        return Err(Error::HalfRecovered { found, volume: identity.volume });
    }
    guarded(|| purge_stale_log(&state, &store)).map_err(|e| Error::from_io(ENTRIES_FILE, e))?;
    Ok(Opened { store, state })
}

/// Purges a log that ends before the state, as after a crash between installing a snapshot and purging. openraft does that itself, but
/// compares terms first: it overlooks a log whose last entries are of a later term and were never committed.
fn purge_stale_log(state: &State, store: &Store) -> std::io::Result<()> {
    let Some(durable) = state.durable().0.map(log_id) else { return Ok(()) };
    if store.last_log_id()?.is_some_and(|last| last.index < durable.index && last > durable) {
        store.purge(&durable)?;
    }
    Ok(())
}

fn check_identity(found: &Identity, options: &Options) -> Result<(), Error> {
    let expected = Identity::of(found.volume, options);
    if *found == expected {
        return Ok(());
    }
    if found.incarnation > expected.incarnation
        && (Identity { incarnation: expected.incarnation, ..found.clone() }) == expected
    {
        // Perhaps all that is left of the cell.
        return Err(Error::Later { found: found.incarnation, ours: expected.incarnation });
    }
    let name = |of: &Identity| {
        format!("cluster {}, cell {} (incarnation {}), replica {}", of.cluster, of.cell, of.incarnation, of.replica)
    };
    Err(Error::Foreign { found: name(found), expected: name(&expected) })
}

/// The log must reach back to the last durable checkpoint.
fn check_state(state: &State, store: &Store) -> Result<(), Error> {
    let purged: Option<LogId> = store.get("purged").map_err(|e| Error::from_io(LOG_FILE, e))?;
    let durable = state.durable().0.map(|at| at.index);
    if purged.map(|id| id.index) > durable {
        return Err(Error::Corrupt(format!("the log starts after {purged:?}, but the state ends at {durable:?}")));
    }
    Ok(())
}

/// Converts an error of the core to an I/O error, so that damage and disk failures are distinguished in one place.
pub(crate) fn core_error(error: cell_core::Error) -> std::io::Error {
    match error {
        cell_core::Error::Storage(source) => match &*source {
            redb::Error::Io(e) => std::io::Error::new(e.kind(), e.to_string()),
            redb::Error::Corrupted(what) => corrupt(what.clone()),
            other => std::io::Error::other(other.to_string()),
        },
        cell_core::Error::Corrupt(what) => corrupt(what),
        error @ cell_core::Error::UnfinishedSnapshot => corrupt(error.to_string()),
        other => std::io::Error::other(other),
    }
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;

    use super::*;
    use crate::codec::encode_entry;
    use crate::tests::{MemoryVolume, Random};
    use crate::types::{Entry, LeaderId, position};

    #[test]
    fn a_log_of_a_later_term_that_ends_before_the_state_continues_after_the_state() {
        let id = |term, index| LogId { leader_id: LeaderId { term, node_id: 1 }, index };
        let append = |store: &Store, log_id: LogId| {
            store.append(log_id.index, &[encode_entry(&Entry { log_id, payload: EntryPayload::Blank })])
        };
        let who = ("test".parse().unwrap(), "c0".parse().unwrap(), cell_types::Incarnation::new(1));
        let (volume, options) = (MemoryVolume::default(), Options::new(who, "c0-0".parse().unwrap(), vec![]));
        let Opened { store, mut state } = open(&volume, &Random::default(), &options).unwrap();
        append(&store, id(5, 0)).unwrap();
        state.note(position(&id(3, 20)), None);
        state.write_checkpoint().unwrap();
        drop((store, state));

        let store = open(&volume, &Random::default(), &options).unwrap().store;
        append(&store, id(6, 21)).unwrap();
    }
}

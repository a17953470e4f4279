//! Begins a new era on the volume that a restore names. The volume takes the state that was staged for the era, or
//! applies its own log, and becomes the only voter. Both paths end with one atomic step, and a restart before that step
//! repeats the whole path.

use std::io;

use cell_core::cell::Identity as CellIdentity;
use cell_core::{LogPosition, NewEra, State};
use cell_types::{BootCount, Era, NodeId, VolumeId};

use super::database::open_checking_up_to;
use super::open::LOG_PAGES_BYTES;
use super::store::{EraStart, Identity};
use super::{ENTRIES_FILE, Error, LOG_FILE, STATE_FILE, Store, core_error, guarded, open_database, quarantine, staged};
use crate::codec::encode_membership;
use crate::load::apply_own_log;
use crate::options::Options;
use crate::seams::Volume;
use crate::types::{Member, Membership, Vote, log_id};

/// More entries than a cell commits in a second. The log of an era therefore begins after every entry of earlier eras, lost
/// ones included. Other cells identify a move by the entry that began it.
const ENTRIES_PER_ERA: u64 = 1_000_000;

/// Whether the restore names this volume, and the volume has not entered the new era yet.
pub(super) fn is_recovery_volume(found: &Identity, options: &Options) -> bool {
    let before = Identity { incarnation: found.incarnation, ..Identity::of(found.volume, options) };
    options.recover == Some(found.volume) && found.incarnation < options.incarnation && *found == before
}

/// If a state is staged for this era and volume, quarantines the volume's files and installs that state.
pub(super) fn recover_from_staged(volume: &dyn Volume, options: &Options) -> Result<(), Error> {
    let Some(id) = options.recover else { return Ok(()) };
    let file = staged::state_file(Era::of_incarnation(options.incarnation), id);
    if !volume.exists(&file)? {
        return Ok(());
    }
    let start = guarded(|| {
        let (checked, cache) = (options.checked_bytes_max, options.state_cache_bytes);
        let database = open_checking_up_to(checked, volume, &file, cache, |_| Ok(()))?;
        begin_era(&mut State::open(database).map_err(core_error)?, id, 0, options)
    });
    let start = start.map_err(|error| match Error::from_io(&file, error) {
        Error::Corrupt(damage) => Error::NotRecoverable(damage),
        other => other,
    })?;
    let quarantined = quarantine(volume)?;
    let fill = |log: &redb::Database| Store::fill(log, options, id).and_then(|()| start.write(log));
    guarded(|| open_database(volume, LOG_FILE, LOG_PAGES_BYTES, fill).map(drop))?;
    volume.rename(&file, STATE_FILE)?;
    tracing::warn!(era = options.incarnation.get(), %quarantined, "the cell continues from the loaded state");
    Ok(())
}

/// Recovers a named volume that has no staged state. This requires its marker, which confirms that the volume's own
/// files are the right ones.
pub(super) fn recover_from_own_log(
    volume: &dyn Volume,
    store: Store,
    mut state: State,
    options: &Options,
) -> Result<(), Error> {
    let (era, id) = (Era::of_incarnation(options.incarnation), store.identity.volume);
    if !volume.exists(&staged::own_log_marker(era, id))? {
        return Err(Error::NotRecoverable(format!("no state is staged for incarnation {}", options.incarnation)));
    }
    guarded(|| apply_own_log(&store, &mut state))
        .map_err(|e| Error::from_io(&format!("{ENTRIES_FILE} or {STATE_FILE}"), e))?;
    let vote: Option<Vote> = store.get("vote").map_err(|e| Error::from_io(LOG_FILE, e))?;
    let term = vote.map_or(0, |vote| vote.leader_id.term);
    let start = guarded(|| begin_era(&mut state, id, term, options)).map_err(|e| Error::from_io(STATE_FILE, e))?;
    guarded(|| store.begin_era(&start)).map_err(|e| Error::from_io(LOG_FILE, e))?;
    tracing::warn!(%era, "the cell continues from this volume alone; data that only other replicas had is lost");
    Ok(())
}

/// Durably changes the state, and returns the matching contents of the log.
fn begin_era(state: &mut State, volume: VolumeId, voted_term: u64, options: &Options) -> io::Result<EraStart> {
    let Options { cluster, cell, incarnation, replica, recover_claims, .. } = options.clone();
    let ranges: Vec<_> = recover_claims.iter().filter(|claim| claim.cell == cell).map(|claim| claim.range).collect();
    let identity = CellIdentity { cluster, cell, incarnation };
    let node = state.begin_era(&NewEra { identity, replica, volume, ranges: &ranges }).map_err(core_error)?;

    let era = u64::from(Era::of_incarnation(incarnation).get());
    let term = (state.applied().0.map_or(0, |last| last.term).max(voted_term) + 1).max(era);
    let at = LogPosition { term, node, index: (state.applied_index() + 1).max(era * ENTRIES_PER_ERA) };
    state.note(at, Some(encode_membership(&single_voter(node, options)?)));
    state.write_checkpoint().map_err(core_error)?;

    let registered = state.registry().iter().find(|known| known.node == node);
    Ok(EraStart {
        identity: Identity::of(volume, options),
        node,
        boot: registered.map_or(BootCount::new(0), |known| known.boot),
        vote: Vote::new(term, node.get()),
        purged: log_id(at),
    })
}

fn single_voter(node: NodeId, options: &Options) -> io::Result<Membership> {
    let member = Member { replica: options.replica.clone() };
    let nodes = std::collections::BTreeMap::from([(node.get(), member)]);
    Membership::new(vec![[node.get()].into()], nodes).map_err(io::Error::other)
}

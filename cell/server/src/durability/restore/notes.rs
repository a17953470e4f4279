//! Reads the erasures and revocations that a restored state may lack.

use std::time::Duration;

use cell_backup::{NOTES_PREFIX, Note, NoteKind};
use cell_types::Timestamp;
use cell_types::planted::{Planted, is_planted};
use cell_types::restore::{Loaded, Revocation};
use futures_util::StreamExt;

use super::Error;
use super::source::Reader;

/// A note has the time of the cell that wrote it, which can be behind that of the restored cell.
const CLOCK_SKEW_MAX: Duration = Duration::from_secs(5);

/// Notes have about 100 bytes.
const NOTES_AHEAD: usize = 32;

/// Adds every note that is later than `loaded.until`. Notes of other cells count too: an erased user of a healthy cell can have
/// messages in this one.
pub(super) async fn add_notes(reader: &Reader, loaded: &mut Loaded) -> Result<(), Error> {
    let since = loaded.until.map_or(Timestamp::from_millis(0), |until| until.minus(CLOCK_SKEW_MAX));
    let names = reader.catalog(NOTES_PREFIX).await?.notes_since(since).to_vec();
    let mut notes = reader.read_ahead(names, NOTES_AHEAD, |key, name, sealed| Ok(Note::open(key, name, &sealed)?));

    while let Some((_, note)) = notes.next().await {
        let Note { time, user, kind } = note?;
        match kind {
            NoteKind::Erasure | NoteKind::RepeatedErasure(_) if is_planted(Planted::ErasureNotRepeated) => {}
            NoteKind::Erasure => add_erasure(loaded, user, time),
            NoteKind::RepeatedErasure(ended) => add_erasure(loaded, user, ended),
            NoteKind::Revocation { device, skew_millis } => {
                let before = time.plus(Duration::from_millis(skew_millis));
                loaded.revocations.push(Revocation { user, device, before });
            }
        }
    }
    Ok(())
}

fn add_erasure(loaded: &mut Loaded, user: cell_types::UserId, ended: Timestamp) {
    if !loaded.erased_at.contains_key(&user) {
        loaded.erasures.push(user.clone());
    }
    let last = loaded.erased_at.entry(user).or_default();
    *last = ended.max(*last);
}

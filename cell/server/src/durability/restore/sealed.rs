//! Checks that the sealed history of a loaded state exists.

use std::collections::BTreeMap;

use cell_backup::Store;
use cell_core::cold::SegmentId;

use super::{Error, File};
use crate::durability::cold::{folder_of, list_segments};

/// What a restore of the state would lack. `backup` has the copies of segments in pieces, and `cold` all others.
pub(crate) async fn missing_segments(
    file: &File,
    backup: &dyn Store,
    cold: Option<&dyn Store>,
) -> Result<Option<String>, Error> {
    let rows =
        file.with(|loader| loader.query(|state| state.segments(None, usize::MAX))).await.map_err(Error::Volume)?;
    let used = rows.iter().filter(|(_, row)| row.is_stored && row.usage.live.bytes > 0);
    let needed: BTreeMap<SegmentId, u64> = used.clone().map(|(id, row)| (*id, row.len.into())).collect();
    let Some(name) = used.map(|(_, row)| &row.store).next() else { return Ok(None) };
    let Some(store) = (if name == "cells" { Some(backup) } else { cold }) else {
        return Ok(Some(format!(
            "sealed history is in {name}, and cannot be read until spec.coldStorage names that store"
        )));
    };
    let listed = match list_segments(store, needed.keys().map(|id| folder_of(id.home)).collect()).await {
        Ok(listed) => listed,
        Err(error) => return Ok(Some(format!("failed to check the segments of sealed history: {error}"))),
    };
    let missing: Vec<_> = needed.iter().filter(|(id, len)| listed.get(id) != Some(len)).collect();
    let describe = |(first, _): &(&SegmentId, _)| {
        let (count, all) = (missing.len(), needed.len());
        format!(
            "{count} of {all} segments of sealed history are missing, such as {first}; put them back, or run `cold lose` in the restored cluster"
        )
    };
    Ok(missing.first().map(describe))
}

//! Reads the rows of a range from a checkpoint.

use super::*;

/// A reader of a checkpoint that includes the entry at `index`.
pub(super) async fn fresh_reader(context: &MoverContext, index: u64) -> Result<RangeReader, Stop> {
    let replica = &context.caller.replica;
    loop {
        let reader = replica.read(|state| state.range_reader()).ok_or(Stop::Ended)?;
        if reader.index() >= index {
            return Ok(reader);
        }
        if !replica.checkpoint().await {
            return Err(Stop::Ended);
        }
    }
}

/// Reads the next rows of the initial copy after `progress`.
pub(super) async fn read(
    context: &MoverContext,
    outgoing: &Outgoing,
    progress: CopyProgress,
    step_bytes: u64,
) -> Result<Batch, Stop> {
    let reader = fresh_reader(context, progress.as_of).await?;
    let (range, bytes_max) = (outgoing.range, step_bytes.min(CHUNK_BYTES as u64) as usize);
    let read = run_blocking(move || {
        let (mut after, mut chunks) = (progress.after, Vec::new());
        for _ in 0..chunks_of(step_bytes) {
            let (rows, is_last) = reader.rows(range, &after, bytes_max)?;
            after = rows.last().map_or(after, |(key, _)| key.to_vec());
            chunks.push(rows);
            if is_last {
                return Ok((chunks, true));
            }
            if chunks.iter().flatten().map(weigh).sum::<usize>() >= MESSAGE_BYTES {
                break;
            }
        }
        Ok((chunks, false))
    });
    read.await.map_err(unreadable)
}

//! Seals and thaws blocks, and keeps the rows of segments. See [`crate::cold`].

use std::sync::Arc;

use bytes::Bytes;
use cell_store::codec::FIRST_FORMAT;
use cell_store::{Error, Row};
use cell_types::planted::{Planted, is_planted};
use cell_types::{ConversationId, Cseq};

use crate::cell::command::fork::fork;
use crate::cold::actions::digest;
use crate::cold::actions::{BlockDigest, ColdCommand, SealStep};
use crate::cold::row::extent::{Extent, Place};
use crate::cold::row::segment::{Live, Segment, SegmentId};
use crate::messages::row::message::{MessageBlock, MessageBlockKey};
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::removal::command::erase_conversation::erase_thawed;
use crate::state::tables::{Tables, expect_row};

pub(crate) fn run(tables: &mut Tables, effects: &mut Vec<Effect>, command: &ColdCommand) -> Result<Reply, Error> {
    let key = match command {
        ColdCommand::Open(id, _)
        | ColdCommand::Seal(id, _)
        | ColdCommand::SetPieces(id, _)
        | ColdCommand::Forget(id) => Some(id.home),
        ColdCommand::Thaw(id, ..) | ColdCommand::Erased(id, _) => Some(id.home()),
        ColdCommand::SetUsage(_) => None,
    };
    if let Some(Err(rejection)) = key.map(|key| tables.check_owner(key)) {
        return Ok(Reply::Rejected(rejection));
    }
    match command {
        ColdCommand::Open(id, segment) => {
            let opened = tables.position.log_time;
            tables.segments.get_mut_or(id, || Segment { opened, ..segment.clone() })?;
        }
        ColdCommand::Seal(id, steps) => return seal(tables, *id, steps),
        ColdCommand::Thaw(id, place, blocks) => thaw(tables, effects, *id, *place, blocks)?,
        ColdCommand::Erased(id, done) => {
            if let Some(conversation) = tables.conversations.get_mut(id)? {
                conversation.erasing.retain(|erasing| erasing != done);
            }
        }
        ColdCommand::SetUsage(segments) => {
            for (id, usage) in segments {
                if tables.owns(id.home)
                    && let Some(segment) = tables.segments.get_mut(id)?
                {
                    segment.usage = *usage;
                }
            }
        }
        ColdCommand::SetPieces(id, pieces) => match tables.segments.get_mut(id)? {
            Some(segment) => segment.pieces = pieces.clone(),
            None => return Ok(Reply::Rejected(Rejection::Conflict("the segment was deleted"))),
        },
        ColdCommand::Forget(id) => tables.segments.remove(id),
    }
    Ok(Reply::Done)
}

fn seal(tables: &mut Tables, id: SegmentId, steps: &[SealStep]) -> Result<Reply, Error> {
    let now = tables.position.log_time;
    // After that time its owner may count the references, and must be able to rely on the count.
    if tables.segments.get(&id)?.is_none_or(|segment| now >= segment.opened.plus(segment.open_for)) {
        return Ok(Reply::Rejected(Rejection::Conflict("the segment takes no more references")));
    }
    for step in steps {
        let done = match step {
            SealStep::Attach { conversation, extents, replaces } => {
                attach(tables, id, *conversation, extents, replaces)?.into()
            }
            SealStep::Release { conversation, place, blocks } => release(tables, *conversation, *place, blocks)?,
        };
        tables.decisions.push(done);
    }
    Ok(Reply::Done)
}

fn attach(
    tables: &mut Tables,
    segment: SegmentId,
    id: ConversationId,
    extents: &[Extent],
    replaces: &[Place],
) -> Result<bool, Error> {
    let (Some(first), Some(last)) = (extents.first(), extents.last()) else { return Ok(false) };
    let Some(conversation) = tables.conversations.get(&id)?.filter(|_| tables.owns(id.home())) else {
        return Ok(false);
    };
    let (blocks, floor, end) =
        (first.first..last.end(), conversation.floor_block(), Cseq::new(last.end() * MessageBlock::LEN));
    let old = tables.extents_in(id, blocks.clone())?;
    let is_covered = |old: &Arc<Extent>| old.first.max(floor) >= blocks.start && old.end() <= blocks.end;
    let fits = blocks.start <= conversation.hot_block() && floor < blocks.end && end <= conversation.head;
    if !fits || !old.iter().all(is_covered) || !old.iter().map(|old| old.place).eq(replaces.iter().copied()) {
        return Ok(false);
    }
    drop(conversation);
    old.iter().for_each(|old| tables.extents.remove(&old.key(id)));
    let mut live = Live::default();
    for mut extent in extents.iter().filter(|extent| extent.end() > floor).cloned() {
        for (block, mark) in (extent.first..).zip(&mut extent.blocks) {
            mark.is_hot = block >= floor && old.iter().find_map(|old| old.mark(block)).is_none_or(|old| old.is_hot);
        }
        live += extent.live(floor);
        tables.extents.get_mut_or(&extent.key(id), || extent)?;
    }
    let sealed = &mut expect_row(tables.conversations.get_mut(&id)?, "conversation")?.sealed;
    *sealed = end.max(*sealed);
    let segment = expect_row(tables.segments.get_mut(&segment)?, "segment")?;
    segment.is_stored = true;
    segment.usage.live += live;
    Ok(true)
}

/// Returns the number of rows that it has removed.
fn release(tables: &mut Tables, id: ConversationId, place: Place, blocks: &[(u64, BlockDigest)]) -> Result<u64, Error> {
    let Some(extent) = extent_at(tables, id, place, blocks.first().map(|(block, _)| *block))? else { return Ok(0) };
    let (key, mut removed) = (extent.key(id), 0);
    drop(extent);
    for (block, sealed) in blocks {
        let row = MessageBlockKey { conversation: id, block: *block };
        let is_equal = |hot: Arc<MessageBlock>| digest(&hot) == *sealed || is_planted(Planted::SealDropsChangedBlock);
        if tables.messages.get(&row)?.is_some_and(is_equal)
            && let Some(mark) = expect_row(tables.extents.get_mut(&key)?, "extent")?.mark_mut(*block)
        {
            mark.is_hot = false;
            tables.messages.remove(&row);
            removed += 1;
        }
    }
    Ok(removed)
}

fn thaw(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    id: ConversationId,
    place: Place,
    blocks: &[(u64, Bytes)],
) -> Result<(), Error> {
    let Some(extent) = extent_at(tables, id, place, blocks.first().map(|(block, _)| *block))? else { return Ok(()) };
    let conversation = expect_row(tables.conversations.get(&id)?, "conversation")?;
    for (block, bytes) in blocks {
        if *block < conversation.floor_block() || !extent.has_cold(*block..*block + 1) {
            continue;
        }
        let row = MessageBlock::read(FIRST_FORMAT, bytes);
        let mut row = row.ok_or_else(|| Error::Unknown(format!("a thawed block of conversation {id}")))?;
        if conversation.is_deleted {
            row.remove_bodies();
        }
        let (key, is_lost) =
            (MessageBlockKey { conversation: id, block: *block }, row.last().is_some_and(|it| it.flags.lost));
        tables.messages.get_mut_or(&key, || row)?;
        let extent = expect_row(tables.extents.get_mut(&extent.key(id))?, "extent")?;
        expect_row(extent.mark_mut(*block), "extent")?.is_hot = true;
        tables.decisions.push(*block);
        if is_lost {
            tables.review_files(key)?;
        } else if !conversation.erasing.is_empty() && !conversation.is_deleted {
            fork(tables, id)?;
            erase_thawed(tables, effects, key, &conversation.erasing)?;
        }
    }
    Ok(())
}

/// The extent that has this block, if it is still the one at this place.
fn extent_at(
    tables: &Tables,
    id: ConversationId,
    place: Place,
    block: Option<u64>,
) -> Result<Option<Arc<Extent>>, Error> {
    let Some(block) = block.filter(|_| tables.owns(id.home())) else { return Ok(None) };
    Ok(tables.extents_in(id, block..block + 1)?.pop().filter(|extent| extent.place == place))
}

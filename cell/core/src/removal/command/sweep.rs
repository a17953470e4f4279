//! Background maintenance as an explicit, bounded command. It walks the entities in key order, in batches.

use bytes::Bytes;
use cell_store::{Entity, Error};
use cell_types::KeyRange;

use super::sweep_conversation::sweep_conversation;
use super::sweep_user::sweep_user;
use super::upgrade;
use crate::files::command::sweep_files;
use crate::record::Sweep;
use crate::record::effect::Effect;
use crate::record::reply::Reply;
use crate::removal::budget::Budget;
use crate::removal::row::sweep_mark::SweepMarkKey;
use crate::state::key::ChatEntity;
use crate::state::tables::Tables;

/// Entities per command, at tens of microseconds each if there is nothing to remove, so that `apply` does not stall.
const ENTITIES_MAX: u32 = 256;

/// Rows removed or read for removal per command, at about five microseconds each.
const ROWS_MAX: u32 = 1_000;

/// More than a sweep reads of an entity that has nothing to remove.
const TRIAL_ROWS: u32 = 200;

/// If an entity needs more than the budget allows, the next sweep visits it again.
pub(crate) fn sweep(tables: &mut Tables, effects: &mut Vec<Effect>, sweep: &Sweep) -> Result<Reply, Error> {
    let mut last = Entity::of_key(&sweep.from).unwrap_or(Entity::CLUSTER);
    if sweep.from.is_empty() {
        tables.expire_fences();
    }
    let mut budget = Budget(ROWS_MAX);
    for _ in 0..sweep.entities_max.min(ENTITIES_MAX) {
        let Some(entity) = next_served(tables, last)? else { return Ok(Reply::Swept { next: Vec::new() }) };
        if !sweep_entity(tables, effects, entity, &mut budget)? {
            break;
        }
        last = entity;
        if budget.is_spent() {
            break;
        }
    }
    Ok(Reply::Swept { next: last.as_bytes().to_vec() })
}

pub(crate) fn sweep_due(tables: &mut Tables, effects: &mut Vec<Effect>, found: &[Bytes]) -> Result<Reply, Error> {
    let mut entities: Vec<_> = found.iter().filter_map(|key| Entity::of_key(key)).collect();
    if found.is_empty() {
        tables.expire_fences();
        let marked = tables.sweep_index.iter().map(|mark| mark.0).filter(|entity| tables.owns(entity.placement()));
        entities.extend(marked.take(ENTITIES_MAX as usize + 1));
    }
    let (mut budget, mut reply) = (Budget(ROWS_MAX), Reply::Done);
    for (index, entity) in (0..).zip(entities) {
        if !tables.owns(entity.placement()) || !has_rows(tables, entity)? {
            continue;
        }
        if index >= ENTITIES_MAX || budget.is_spent() || !sweep_entity(tables, effects, entity, &mut budget)? {
            tables.mark_for_sweep(entity)?;
            reply = Reply::InProgress;
        }
    }
    Ok(reply)
}

/// Sweeps an entity for a trial. A change to a conversation's own row alone is not worth a log entry: it only shortens later sweeps.
pub(crate) fn would_sweep(tables: &mut Tables, entity: Entity) -> Result<bool, Error> {
    let progress = |tables: &Tables| {
        let conversation = entity.as_conversation().map(|id| tables.conversations.get(&id)).transpose()?.flatten();
        let rows = tables.rows_in_memory().0 - tables.conversations.layers.rows_in_memory().0;
        Ok::<_, Error>((rows, conversation.map(|conversation| conversation.indexed)))
    };
    let before = progress(tables)?;
    Ok(!sweep_entity(tables, &mut Vec::new(), entity, &mut Budget(TRIAL_ROWS))? || progress(tables)? != before)
}

/// False if the budget did not suffice.
fn sweep_entity(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    entity: Entity,
    budget: &mut Budget,
) -> Result<bool, Error> {
    let is_done = match (entity.as_user(), entity.as_conversation()) {
        (Some(user), _) => sweep_user(tables, effects, user, budget)? && upgrade::user(tables, user, budget)?,
        (_, Some(id)) => {
            sweep_files(tables, id, budget)?
                && sweep_conversation(tables, id, budget)?
                && upgrade::conversation(tables, effects, id, budget)?
        }
        _ => true,
    };
    if is_done && tables.sweep_index.has(&SweepMarkKey(entity)) {
        tables.sweep_marks.remove(&SweepMarkKey(entity));
    }
    Ok(is_done)
}

fn has_rows(tables: &Tables, entity: Entity) -> Result<bool, Error> {
    Ok(match (entity.as_user(), entity.as_conversation()) {
        (Some(user), _) => tables.users.get(&user)?.is_some(),
        (_, Some(conversation)) => tables.conversations.get(&conversation)?.is_some(),
        _ => false,
    })
}

/// Skips ranges that are arriving, frozen or left over from a move.
fn next_served(tables: &Tables, last: Entity) -> Result<Option<Entity>, Error> {
    let ranges = tables.cell.ranges.iter().map(|(range, _)| *range);
    for range in ranges.filter(|range| range.last() >= last.placement() && tables.owns(range.start())) {
        if let Some(next) = next_entity(tables, last, range)? {
            return Ok(Some(next));
        }
    }
    Ok(None)
}

/// The next entity in a range that has rows. A user or conversation with any rows always has its own row.
///
/// A removed row may still be in memory, or on disk until the next checkpoint. Replicas differ in that, so it must not
/// affect the result.
pub(crate) fn next_entity(tables: &Tables, last: Entity, range: KeyRange) -> Result<Option<Entity>, Error> {
    let mut last = last.max(Entity::before(range.start()));
    loop {
        let on_disk = tables.disk().seek(last.end().as_slice())?;
        let candidates = [
            tables.users.layers.next_in_memory(last),
            tables.conversations.layers.next_in_memory(last),
            on_disk.and_then(|key| Entity::of_key(&key)),
        ];
        let next = candidates.into_iter().flatten().min().filter(|next| range.contains(next.placement()));
        let Some(next) = next else { return Ok(None) };
        if has_rows(tables, next)? {
            return Ok(Some(next));
        }
        last = next;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::tests::test_cell::*;

    /// The entities that sweeps of one entity each stop at.
    fn walk(cell: &mut TestCell) -> BTreeSet<Vec<u8>> {
        let (mut seen, mut from) = (BTreeSet::new(), Vec::new());
        loop {
            let Reply::Swept { next } = cell.apply(Sweep { from, entities_max: 1 }) else { panic!("not swept") };
            if next.is_empty() {
                return seen;
            }
            assert!(seen.last().is_none_or(|last| *last < next), "in key order");
            seen.insert(next.clone());
            from = next;
        }
    }

    #[test]
    fn sweeps_visit_every_user_and_conversation_in_memory_and_on_disk() {
        let mut cell = TestCell::new();
        cell.send("alice", "bob", "on disk");
        cell.checkpoint();
        cell.send("carol", "bob", "in the clean cache");
        let checkpoint = cell.state.begin_checkpoint().unwrap();
        cell.send("alice", "dave", "changed");
        let entities = ["alice", "bob", "carol", "dave"].map(|id| Entity::user(user(id).key()));
        let conversations = [("alice", "bob"), ("carol", "bob"), ("alice", "dave")];
        let conversations = conversations.map(|(one, other)| Entity::conversation(direct(one, other)));
        let expected: BTreeSet<_> =
            entities.iter().chain(&conversations).map(|entity| entity.as_bytes().to_vec()).collect();
        assert_eq!(walk(&mut cell), expected);
        cell.state.end_checkpoint(checkpoint.write().unwrap());
        cell.checkpoint();
        assert_eq!(walk(&mut cell), expected);
    }

    #[test]
    fn an_invalid_position_restarts_the_sweep() {
        let mut cell = TestCell::new();
        cell.send("alice", "bob", "hello");
        assert!(
            matches!(cell.apply(Sweep { from: vec![1, 2, 3], entities_max: 9 }), Reply::Swept { next } if next.is_empty())
        );
    }
}

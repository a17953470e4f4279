//! Updates a mailbox's copies of messages that were edited, deleted or hidden after delivery.

use std::sync::Arc;

use cell_store::{Error, Row};
use cell_types::ConversationId;
use cell_types::planted::{Planted, is_planted};
use cell_types::{Cseq, Level, Useq, UserKey};

use crate::mailboxes::row::mailbox::MailboxBlockKey;
use crate::mailboxes::row::member::MemberKey;
use crate::mailboxes::stored::{Amendment, MailboxKind, Message};
use crate::removal::budget::Budget;
use crate::state::blocks::Blocks;
use crate::state::key::ChatEntity;
use crate::state::tables::{Tables, expect_row};
use crate::users::row::user::{Scrub, User, Withdrawn};

/// The number of deleted messages whose bodies a mailbox may still hold. Beyond it, each further deletion scrubs a part
/// of the mailbox.
pub(crate) const WITHDRAWN_MAX: usize = 64;

/// The limit is raised by up to this much, depending on the user's key. Members of a group get the same deletions, and
/// would otherwise all be scrubbed in one log entry.
const WITHDRAWN_SPREAD: u64 = 128;

/// The limit is also raised by one for this many mailbox rows.
const BLOCKS_PER_WITHDRAWN: u64 = 4;
/// Rows per scrub step. The longest mailbox takes a few hundred steps, and the list grows by at most twice that number.
const STEP_ROWS: u32 = 32;

/// Updates the recent messages, from which snapshots are built. Any other copy of a deleted body is hidden.
pub(crate) fn apply_amendment(
    tables: &mut Tables,
    at: MemberKey,
    (cseq, revision): (Cseq, u32),
    amendment: &Amendment,
) -> Result<(), Error> {
    if !is_planted(Planted::SnapshotShowsOldBody) {
        change_recent(tables, at, cseq, |message| message.amend(revision, amendment))?;
    }
    if *amendment == Amendment::Deleted {
        withdraw(tables, at, cseq, Withdrawn::ForAll)?;
    }
    Ok(())
}

/// The same for a message that the user has hidden.
pub(crate) fn hide(tables: &mut Tables, at: MemberKey, cseq: Cseq) -> Result<(), Error> {
    // A mailbox that does not know the conversation holds nothing of it.
    if tables.members.get(&at)?.is_some() {
        if !is_planted(Planted::SnapshotShowsHidden) {
            change_recent(tables, at, cseq, Message::hide)?;
        }
        withdraw(tables, at, cseq, Withdrawn::ForOne)?;
    }
    Ok(())
}

/// The same for all messages up to `upto`.
pub(crate) fn clear(tables: &mut Tables, at: MemberKey, upto: Cseq) -> Result<(), Error> {
    let Some(member) = tables.members.get(&at)? else { return Ok(()) };
    for useq in &member.recents {
        // A block that was trimmed is not shown.
        tables.change_mailbox(MailboxBlockKey::of(at.user, *useq), |block| {
            if let Some(entry) = block.get_mut(*useq)
                && let MailboxKind::Message { message, .. } = &mut Arc::make_mut(entry).kind
                && message.cseq <= upto
            {
                message.hide();
            }
        })?;
    }
    withdraw(tables, at, upto, Withdrawn::Cleared)
}

/// Changes a message in the mailbox, if a snapshot shows it.
fn change_recent(tables: &mut Tables, at: MemberKey, cseq: Cseq, change: impl Fn(&mut Message)) -> Result<(), Error> {
    let Some(useq) = find_recent(tables, at, cseq)? else { return Ok(()) };
    let changed = tables.change_mailbox(MailboxBlockKey::of(at.user, useq), |block| {
        if let MailboxKind::Message { message, .. } = &mut Arc::make_mut(block.get_mut(useq)?).kind {
            change(message);
        }
        Some(())
    })?;
    expect_row(changed.flatten(), "mailbox")
}

impl Tables {
    /// The mailbox's copy of a message that a snapshot shows. It lacks a long body.
    pub(crate) fn recent_message(&self, at: MemberKey, cseq: Cseq) -> Result<Option<Message>, Error> {
        let Some(useq) = find_recent(self, at, cseq)? else { return Ok(None) };
        let block = expect_row(self.mailboxes.get(&MailboxBlockKey::of(at.user, useq))?, "mailbox")?;
        Ok(if let MailboxKind::Message { message, .. } = &expect_row(block.get(useq), "mailbox")?.kind {
            Some(message.clone())
        } else {
            None
        })
    }
}

fn find_recent(tables: &Tables, at: MemberKey, cseq: Cseq) -> Result<Option<Useq>, Error> {
    let member = expect_row(tables.members.get(&at)?, "member")?;
    let mut blocks = Blocks::of(&tables.mailboxes);
    // A trimmed entry is not shown.
    let mut message_at = |useq: Useq| {
        let entry = blocks.get(MailboxBlockKey::of(at.user, useq))?.and_then(|block| block.get(useq));
        let Some(MailboxKind::Message { message, .. }) = entry.map(|entry| &entry.kind) else { return Ok(None) };
        Ok::<_, Error>(Some(message.cseq))
    };
    // The numbers ascend, usually without gaps, so the likely position is tried first. A scan could read one block per
    // entry, for every member of a group.
    let newer = usize::try_from(member.head.get().saturating_sub(cseq.get())).unwrap_or(usize::MAX);
    let likely = member.recents.len().saturating_sub(1).saturating_sub(newer);
    let Some(&useq) = member.recents.get(likely) else { return Ok(None) };
    match message_at(useq)? {
        Some(actual) if actual == cseq => return Ok(Some(useq)),
        Some(actual) if actual > cseq && likely == 0 => return Ok(None),
        _ => {}
    }
    for &useq in member.recents.iter().rev() {
        if let Some(actual) = message_at(useq)?.filter(|actual| *actual <= cseq) {
            return Ok((actual == cseq).then_some(useq));
        }
    }
    Ok(None)
}

/// Ensures that no later replay shows the body.
pub(crate) fn withdraw(tables: &mut Tables, at: MemberKey, cseq: Cseq, withdrawn: Withdrawn) -> Result<(), Error> {
    if withdrawn == Withdrawn::ForAll
        && tables.level() >= Level::EXACT_COUNTS
        && let Some(member) = tables.members.get_mut(&at)?.filter(|member| cseq > member.read)
    {
        member.uncounted.note_deleted(cseq);
        // In a large group, no event shows this deletion, and the details that report it find nothing left to change.
        member.details.iter_mut().for_each(|known| known.is_unannounced |= known.standing.is_large);
    }
    let level = tables.level();
    tables.mark_for_sweep(cell_store::Entity::user(at.user))?;
    let user = expect_row(tables.users.get_mut(&at.user)?, "user")?;
    user.withdrawn.push((at.conversation, cseq, withdrawn));
    // A scrub reads the whole mailbox. Letting the list grow in proportion amortizes that to a few rows per deletion.
    let blocks = MailboxBlockKey::of(at.user, user.head).block.saturating_sub(user.first_block);
    let more = if level >= Level::ACCOUNT_RECORDS { blocks / BLOCKS_PER_WITHDRAWN } else { 0 };
    if user.withdrawn.len() > WITHDRAWN_MAX + (more + at.user.placement.get() % WITHDRAWN_SPREAD) as usize {
        let mut user = User::clone(user);
        scrub(tables, at.user, &mut user, &mut Budget(STEP_ROWS))?;
        *expect_row(tables.users.get_mut(&at.user)?, "user")? = user;
    }
    Ok(())
}

/// Removes withdrawn bodies from a mailbox, continuing where the last call stopped. Returns false if the budget did not
/// suffice.
pub(crate) fn scrub(tables: &mut Tables, key: UserKey, user: &mut User, budget: &mut Budget) -> Result<bool, Error> {
    if user.withdrawn.is_empty() {
        return Ok(true);
    }
    let Scrub { covers, next_block } =
        user.scrub.take().unwrap_or(Scrub { covers: user.withdrawn.len(), next_block: 0 });
    // Most entries are not on the list, which a binary search shows without reading all of it.
    let mut sorted = user.withdrawn.clone();
    sorted.sort_unstable();
    let cleared = sorted.iter().filter(|(.., how)| *how == Withdrawn::Cleared).map(|(id, ..)| *id).collect::<Vec<_>>();
    let may_be_listed = |(id, cseq): (ConversationId, Cseq)| {
        cleared.binary_search(&id).is_ok()
            || sorted.binary_search_by_key(&(id, cseq), |(id, cseq, _)| (*id, *cseq)).is_ok()
    };
    let last = MailboxBlockKey::of(key, user.head).block;
    for block in next_block.max(user.first_block)..=last {
        if !budget.spend() {
            user.scrub = Some(Scrub { covers, next_block: block });
            return Ok(false);
        }
        let at = MailboxBlockKey { user: key, block };
        let row = expect_row(tables.mailboxes.get(&at)?, "mailbox")?;
        budget.charge(row.content_len());
        let withdrawn =
            |kind: &MailboxKind| body_of(kind).filter(|body| may_be_listed(*body)).and_then(|_| user.withdrawn(kind));
        if row.entries.iter().all(|entry| withdrawn(&entry.kind).is_none()) {
            continue;
        }
        tables.change_mailbox(at, |row| {
            for entry in &mut row.entries {
                if let Some(withdrawn) = withdrawn(&entry.kind) {
                    withhold(&mut Arc::make_mut(entry).kind, withdrawn);
                }
            }
        })?;
    }
    // Messages that were withdrawn since the scrub began may be in blocks that it had already passed.
    user.withdrawn.drain(..covers.min(user.withdrawn.len()));
    Ok(true)
}

/// Removes the body from an entry.
pub(crate) fn withhold(kind: &mut MailboxKind, withdrawn: Withdrawn) {
    match (withdrawn, kind) {
        (Withdrawn::ForAll, MailboxKind::Message { message, .. }) => {
            message.amend(message.revision, &Amendment::Deleted);
        }
        (Withdrawn::ForAll, MailboxKind::Amended { amendment, .. }) => *amendment = Amendment::Deleted,
        (Withdrawn::ForOne | Withdrawn::Cleared, MailboxKind::Message { message, .. }) => message.hide(),
        (Withdrawn::ForOne | Withdrawn::Cleared, kind) => {
            if let MailboxKind::Amended { conversation, cseq, .. } = *kind {
                *kind = MailboxKind::Hidden { conversation, cseq };
            }
        }
        _ => {}
    }
}

/// Removes a body that no user may see any more.
pub(crate) fn remove_body(kind: &mut MailboxKind) {
    withhold(kind, Withdrawn::ForAll);
}

/// The message whose body an entry may hold.
fn body_of(kind: &MailboxKind) -> Option<(ConversationId, Cseq)> {
    match kind {
        MailboxKind::Message { conversation, message } if !message.flags.hidden => Some((*conversation, message.cseq)),
        MailboxKind::Amended {
            conversation,
            cseq,
            amendment: Amendment::Edited(_) | Amendment::Annotated(Some(_)),
            ..
        } => Some((*conversation, *cseq)),
        _ => None,
    }
}

impl User {
    /// Whether an entry holds the body of a message that was deleted or hidden since.
    pub(crate) fn withdrawn(&self, kind: &MailboxKind) -> Option<Withdrawn> {
        let (conversation, cseq) = body_of(kind)?;
        let of_this = self.withdrawn.iter().filter(|(in_, of, withdrawn)| {
            *in_ == conversation && (cseq == *of || (cseq < *of && *withdrawn == Withdrawn::Cleared))
        });
        of_this.map(|(.., withdrawn)| *withdrawn).max()
    }
}

#[cfg(test)]
mod tests {
    use cell_types::MemberChange;

    use super::*;

    use crate::record::*;
    use crate::tests::test_cell::*;

    #[test]
    fn deletions_in_a_group_scrub_few_mailboxes_at_a_time() {
        let mut cell = TestCell::new();
        let conversation = cell.group_of(50);
        let mut searched = Vec::new();
        for cseq in (1..=200).map(Cseq::new) {
            cell.send_to_group(conversation, "alice", "spam");
            cell.apply(client(user("alice"), Amend::new(conversation, cseq, AmendKind::Delete)));
            let row = |n| cell.state.tables.users.get(&user(&format!("u{n}")).key()).unwrap().unwrap();
            searched.push((1..50).filter(|n| row(*n).withdrawn.is_empty()).count());
        }
        assert!(searched.iter().sum::<usize>() >= 49 && searched.iter().all(|count| *count < 10), "{searched:?}");
    }

    #[test]
    fn a_recent_message_is_found_also_before_a_gap() {
        let mut cell = TestCell::new();
        let conversation = cell.group_of(2);
        cell.send_to_group(conversation, "alice", "before");
        cell.apply(members("alice", conversation, MemberChange::Remove, &["u1"]));
        (0..20).for_each(|_| drop(cell.send_to_group(conversation, "alice", "meanwhile")));
        cell.apply(members("alice", conversation, MemberChange::Add, &["u1"]));
        cell.send_to_group(conversation, "alice", "after");
        let at = MemberKey { user: user("u1").key(), conversation };
        let useqs = [1, 2, 21, 22, 23].map(|cseq| find_recent(&cell.state.tables, at, Cseq::new(cseq)).unwrap());
        assert_eq!(useqs.map(|useq| useq.is_some()), [true, false, false, true, false]);
    }

    /// The messages whose bodies Bob's mailbox stores, regardless of what a replay shows.
    fn stored(cell: &TestCell) -> Vec<u64> {
        let block = |block| MailboxBlockKey { user: user("bob").key(), block };
        let rows = cell.state.tables.mailboxes.range(block(0), block(u64::MAX)).unwrap();
        let entries = rows.flat_map(|row| row.unwrap().1.entries.clone());
        let with_body = |entry: Arc<crate::mailboxes::stored::MailboxEntry>| match &entry.kind {
            MailboxKind::Message { message, .. } if message.body.is_some() => Some(message.cseq.get()),
            _ => None,
        };
        entries.filter_map(with_body).collect()
    }

    fn delete(cell: &mut TestCell, cseq: u64) {
        let (conversation, cseq) = (direct("alice", "bob"), Cseq::new(cseq));
        cell.apply(client(user("alice"), Amend::new(conversation, cseq, AmendKind::Delete)));
    }

    #[test]
    fn a_long_mailbox_is_scrubbed_in_steps_including_concurrent_deletions() {
        let mut cell = TestCell::new();
        cell.send_many("alice", "bob", 3_000);
        let bob = |cell: &TestCell| cell.state.tables.users.get(&user("bob").key()).unwrap().unwrap();
        let mut oldest = 2_901;
        while bob(&cell).scrub.is_none() {
            oldest -= 1;
            delete(&mut cell, oldest);
        }
        assert!(bob(&cell).scrub.unwrap().next_block == 32 && stored(&cell).len() == 3_000, "it has only begun");
        cell.checkpoint();
        cell.crash_and_replay();
        // The scrub has already passed this message.
        delete(&mut cell, 1);
        cell.sweep();
        assert_eq!(stored(&cell), (1..oldest).chain(2_901..=3_000).collect::<Vec<_>>());
        assert_eq!((bob(&cell).withdrawn.len(), bob(&cell).scrub), (1, None), "that one is still hidden");
        cell.sweep();
        assert_eq!((stored(&cell)[0], bob(&cell).withdrawn.len()), (2, 0));
    }
}

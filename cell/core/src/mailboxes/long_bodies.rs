//! Long bodies are stored outside their mailbox blocks. The blocks stay small, and most reads and changes of a block
//! need no long body (ADR 0036).
//!
//! In the block, such a body is empty, which no JSON text is. Its own row exists exactly as long as that placeholder
//! does.

use std::sync::Arc;

use bytes::Bytes;
use cell_store::Error;
use cell_types::{Body, Useq, UserKey};

use crate::mailboxes::row::long_body::{LongBody, LongBodyKey};
use crate::mailboxes::row::mailbox::{MailboxBlock, MailboxBlockKey};
use crate::mailboxes::stored::{Amendment, MailboxEntry, MailboxKind};
use crate::state::tables::{Tables, expect_row};

/// The longest inline body, so a block has at most 32 KiB of bodies. The test value makes both cases common.
const INLINE_LEN_MAX: usize = if cfg!(test) { 6 } else { 2 << 10 };

impl Tables {
    /// Moves a new entry's long body to its own row. Returns the entry for the block.
    pub(crate) fn store_long_body(
        &mut self,
        user: UserKey,
        useq: Useq,
        entry: &Arc<MailboxEntry>,
    ) -> Arc<MailboxEntry> {
        let mut entry = Arc::clone(entry);
        if let Some(body) = take_long(&mut entry) {
            self.long_bodies.insert_new(LongBodyKey { user, useq }, body);
        }
        entry
    }

    /// Returns a block's entry with its long body loaded.
    pub(crate) fn with_long_body(
        &self,
        user: UserKey,
        useq: Useq,
        entry: &Arc<MailboxEntry>,
    ) -> Result<Arc<MailboxEntry>, Error> {
        let mut entry = Arc::clone(entry);
        if is_external(&entry) {
            let row = expect_row(self.long_bodies.get(&LongBodyKey { user, useq })?, "long body")?;
            replace_body(&mut entry, row.0.clone());
        }
        Ok(entry)
    }

    /// The only way to change existing entries, which keeps the rows of long bodies consistent. `None` if there is no
    /// such block.
    pub(crate) fn change_mailbox<T>(
        &mut self,
        at: MailboxBlockKey,
        change: impl FnOnce(&mut MailboxBlock) -> T,
    ) -> Result<Option<T>, Error> {
        let Some(block) = self.mailboxes.get_mut(&at)? else { return Ok(None) };
        let were_external: Vec<_> = block.entries.iter().map(|entry| is_external(entry)).collect();
        let result = change(block);
        for ((number, entry), was_external) in (at.first().get()..).zip(&mut block.entries).zip(were_external) {
            let key = LongBodyKey { user: at.user, useq: Useq::new(number) };
            if was_external && !is_external(entry) {
                self.long_bodies.remove(&key);
            }
            if let Some(body) = take_long(entry) {
                self.long_bodies.insert_new(key, body);
            }
        }
        Ok(Some(result))
    }

    /// Removes a user's blocks in `first..end` with their long bodies. Before each block, calls `proceed` with the
    /// bytes of the previous block's long bodies. Returns the first remaining block.
    pub(crate) fn remove_mailbox_blocks(
        &mut self,
        user: UserKey,
        (first, end): (u64, u64),
        mut proceed: impl FnMut(usize) -> bool,
    ) -> Result<u64, Error> {
        if first >= end {
            return Ok(first);
        }
        let key = |block| LongBodyKey { user, useq: MailboxBlockKey { user, block }.first() };
        let (mut upto, mut keys, mut bytes) = (first, Vec::new(), 0);
        // The blocks are not read, because most have no long body.
        let mut bodies = self.long_bodies.range(key(first), key(end))?.peekable();
        while upto < end && proceed(std::mem::take(&mut bytes)) {
            upto += 1;
            while let Some(row) = bodies.next_if(|row| !matches!(row, Ok((at, _)) if *at >= key(upto))) {
                let (at, body) = row?;
                bytes += body.0.as_bytes().len();
                keys.push(at);
            }
        }
        drop(bodies);
        keys.iter().for_each(|key| self.long_bodies.remove(key));
        (first..upto).for_each(|block| self.mailboxes.remove(&MailboxBlockKey { user, block }));
        Ok(upto)
    }
}

/// Whether the body of a block's entry has a row of its own.
pub(crate) fn is_external(entry: &MailboxEntry) -> bool {
    entry.kind.body_len() == Some(0)
}

fn take_long(entry: &mut Arc<MailboxEntry>) -> Option<LongBody> {
    entry.kind.body_len().filter(|len| *len > INLINE_LEN_MAX)?;
    replace_body(entry, Body::from_checked(Bytes::new())).map(LongBody)
}

/// Replaces an entry's body, and returns the old one. The entry must have a body.
fn replace_body(entry: &mut Arc<MailboxEntry>, new: Body) -> Option<Body> {
    match &mut Arc::make_mut(entry).kind {
        MailboxKind::Message { message, .. } => message.body.replace(new),
        MailboxKind::Amended { amendment: Amendment::Edited(body), .. } => Some(std::mem::replace(body, new)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use cell_store::{Entity, Row};
    use cell_types::Cseq;

    use super::*;
    use crate::record::*;
    use crate::state::key::{ChatEntity, RowKey};
    use crate::tests::test_cell::*;

    /// The numbers of Bob's entries whose bodies have their own row.
    fn external(cell: &TestCell) -> Vec<u64> {
        let (first, last) = LongBodyKey::bounds(Entity::user(user("bob").key())).unwrap();
        cell.state.tables.long_bodies.range(first, last).unwrap().map(|row| row.unwrap().0.useq.get()).collect()
    }

    fn amend(cell: &mut TestCell, text: Option<&str>) {
        let mid = cell.message("alice", "bob", "").mid;
        let change = text.map_or(AmendKind::Delete, |text| AmendKind::Edit { mid, body: body(text) });
        cell.apply(client(user("alice"), Amend::new(direct("alice", "bob"), Cseq::new(1), change)));
    }

    #[test]
    fn a_row_exists_as_long_as_its_entry_has_a_long_body() {
        for has_checkpoints in [false, true] {
            let mut cell = TestCell::new();
            cell.send("alice", "bob", "the first");
            let steps: [(_, &[u64]); 4] =
                [(Some("the second"), &[2, 3]), (Some("3"), &[3]), (Some("the fourth"), &[2, 3, 5]), (None, &[3, 5])];
            for (text, rows) in steps {
                if has_checkpoints {
                    cell.checkpoint();
                }
                amend(&mut cell, text);
                assert_eq!(external(&cell), rows, "{text:?}");
                assert!(cell.mailbox("bob")[1].contains(text.unwrap_or("message 1")), "{:?}", cell.mailbox("bob"));
            }
            cell.sweep();
            cell.checkpoint();
            cell.crash_and_replay();
            assert_eq!(external(&cell), [0; 0]);
        }
    }

    #[test]
    fn rows_are_removed_with_their_blocks_and_blocks_stay_small() {
        let (mut cell, text) = (TestCell::new(), "x".repeat(65_000));
        (0..600).for_each(|_| drop(cell.send("alice", "bob", &text)));
        let block = MailboxBlockKey::of(user("bob").key(), Useq::new(20));
        assert!(cell.state.tables.mailboxes.get(&block).unwrap().unwrap().content_len() <= 16 * 128);
        assert_eq!(cell.apply(EraseUser::new(user("bob"))), crate::Reply::InProgress, "39 MB are too much at once");
        let left = external(&cell);
        assert!(left[0] % 16 == 1 && left.ends_with(&[601]), "{left:?}");
        cell.sweep();
        assert_eq!(external(&cell), [0; 0]);
    }
}

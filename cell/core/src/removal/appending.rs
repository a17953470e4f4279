//! What an append notes so that its data is removed in time.

use cell_store::{Error, Item, Row};
use cell_types::Timestamp;

use super::row::expiry::{Expiring, Expiry, ExpiryKey};
use crate::state::key::RowKey;
use crate::state::table::Table;
use crate::state::tables::expect_row;

/// A mailbox or a sender beyond its limit of entries is marked after this many more.
pub(crate) const SURPLUS_STEP: u64 = 256;

/// Appends an item to the block with this key and number. If the item's body expires before any other in the block, the
/// block's row in `expiries` moves to that time.
pub(crate) fn append_expiring<K: RowKey, V: Row + Clone + Expiring>(
    blocks: &mut Table<K, V>,
    expiries: &mut Table<ExpiryKey, Expiry>,
    (key, block, is_first): (K, u64, bool),
    item: impl Item<V>,
    expiry: Option<Timestamp>,
) -> Result<(), Error> {
    let next =
        if expiry.is_some() && !is_first { expect_row(blocks.get_mut(&key)?, V::NAME)?.next_expiry() } else { None };
    expect_row(blocks.append(key, is_first, item)?, V::NAME)?;
    let Some(at) = expiry.filter(|expiry| next.is_none_or(|next| *expiry < next)) else { return Ok(()) };
    let entity = key.entity();
    if let Some(at) = next {
        expiries.remove(&ExpiryKey { entity, at, block });
    }
    // The row may still exist for a body that was deleted.
    expiries.get_mut_or(&ExpiryKey { entity, at, block }, || Expiry)?;
    Ok(())
}

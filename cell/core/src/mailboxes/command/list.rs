//! Keeps a conversation's rows in its member's list in step with the member's row.

use cell_store::Error;
use cell_types::{Level, Tag, Useq, UserKey};

use crate::mailboxes::row::listing::ListedKey;
use crate::mailboxes::row::member::{ActivityKey, Listed, MemberKey};
use crate::removal::budget::Budget;
use crate::state::table::Table;
use crate::state::tables::{Tables, expect_row};

/// Moves the conversation to the top of the list, with the mailbox's newest entry.
pub(crate) fn raise(tables: &mut Tables, at: MemberKey, before: Option<Useq>, newest: Useq) -> Result<(), Error> {
    before.map_or(Ok(()), |before| remove(tables, at, before))?;
    if tables.level() < Level::VIEWS {
        tables.activity.insert_first(ActivityKey::new(at.user, newest), Listed(at.conversation));
        return Ok(());
    }
    file(tables, at, newest, Table::insert_first)
}

/// Lists a conversation that is not listed, with an earlier entry.
pub(crate) fn insert(tables: &mut Tables, at: MemberKey, newest: Useq) -> Result<(), Error> {
    if tables.level() < Level::VIEWS {
        tables.activity.insert_new(ActivityKey::new(at.user, newest), Listed(at.conversation));
        return Ok(());
    }
    file(tables, at, newest, Table::insert_new)
}

/// Takes the conversation off the list, if it is there with this entry.
pub(crate) fn remove(tables: &mut Tables, at: MemberKey, newest: Useq) -> Result<(), Error> {
    let listing = &mut expect_row(tables.members.get_mut(&at)?, "member")?.listing;
    listing.keys(at.user).for_each(|key| tables.listed.remove(&key));
    if listing.place.take().is_none() {
        tables.activity.remove(&ActivityKey::new(at.user, newest));
    }
    Ok(())
}

/// Moves the conversation to its partition, after it was read, marked or archived.
pub(crate) fn refile(tables: &mut Tables, at: MemberKey) -> Result<(), Error> {
    let Some(member) = tables.members.get(&at)? else { return Ok(()) };
    let Some((partition, newest)) = member.listing.place else { return Ok(()) };
    if partition == member.partition(at.conversation, &tables.own_settings(at, &member)?) {
        return Ok(());
    }
    drop(member);
    remove(tables, at, newest)?;
    insert(tables, at, newest)
}

pub(crate) fn retag(tables: &mut Tables, at: MemberKey, tags: &[Tag]) -> Result<(), Error> {
    let mut keys: Vec<u64> = tags.iter().map(Tag::key).collect();
    keys.sort_unstable();
    keys.dedup();
    let member = expect_row(tables.members.get(&at)?, "member")?;
    if member.listing.tags == keys {
        return Ok(());
    }
    let newest = tables.place_in_list(at.user, &member)?;
    drop(member);
    newest.map_or(Ok(()), |newest| remove(tables, at, newest))?;
    expect_row(tables.members.get_mut(&at)?, "member")?.listing.tags = keys;
    newest.map_or(Ok(()), |newest| insert(tables, at, newest))
}

/// Moves the rows from before level 7 into their partitions. False if the budget did not suffice.
pub(crate) fn upgrade(tables: &mut Tables, user: UserKey, budget: &mut Budget) -> Result<bool, Error> {
    let (first, last) = (ActivityKey::new(user, Useq::new(u64::MAX)), ActivityKey::new(user, Useq::ZERO));
    let rows: Vec<_> = tables.activity.range(first, last)?.take(budget.0 as usize + 1).collect::<Result<_, _>>()?;
    for (key, conversation) in rows {
        if !budget.spend() {
            return Ok(false);
        }
        tables.activity.remove(&key);
        insert(tables, MemberKey { user, conversation: conversation.0 }, key.newest())?;
    }
    Ok(true)
}

fn file(
    tables: &mut Tables,
    at: MemberKey,
    newest: Useq,
    put: fn(&mut Table<ListedKey, Listed>, ListedKey, Listed),
) -> Result<(), Error> {
    let own = tables.own_settings(at, &*expect_row(tables.members.get(&at)?, "member")?)?;
    let member = expect_row(tables.members.get_mut(&at)?, "member")?;
    member.listing.place = Some((member.partition(at.conversation, &own), newest));
    member.listing.keys(at.user).for_each(|key| put(&mut tables.listed, key, Listed(at.conversation)));
    Ok(())
}

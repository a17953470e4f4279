//! Renaming a group.

use super::update::{Fields, Request, record};
use crate::command::conversation::announce::managed_by;
use crate::record::{DataChange, Rename};
use crate::row::GroupKey;
use crate::tables::Tables;
use crate::{Effect, Error, Rejection, Reply};

pub(in crate::command) fn rename(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    rename: &Rename,
) -> Result<Reply, Error> {
    if let Some(reply) = earlier_answer_or_refusal(tables, rename)? {
        return Ok(reply);
    }
    let fields =
        Fields { name: Some(&rename.name), data: &DataChange::Keep, attributes: &cell_types::Attributes::default() };
    record(tables, effects, rename.conversation, Request::of(rename.mid, rename), fields, Some(rename.by.clone()))
}

/// `None` if the group would be renamed.
pub(in crate::command) fn earlier_answer_or_refusal(tables: &Tables, rename: &Rename) -> Result<Option<Reply>, Error> {
    let id = rename.conversation;
    if let Err(rejection) = tables.check_owner(id.home()) {
        return Ok(Some(Reply::Rejected(rejection)));
    }
    let Some(group) = tables.groups.get(&GroupKey(id))? else {
        return Ok(Some(Reply::Rejected(Rejection::NoSuchConversation)));
    };
    // Before the other checks: a retry gets the first answer, even if its sender has lost the role since.
    if let Some(reply) = Request::of(rename.mid, rename).earlier_answer(&group) {
        return Ok(Some(reply));
    }
    Ok(managed_by(tables, &rename.by, id)?.err().map(Reply::Rejected))
}

#[cfg(test)]
mod tests {
    use cell_types::{ConversationId, MessageId};

    use super::*;
    use crate::record::BroadcastHead;
    use crate::tests::test_cell::*;
    use crate::view::Counterpart;

    fn named(by: &str, conversation: ConversationId, mid: u128, name: &str) -> Rename {
        Rename { by: user(by), conversation, mid: MessageId::from_u128(mid), name: name.to_owned() }
    }

    fn listed_name(cell: &TestCell, of: &str) -> String {
        let page = cell.state.conversations(&user(of), None, 1, 9_999).unwrap().unwrap();
        let Counterpart::Group { name, .. } = &page.conversations[0].with else { panic!("not a group") };
        name.clone()
    }

    #[test]
    fn members_see_the_new_name_and_a_late_retry_does_not_undo_a_later_one() {
        let mut cell = TestCell::at_newest_level();
        let id = cell.group_of(2);
        for rename in [named("alice", id, 7, "city"), named("alice", id, 8, "state"), named("alice", id, 7, "city")] {
            assert_eq!(cell.apply(rename), Reply::Done);
        }
        assert_eq!(cell.mailbox("u1")[1..], ["2: renamed to city by alice", "3: renamed to state by alice"]);
        assert_eq!(listed_name(&cell, "u1"), "state");
        assert_eq!(cell.apply(named("alice", id, 7, "other")), rejected(Rejection::MidReuse));
    }

    #[test]
    fn only_admins_of_a_group_rename_it() {
        let mut cell = TestCell::at_newest_level();
        let id = cell.group_of(2);
        cell.send("alice", "bob", "hello");
        assert_eq!(cell.apply(named("u1", id, 7, "city")), rejected(Rejection::RoleForbids));
        assert_eq!(cell.apply(named("bob", id, 7, "city")), rejected(Rejection::NoSuchConversation));
        assert_eq!(cell.apply(named("bob", direct("alice", "bob"), 7, "x")), rejected(Rejection::NoSuchConversation));
    }

    #[test]
    fn members_of_a_large_group_get_the_name_with_its_next_head() {
        let mut cell = TestCell::at_newest_level();
        let id = cell.group_of(300);
        cell.apply(BroadcastHead { conversation: id });
        cell.apply(named("alice", id, 7, "city"));
        cell.apply(BroadcastHead { conversation: id });
        assert!(cell.mailbox("u1").iter().any(|entry| entry.ends_with("renamed to city")), "{:?}", cell.mailbox("u1"));
        assert_eq!(listed_name(&cell, "u1"), "city");
    }
}

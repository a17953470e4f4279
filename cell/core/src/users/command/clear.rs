//! Clears a conversation's history up to a message, for one user. The other members still see the messages.

use cell_store::Error;
use cell_types::{Cseq, UserId};

use super::member_settings::{change, has_room, sync};
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::state::tables::Tables;
use crate::users::actions::settings::Clear;
use crate::users::row::member_settings::MemberSettingsKey;

pub(crate) fn clear(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    by: &UserId,
    clear: &Clear,
) -> Result<Reply, Error> {
    let Clear { conversation: id, upto, .. } = *clear;
    let Some((conversation, _)) = tables.visible(by, id)? else {
        return Ok(Reply::Rejected(Rejection::NoSuchConversation));
    };
    let key = MemberSettingsKey { conversation: id, member: by.key() };
    if !has_room(tables, key)? {
        return Ok(Reply::Rejected(Rejection::Backlog));
    }
    let upto = upto.min(conversation.head);
    let cleared = tables.member_settings.get(&key)?.and_then(|settings| settings.hidden.cleared());
    if upto > cleared.unwrap_or(Cseq::ZERO) {
        change(tables, key, by)?.hidden.clear(upto);
    }
    // Also after a repeat: the user's home cell may have lost it in a recovery.
    sync(tables, effects, key)?;
    Ok(Reply::Done)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::*;
    use crate::tests::test_cell::*;

    fn upto(by: &str, cseq: u64) -> Change {
        client(user(by), Clear::new(direct("alice", "bob"), Cseq::new(cseq)))
    }

    #[test]
    fn cleared_messages_are_hidden_in_history_replay_and_snapshot_for_that_user_alone() {
        let mut cell = TestCell::at_newest_level();
        cell.send_many("alice", "bob", 3);
        cell.take_effects();
        assert_eq!(cell.apply(upto("bob", 2)), Reply::Done);
        assert_eq!(cell.take_effects(), ["bob 5: cleared up to 2"]);
        assert_eq!(cell.messages("bob", "alice"), ["1 (hidden)", "2 (hidden)", "3 2"]);
        assert_eq!(cell.mailbox("bob")[1..4], ["2: message 1 (hidden)", "3: message 2 (hidden)", "4: message 3 2"]);
        let listed = cell.state.conversations(&user("bob"), None, 1, 9_999).unwrap().unwrap().conversations;
        assert_eq!(listed[0].last.iter().map(|message| message.flags.hidden).collect::<Vec<_>>(), [true, true, false]);
        assert_eq!(cell.messages("alice", "bob"), ["1 0", "2 1", "3 2"]);
    }

    #[test]
    fn it_only_grows_and_stops_at_the_head() {
        let mut cell = TestCell::at_newest_level();
        cell.send_many("alice", "bob", 1_000);
        cell.take_effects();
        for cseq in [0, 5_000, 1, 1_000] {
            assert_eq!(cell.apply(upto("bob", cseq)), Reply::Done);
        }
        assert_eq!(cell.take_effects(), ["bob 1002: cleared up to 1000"]);
        cell.send("alice", "bob", "new");
        assert_eq!(cell.mailbox("bob").last().unwrap(), "1003: message 1001 new");
        assert_eq!(cell.apply(upto("carol", 1)), rejected(Rejection::NoSuchConversation));
    }

    #[test]
    fn hiding_the_next_message_is_not_a_clear() {
        let mut cell = TestCell::at_newest_level();
        cell.send_many("alice", "bob", 2);
        cell.apply(upto("bob", 1));
        cell.take_effects();
        cell.apply(client(user("bob"), Hide::new(direct("alice", "bob"), Cseq::new(2))));
        assert_eq!(cell.take_effects(), ["bob 5: 2 is hidden"]);
    }
}

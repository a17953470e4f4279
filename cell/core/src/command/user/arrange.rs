//! Mutes and archives a conversation. Only the member's home cell stores these settings.

use std::sync::Arc;

use cell_types::planted::{Planted, is_planted};
use cell_types::{ConversationId, ConversationKind, Timestamp, UserId, UserKey};

use super::member_settings::store_view;
use crate::command::mailbox::append::append;
use crate::record::Arrange;
use crate::row::{GroupViewKey, MemberKey, SettingsView, SettingsViewKey};
use crate::stored::{MailboxEntry, MailboxKind};
use crate::tables::Tables;
use crate::{Effect, Error, Rejection, Reply};

pub(in crate::command) fn arrange(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    arrange: &Arrange,
) -> Result<Reply, Error> {
    let Arrange { user: id, conversation, mute_until, archived } = arrange;
    let (user, conversation) = (id.key(), *conversation);
    if let Err(rejection) = tables.check_owner(user.placement) {
        return Ok(Reply::Rejected(rejection));
    }
    let is_in = tables.members.get(&MemberKey { user, conversation })?.is_some()
        && (conversation.kind() == ConversationKind::Direct
            || tables.group_views.get(&GroupViewKey { user, conversation })?.is_some());
    if !is_in {
        return Ok(Reply::Rejected(Rejection::NoSuchConversation));
    }
    let at = SettingsViewKey { user, conversation };
    let known = tables.settings_views.get(&at)?.unwrap_or_default();
    let muted = if is_planted(Planted::ArchiveEndsMute) { Timestamp::default() } else { known.mute_until };
    let (mute_until, archived) = (mute_until.unwrap_or(muted), archived.unwrap_or(known.archived));
    if (mute_until, archived) != (known.mute_until, known.archived) {
        store_view(tables, at, SettingsView { mute_until, archived, ..SettingsView::clone(&known) })?;
        let kind = MailboxKind::Arranged { conversation, mute_until, archived };
        append(tables, effects, user, id, Arc::new(MailboxEntry { at: tables.position.log_time, kind }))?;
    }
    Ok(Reply::Done)
}

/// Repeats the mute and archive settings after a user has rejoined a group, because its introduction does not include
/// them.
pub(in crate::command) fn resend(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    (id, user): (&UserId, UserKey),
    conversation: ConversationId,
) -> Result<(), Error> {
    let Some(view) = tables.settings_views.get(&SettingsViewKey { user, conversation })? else { return Ok(()) };
    let SettingsView { mute_until, archived, .. } = *view;
    if (mute_until, archived) != Default::default() {
        let kind = MailboxKind::Arranged { conversation, mute_until, archived };
        append(tables, effects, user, id, Arc::new(MailboxEntry { at: tables.position.log_time, kind }))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use cell_types::{GroupHistory, MemberChange, MessageId, Timestamp};

    use super::*;
    use crate::record::MakeGroup;
    use crate::tests::test_cell::*;

    fn arrange(cell: &mut TestCell, id: &str, mute_until: Option<u64>, archived: Option<bool>) -> Reply {
        let mute_until = mute_until.map(Timestamp::from_millis);
        cell.apply(Arrange { user: user(id), conversation: direct("alice", "bob"), mute_until, archived })
    }

    #[test]
    fn mute_and_archive_are_independent_and_per_member() {
        let mut cell = TestCell::new();
        cell.send("alice", "bob", "hello");
        cell.take_effects();
        assert_eq!(arrange(&mut cell, "bob", Some(9), None), Reply::Done);
        assert_eq!(arrange(&mut cell, "bob", None, Some(true)), Reply::Done);
        arrange(&mut cell, "bob", Some(9), Some(true));
        let effects = ["bob 3: muted until 9, archived: false", "bob 4: muted until 9, archived: true"];
        assert_eq!(cell.take_effects(), effects, "and nothing where it is so already");
        let own = |id| cell.state.conversations(&user(id), None, 1, 9).unwrap().unwrap().conversations[0].own;
        assert_eq!((own("bob").mute_until.as_millis(), own("bob").archived), (9, true));
        assert_eq!(own("alice"), Default::default());
        let is_muted = |at| {
            let at = Timestamp::from_millis(at);
            cell.state.is_muted(user("bob").key(), direct("alice", "bob"), at).unwrap()
        };
        assert!(is_muted(8) && !is_muted(9));
    }

    #[test]
    fn a_member_who_rejoins_gets_the_mute_and_archive_settings_again() {
        let mut cell = TestCell::new();
        let (maker, mid, history) = (user("alice"), MessageId::from_u128(1), GroupHistory::Join);
        cell.apply(MakeGroup { creator: maker, mid, name: "trip".to_owned(), history, users: vec![user("bob")] });
        let conversation = ConversationId::group(&user("alice"), mid);
        let until = Some(Timestamp::from_millis(9));
        cell.apply(Arrange { user: user("bob"), conversation, mute_until: until, archived: Some(true) });
        for (by, change) in [("bob", MemberChange::Leave), ("alice", MemberChange::Add)] {
            cell.take_effects();
            cell.apply(members(by, conversation, change, &["bob"]));
        }
        let effects = cell.take_effects();
        let arranged = effects.iter().filter(|effects| effects.ends_with("muted until 9, archived: true"));
        assert_eq!(arranged.count(), 1, "{effects:?}");
    }

    #[test]
    fn a_non_member_cannot_mute_or_archive() {
        let mut cell = TestCell::new();
        assert_eq!(arrange(&mut cell, "bob", Some(9), None), rejected(Rejection::NoSuchConversation));
        let (maker, mid, history) = (user("alice"), MessageId::from_u128(1), GroupHistory::Join);
        cell.apply(MakeGroup { creator: maker, mid, name: "trip".to_owned(), history, users: vec![user("bob")] });
        let conversation = cell_types::ConversationId::group(&user("alice"), mid);
        let arrange = Arrange { user: user("bob"), conversation, mute_until: None, archived: Some(true) };
        assert_eq!(cell.apply(arrange.clone()), Reply::Done);
        cell.apply(members("bob", conversation, MemberChange::Leave, &["bob"]));
        assert_eq!(cell.apply(arrange), rejected(Rejection::NoSuchConversation));
    }
}

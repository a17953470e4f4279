//! Mutes, archives and marks a conversation. Only the member's home cell stores these settings.

use std::sync::Arc;

use cell_store::Error;
use cell_types::planted::{Planted, is_planted};
use cell_types::{ConversationId, ConversationKind, Notify, Timestamp, UserId, UserKey};

use super::member_settings::store_view;
use crate::groups::row::group::GroupViewKey;
use crate::mailboxes::command::append::append;
use crate::mailboxes::command::list;
use crate::mailboxes::row::member::MemberKey;
use crate::mailboxes::stored::{MailboxEntry, MailboxKind};
use crate::mailboxes::summary::OwnSettings;
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::state::tables::Tables;
use crate::users::actions::settings::Arrange;
use crate::users::row::member_settings::{SettingsView, SettingsViewKey};

pub(crate) fn arrange(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    id: &UserId,
    arrange: &Arrange,
) -> Result<Reply, Error> {
    let Arrange { conversation, mute_until, archived, marked, notify, .. } = arrange;
    let (user, conversation) = (id.key(), *conversation);
    let at = MemberKey { user, conversation };
    let is_in = tables.members.get(&at)?.is_some()
        && (conversation.kind() == ConversationKind::Direct
            || tables.group_views.get(&GroupViewKey { user, conversation })?.is_some());
    if !is_in {
        return Ok(Reply::Rejected(Rejection::NoSuchConversation));
    }
    let now = tables.position.log_time;
    change(tables, effects, id, at, |view| {
        let muted = if is_planted(Planted::ArchiveEndsMute) { Timestamp::default() } else { view.mute_until };
        (view.mute_until, view.archived) = (mute_until.unwrap_or(muted), archived.unwrap_or(view.archived));
        view.marked = marked.map_or(view.marked, |marked| marked.then_some(now));
        view.notify = notify.unwrap_or(view.notify);
    })?;
    Ok(Reply::Done)
}

/// Clears a mark from before this time.
pub(crate) fn unmark(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    id: &UserId,
    at: MemberKey,
    before: Timestamp,
) -> Result<(), Error> {
    if tables.members.get(&at)?.is_some_and(|member| member.has_settings_view) {
        change(tables, effects, id, at, |view| view.marked = view.marked.filter(|marked| *marked >= before))?;
    }
    Ok(())
}

/// Repeats the settings after a user has rejoined a group, because a plain introduction does not include them.
pub(crate) fn resend(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    (id, user): (&UserId, UserKey),
    conversation: ConversationId,
) -> Result<(), Error> {
    let Some(view) = tables.settings_views.get(&SettingsViewKey { user, conversation })? else { return Ok(()) };
    let own = OwnSettings { blocked: false, ..view.settings() };
    if own == OwnSettings::default() {
        Ok(())
    } else {
        notify(tables, effects, id, MemberKey { user, conversation }, own)
    }
}

fn change(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    id: &UserId,
    at: MemberKey,
    change: impl FnOnce(&mut SettingsView),
) -> Result<(), Error> {
    let key = SettingsViewKey { user: at.user, conversation: at.conversation };
    let known = tables.settings_views.get(&key)?.unwrap_or_default();
    let mut view = SettingsView::clone(&known);
    change(&mut view);
    let own = view.settings();
    if view != *known {
        store_view(tables, key, view)?;
    }
    if own != known.settings() {
        list::refile(tables, at)?;
        notify(tables, effects, id, at, own)?;
    }
    Ok(())
}

fn notify(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    id: &UserId,
    at: MemberKey,
    own: OwnSettings,
) -> Result<(), Error> {
    let conversation = at.conversation;
    let kind = match own {
        OwnSettings { marked: false, notify: Notify::All, mute_until, archived, .. } => {
            MailboxKind::Arranged { conversation, mute_until, archived }
        }
        own => MailboxKind::Marked { conversation, own },
    };
    append(tables, effects, at.user, id, Arc::new(MailboxEntry { at: tables.position.log_time, kind })).map(drop)
}

#[cfg(test)]
mod tests {
    use cell_types::{GroupHistory, MemberChange, MessageId, Timestamp};

    use super::*;
    use crate::record::*;
    use crate::tests::test_cell::*;

    fn arrange(cell: &mut TestCell, id: &str, mute_until: Option<u64>, archived: Option<bool>) -> Reply {
        let mute_until = mute_until.map(Timestamp::from_millis);
        cell.apply(client(user(id), Arrange { mute_until, archived, ..Arrange::new(direct("alice", "bob")) }))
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
        cell.apply(client(maker, MakeGroup::new(mid, "trip".to_owned(), history, vec![user("bob")])));
        let conversation = ConversationId::group(&user("alice"), mid);
        let until = Some(Timestamp::from_millis(9));
        cell.apply(client(
            user("bob"),
            Arrange { mute_until: until, archived: Some(true), ..Arrange::new(conversation) },
        ));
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
        cell.apply(client(maker, MakeGroup::new(mid, "trip".to_owned(), history, vec![user("bob")])));
        let conversation = cell_types::ConversationId::group(&user("alice"), mid);
        let arrange = client(user("bob"), Arrange { archived: Some(true), ..Arrange::new(conversation) });
        assert_eq!(cell.apply(arrange.clone()), Reply::Done);
        cell.apply(members("bob", conversation, MemberChange::Leave, &["bob"]));
        assert_eq!(cell.apply(arrange), rejected(Rejection::NoSuchConversation));
    }
}

//! Delivers a conversation's events to a mailbox, in order and exactly once.

use std::sync::Arc;

use cell_store::Error;
use cell_types::planted::{Planted, is_planted};
use cell_types::{Audience, ConversationId, ConversationKind, Cseq, Eseq, Level, MemberChange, Notice, Useq, UserId};

use super::append::append;
use super::delivery::{Addressee, Delivery, Origin, introduced_after};
use super::rewind::rewind;
use super::{details, list, withdrawn};
use crate::groups::command::view::{apply_deletion, sync_data};
use crate::groups::row::group::{GroupView, GroupViewKey};
use crate::mailboxes::actions::ForkInfo;
use crate::mailboxes::row::listing::Listing;
use crate::mailboxes::row::member::{Member, MemberKey};
use crate::mailboxes::row::uncounted::Uncounted;
use crate::mailboxes::stored::{Amendment, Lineage, MailboxEntry, MailboxKind};
use crate::messages::hidden::HiddenMessages;
use crate::record::effect::Effect;
use crate::state::tables::{Tables, expect_row};
use crate::users::command::push::note_streamed;
use crate::users::command::{arrange, member_settings};
use crate::users::row::member_settings::SettingsViewKey;
use crate::users::row::push::PushKey;

/// Whether the mailbox accepted a delivery.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Accepted,
    /// The event is not the next one. The mailbox has everything up to this event, and the sender resumes from there.
    OutOfOrder(Eseq),
}

/// Accepts the event only if its predecessor is the last one accepted, so retries and failovers neither duplicate nor
/// skip events.
pub(crate) fn deliver(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    delivery: &Delivery<'_>,
) -> Result<Outcome, Error> {
    let Delivery {
        conversation, lineage, to: Addressee { user: id, key, .. }, introduction, prev, eseq, entry, ..
    } = *delivery;
    let at = MemberKey { user: key, conversation };
    let with = if let MailboxKind::Conversation { with, .. } = introduction.unwrapped() { with } else { id };
    if is_planted(Planted::TakenTwiceAfterTrim) {
        forget_position(tables, at, delivery)?;
    }
    let (mut was_erased, mut known, mut reaches_version) = (false, None, false);
    let (is_new, has_view) = match tables.members.get_mut(&at)? {
        Some(member) if member.incarnation < lineage.incarnation => {
            // A delivery from another cell carries its forks, and the mailbox has already applied them.
            let home =
                if tables.cell.owns(conversation.home()) { tables.conversations.get(&conversation)? } else { None };
            rewind(tables, effects, at, lineage, home.as_ref().map_or(&[], |home| &home.forks))?;
            return deliver(tables, effects, delivery);
        }
        Some(member) if prev.is_none() && member.eseq >= eseq => return Ok(Outcome::OutOfOrder(member.eseq)),
        Some(member) if prev.is_some_and(|prev| member.eseq != prev) || member.incarnation != lineage.incarnation => {
            return Ok(Outcome::OutOfOrder(member.eseq));
        }
        Some(member) => {
            known = member.details;
            reaches_version =
                known.and_then(|known| known.version).is_some_and(|version| member.eseq < version && version <= eseq);
            member.eseq = eseq;
            if member.is_past(&entry.kind) || matches!(entry.kind, MailboxKind::Hidden { .. }) {
                sync_data(tables, key, conversation, introduction)?;
                let is_publication = details::receive(tables, delivery, known)? || reaches_version;
                return details::announce(tables, effects, id, at, is_publication).map(|()| Outcome::Accepted);
            }
            was_erased = member.is_erased();
            if was_erased {
                member.with = with.clone();
            }
            (false, member.has_settings_view)
        }
        None if prev.is_some_and(|prev| prev != Eseq::ZERO) => return Ok(Outcome::OutOfOrder(Eseq::ZERO)),
        None => (true, tables.settings_views.get(&SettingsViewKey { user: key, conversation })?.is_some()),
    };
    if is_new {
        let member = new_member(lineage.incarnation, eseq, with);
        tables.members.insert_new(at, Member { has_settings_view: has_view, ..member });
    }
    if matches!(entry.kind, MailboxKind::GroupDeleted { .. }) {
        return apply_deletion(tables, effects, delivery.to, &entry.kind).map(|()| Outcome::Accepted);
    }
    let is_new = is_new || was_erased;
    let is_publication = details::receive(tables, delivery, known)? || reaches_version;
    introduce(tables, effects, delivery, is_new)?;
    let entry =
        &if has_view { member_settings::filter_event(tables, effects, delivery, is_new)? } else { Arc::clone(entry) };
    let is_creation = matches!(entry.kind, MailboxKind::Group { .. });
    let shown = if is_creation { introducing(tables, at, delivery, Arc::clone(entry))? } else { Arc::clone(entry) };
    if let MailboxKind::Amended { cseq, amendment: Amendment::Edited(_), .. } = entry.kind
        && tables.level() >= Level::APPS
        && tables.pushes.get(&PushKey(key))?.is_some()
        && tables.recent_message(at, cseq)?.is_some_and(|message| message.flags.extras().is_streaming)
    {
        note_streamed(tables, at, cseq)?;
    }
    let useq = append(tables, effects, key, id, shown)?;
    note_activity(tables, effects, id, at, (useq, &entry.kind))?;
    sync_group(tables, id, at, &entry.kind)?;
    sync_name(tables, at, &entry.kind)?;
    sync_heads(tables, at, &entry.kind)?;
    sync_timer(tables, at, lineage, &entry.kind)?;
    if let MailboxKind::Amended { cseq, revision, amendment, .. } = &entry.kind {
        withdrawn::apply_amendment(tables, at, (*cseq, *revision), amendment)?;
        if let Amendment::Edited(body) = amendment
            && tables.level() >= Level::VIEWS
        {
            expect_row(tables.members.get_mut(&at)?, "member")?.note_mentions(id, *cseq, body);
        }
    }
    if known.is_some() || is_publication {
        details::announce(tables, effects, id, at, is_publication)?;
    }
    Ok(Outcome::Accepted)
}

/// Completes an entry that introduces a conversation: with its details, or below level 7 with the data of the delivery.
fn introducing(
    tables: &mut Tables,
    at: MemberKey,
    delivery: &Delivery<'_>,
    entry: Arc<MailboxEntry>,
) -> Result<Arc<MailboxEntry>, Error> {
    let Some(data) = delivery.introduction.data() else {
        return Ok(details::introduction(tables, at, &delivery.entry.kind)?.unwrap_or(entry));
    };
    let kind = MailboxKind::WithData { group: Box::new(entry.kind.clone()), data: Some(data.clone()) };
    Ok(Arc::new(MailboxEntry { at: entry.at, kind }))
}

/// Implements a planted bug: a duplicate is detected only while the mailbox still has an entry of its conversation.
fn forget_position(tables: &mut Tables, at: MemberKey, delivery: &Delivery<'_>) -> Result<(), Error> {
    let floor = tables.users.get(&at.user)?.map(|user| user.floor);
    if let (Some(member), Some(prev)) = (tables.members.get_mut(&at)?, delivery.prev)
        && member.eseq >= delivery.eseq
        && member.newest().is_some_and(|newest| Some(newest) <= floor)
    {
        member.eseq = prev;
    }
    Ok(())
}

/// Moves the conversation to the top of the user's list if the event is a new message, a head or a new group.
fn note_activity(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    id: &UserId,
    at: MemberKey,
    (useq, kind): (Useq, &MailboxKind),
) -> Result<(), Error> {
    let (head, is_own) = match kind {
        MailboxKind::Message { message, .. } => (Some(message.cseq), message.sender == *id),
        MailboxKind::Head { cseq, .. } => (Some(*cseq), false),
        MailboxKind::Group { .. } => (None, false),
        _ => return Ok(()),
    };
    let (level, now) = (tables.level(), tables.position.log_time);
    let member = expect_row(tables.members.get_mut(&at)?, "member")?;
    if matches!(kind, MailboxKind::Head { .. }) && head == Some(member.head) && member.newest().is_some() {
        // The head reports a change to an existing message.
        return Ok(());
    }
    member.head = head.unwrap_or(member.head);
    let makes_contact = is_own && !member.has_written;
    if is_own {
        member.read = member.read.max(member.head);
        member.has_written = true;
        member.forget_read();
    } else if level >= Level::EXACT_COUNTS
        && let MailboxKind::Message { message, .. } = kind
    {
        match message.exp {
            _ if message.body.is_none() => member.uncounted.note_deleted(message.cseq),
            Some(exp) => member.uncounted.note_expiring(message.cseq, exp, now),
            None => {}
        }
        if let Some(body) = message.body.as_ref().filter(|_| level >= Level::VIEWS) {
            member.note_mentions(id, message.cseq, body);
        }
    }
    let before = member.newest();
    member.push_recent(useq);
    list::raise(tables, at, before, useq)?;
    if makes_contact && expect_row(tables.users.get(&at.user)?, "user")?.shown_to == Audience::Contacts {
        effects.push(Effect::AudienceChanged { user: at.user });
    }
    Ok(())
}

/// Corrects what lost events have left in the user's list: the timer, the details, and a group's name and size. Lists a group again
/// that a rewind has taken off.
pub(crate) fn reintroduce(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    to: Addressee<'_>,
    (conversation, lineage): (ConversationId, Lineage),
    restored: &ForkInfo,
    introduction: &MailboxKind,
) -> Result<(), Error> {
    let at = MemberKey { user: to.key, conversation };
    let member = tables.members.get_mut(&at)?;
    let Some(member) = member.filter(|member| member.incarnation == lineage.incarnation) else { return Ok(()) };
    member.ttl = restored.ttl;
    let direct = (conversation.kind() == ConversationKind::Direct).then_some(introduction);
    let Some(introduction) = restored.group.as_deref().or(direct).filter(|_| !member.is_erased()) else {
        return Ok(());
    };
    let (known, eseq) = (member.details, member.eseq);
    let kind = MailboxKind::Head { conversation, cseq: member.head, eseq };
    let entry = &Arc::new(MailboxEntry { at: tables.position.log_time, kind });
    let delivery =
        Delivery { conversation, lineage, to, introduction, prev: None, eseq, entry, origin: Origin::Record };
    let is_publication = details::receive(tables, &delivery, known)?;
    introduce(tables, effects, &delivery, false)?;
    details::announce(tables, effects, to.user, at, is_publication)
}

/// Appends the introduction that precedes the first event of a conversation, or of a group that the user has rejoined.
fn introduce(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    delivery: &Delivery<'_>,
    is_new: bool,
) -> Result<(), Error> {
    let Delivery { conversation, lineage, to: Addressee { user: id, key, since }, introduction, entry, .. } = *delivery;
    let introduction = introduction.unwrapped();
    if let MailboxKind::Group { name, members, ttl, .. } = introduction {
        let at = GroupViewKey { user: key, conversation };
        if let Some(view) = tables.group_views.get(&at)? {
            // A large group does not deliver membership changes, so the count comes from the introduction.
            if matches!(entry.kind, MailboxKind::Head { .. }) {
                let own = MemberKey { user: key, conversation };
                if view.members != *members || expect_row(tables.members.get(&own)?, "member")?.ttl != *ttl {
                    details::change(tables, own, |known| known.is_unannounced = true)?;
                }
                if view.members != *members {
                    expect_row(tables.group_views.get_mut(&at)?, "group view")?.members = *members;
                }
                sync_timer(tables, MemberKey { user: key, conversation }, lineage, introduction)?;
                if view.name != *name && tables.level() >= Level::PINS {
                    let ts = tables.position.log_time;
                    let kind =
                        MailboxKind::Notice(Notice::Rename { conv: conversation, name: name.clone(), by: None, ts });
                    sync_name(tables, MemberKey { user: key, conversation }, &kind)?;
                    append(tables, effects, key, id, Arc::new(MailboxEntry { at: ts, kind }))?;
                }
            }
            return sync_data(tables, key, conversation, delivery.introduction);
        }
        let rejoined_after = if is_new { None } else { tables.users.get(&key)?.map(|user| user.head) };
        let view = GroupView {
            rejoined_after: rejoined_after.unwrap_or(Useq::ZERO),
            ..GroupView::new(name.clone(), *members)
        };
        tables.group_views.insert_new(at, GroupView { data: delivery.introduction.data().cloned(), ..view });
        sync_timer(tables, MemberKey { user: key, conversation }, lineage, introduction)?;
    } else if !is_new {
        return Ok(());
    }
    let kind = introduced_after(introduction.clone(), since);
    if let MailboxKind::Group { head, .. } = kind {
        // Messages from before the user joined are not unread.
        let member = expect_row(tables.members.get_mut(&MemberKey { user: key, conversation })?, "member")?;
        (member.head, member.read) = (member.head.max(head), member.read.max(head));
    }
    // The group's creation event is itself an introduction.
    if !matches!(entry.kind, MailboxKind::Group { .. }) {
        let entry = Arc::new(MailboxEntry { at: tables.position.log_time, kind });
        let entry = introducing(tables, MemberKey { user: key, conversation }, delivery, entry)?;
        let useq = append(tables, effects, key, id, entry)?;
        note_activity(tables, effects, id, MemberKey { user: key, conversation }, (useq, introduction))?;
        arrange::resend(tables, effects, (id, key), conversation)?;
    }
    Ok(())
}

/// Updates the group's view at the member's home after a membership change.
fn sync_group(tables: &mut Tables, id: &UserId, at: MemberKey, event: &MailboxKind) -> Result<(), Error> {
    let MailboxKind::Member { user, change, role, .. } = event else { return Ok(()) };
    if user == id && role.is_some() {
        details::change(tables, at, |known| known.standing.role = *role)?;
    }
    let view = GroupViewKey { user: at.user, conversation: at.conversation };
    let is_leaving = matches!(change, MemberChange::Remove | MemberChange::Leave);
    if is_leaving && user == id {
        tables.group_views.remove(&view);
        let newest = tables.members.get(&at)?.and_then(|member| member.newest());
        if let Some(newest) = newest {
            list::remove(tables, at, newest)?;
        }
        details::forget(tables, at)?;
    } else if !expect_row(tables.members.get(&at)?, "member")?.details.is_some_and(|known| known.standing.hides_members)
        && let Some(view) = tables.group_views.get_mut(&view)?
    {
        match change {
            // The introduction already counts the user who joins.
            MemberChange::Add if user != id => view.members += 1,
            _ if is_leaving => view.members = view.members.saturating_sub(1),
            _ => {}
        }
    }
    Ok(())
}

/// Keeps the name in the member's list of conversations up to date.
fn sync_name(tables: &mut Tables, at: MemberKey, event: &MailboxKind) -> Result<(), Error> {
    if let MailboxKind::Notice(Notice::Rename { name, .. }) = event
        && let Some(view) =
            tables.group_views.get_mut(&GroupViewKey { user: at.user, conversation: at.conversation })?
    {
        view.name.clone_from(name);
    }
    Ok(())
}

/// Records whether a group delivers events or heads. A small group also sends a head for events that retention has
/// removed.
fn sync_heads(tables: &mut Tables, at: MemberKey, event: &MailboxKind) -> Result<(), Error> {
    let head = match event {
        _ if at.conversation.kind() == ConversationKind::Direct => return Ok(()),
        MailboxKind::Head { cseq, eseq, .. } => Some((*cseq, *eseq)),
        MailboxKind::Message { .. } | MailboxKind::Amended { .. } => None,
        _ => return Ok(()),
    };
    let view = GroupViewKey { user: at.user, conversation: at.conversation };
    if tables.group_views.get(&view)?.is_some_and(|view| view.first_head.is_some() != head.is_some()) {
        expect_row(tables.group_views.get_mut(&view)?, "group view")?.first_head = head;
    }
    Ok(())
}

/// Updates the conversation's timer at the member's home.
fn sync_timer(tables: &mut Tables, at: MemberKey, lineage: Lineage, event: &MailboxKind) -> Result<(), Error> {
    let ttl = match event {
        MailboxKind::Timer { ttl, .. } | MailboxKind::Group { ttl, .. } => *ttl,
        // A recovery may have lost the last timer event. Each message carries the timer that is in effect.
        MailboxKind::Message { message, .. } if lineage != Lineage::FIRST => message.ttl(),
        _ => return Ok(()),
    };
    if expect_row(tables.members.get(&at)?, "member")?.ttl != ttl {
        expect_row(tables.members.get_mut(&at)?, "member")?.ttl = ttl;
    }
    Ok(())
}

fn new_member(incarnation: u32, eseq: Eseq, with: &UserId) -> Member {
    Member {
        incarnation,
        eseq,
        with: with.clone(),
        head: Cseq::ZERO,
        read: Cseq::ZERO,
        peer_read: Cseq::ZERO,
        peer_delivered: Cseq::ZERO,
        recents: Vec::new(),
        has_settings_view: false,
        since: None,
        ttl: None,
        has_written: false,
        uncounted: Uncounted::default(),
        listing: Listing::default(),
        mentions: HiddenMessages::default(),
        details: None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::test_cell::*;

    /// Bob's mailbox has everything up to event 2.
    fn delivered() -> TestCell {
        let mut cell = TestCell::new();
        cell.send_many("alice", "bob", 2);
        cell.take_effects();
        cell
    }

    fn offer(cell: &mut TestCell, member: &str, incarnation: u32, prev: u64, eseq: u64) -> Outcome {
        let conversation = direct("alice", "bob");
        let kind = MailboxKind::Read { conversation, user: user("alice"), upto: Cseq::new(eseq) };
        let entry = Arc::new(MailboxEntry { at: START, kind });
        let member = user(member);
        let introduction = &MailboxKind::Conversation { conversation, with: user("alice") };
        let delivery = Delivery {
            conversation,
            lineage: Lineage { incarnation, ..Lineage::FIRST },
            to: Addressee { user: &member, key: member.key(), since: Cseq::ZERO },
            introduction,
            prev: Some(Eseq::new(prev)),
            eseq: Eseq::new(eseq),
            entry: &entry,
            origin: Origin::Record,
        };
        deliver(&mut cell.state.tables, &mut cell.effects, &delivery).unwrap()
    }

    #[test]
    fn the_next_event_is_accepted_once() {
        let mut cell = delivered();
        assert_eq!(offer(&mut cell, "bob", 0, 2, 3), Outcome::Accepted);
        assert_eq!(cell.take_effects(), ["bob 4: alice read 3"]);
        assert_eq!(offer(&mut cell, "bob", 0, 2, 3), Outcome::OutOfOrder(Eseq::new(3)));
        assert!(cell.take_effects().is_empty());
    }

    #[test]
    fn an_out_of_order_event_is_answered_with_the_mailbox_position() {
        let mut cell = delivered();
        assert_eq!(offer(&mut cell, "bob", 0, 5, 6), Outcome::OutOfOrder(Eseq::new(2)));
        assert_eq!(offer(&mut cell, "bob", 0, 0, 1), Outcome::OutOfOrder(Eseq::new(2)));
        assert!(cell.take_effects().is_empty());
    }

    #[test]
    fn an_empty_mailbox_starts_with_the_introduction_and_the_first_event() {
        let mut cell = delivered();
        assert_eq!(offer(&mut cell, "carol", 0, 2, 3), Outcome::OutOfOrder(Eseq::ZERO));
        assert!(cell.take_effects().is_empty());
        assert_eq!(offer(&mut cell, "carol", 0, 0, 1), Outcome::Accepted);
        assert_eq!(cell.take_effects(), ["carol 1: conversation with alice", "carol 2: alice read 1"]);
    }
}

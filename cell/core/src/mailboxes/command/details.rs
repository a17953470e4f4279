//! Stores a conversation's details at a member's home, and announces each change with a summary.

use std::sync::Arc;

use cell_store::Error;
use cell_types::{Eseq, Level, UserId};

use super::append::append;
use super::delivery::{Delivery, Origin};
use super::list;
use crate::groups::row::group::GroupViewKey;
use crate::mailboxes::row::member::MemberKey;
use crate::mailboxes::stored::{MailboxEntry, MailboxKind};
use crate::mailboxes::summary::{Details, GroupCounts, Labels};
use crate::messages::row::details::{KnownDetails, LabelsKey};
use crate::record::effect::Effect;
use crate::state::tables::{Tables, expect_row};
use crate::users::command::push::note_streamed;

/// Stores the details that come with a delivery. False if the mailbox, which knew the `known` ones, needs none.
pub(crate) fn receive(
    tables: &mut Tables,
    delivery: &Delivery<'_>,
    known: Option<KnownDetails>,
) -> Result<bool, Error> {
    let (id, version) = (delivery.conversation, known.map(|known| known.version));
    let local = if delivery.origin == Origin::ThisCell && tables.level() >= Level::VIEWS {
        tables.newer_details(id, delivery.to.user, version)?
    } else {
        None
    };
    match local.as_ref().or(delivery.introduction.details()) {
        Some(details) if version != Some(Some(details.version)) => {
            let at = MemberKey { user: delivery.to.key, conversation: id };
            if let Some((cseq, ended)) = details.counts.as_ref().and_then(|counts| counts.streamed)
                && version.flatten().is_some_and(|known| known < ended)
            {
                note_streamed(tables, at, cseq)?;
            }
            store(tables, at, details).map(|()| true)
        }
        _ => Ok(false),
    }
}

fn store(tables: &mut Tables, at: MemberKey, details: &Details) -> Result<(), Error> {
    let mut known = expect_row(tables.members.get(&at)?, "member")?.details.unwrap_or_default();
    known.is_unannounced |= known.standing != details.standing;
    (known.version, known.standing) = (Some(details.version), details.standing);
    if let Some(labels) = &details.labels {
        known.is_unannounced |= store_labels(tables, at, labels)?;
        known.has_labels = *labels != Labels::default();
    }
    if let Some(members) = details.members
        && let Some(view) =
            tables.group_views.get_mut(&GroupViewKey { user: at.user, conversation: at.conversation })?
    {
        known.is_unannounced |= std::mem::replace(&mut view.members, members) != members;
    }
    let member = expect_row(tables.members.get_mut(&at)?, "member")?;
    if let Some(GroupCounts { after, uncounted, mentions, .. }) = &details.counts {
        let before = (member.uncounted.clone(), member.mentions.clone());
        member.uncounted.adopt(uncounted);
        member.mentions.truncate(*after);
        mentions.iter().for_each(|(cseq, is_mentioned)| member.set_mentioned(*cseq, *is_mentioned));
        member.forget_read();
        known.is_unannounced |= (&before.0, &before.1) != (&member.uncounted, &member.mentions);
    }
    // Most direct conversations have no details, and get these only during a restore.
    member.details =
        Some(known).filter(|known| *known != KnownDetails { version: Some(Eseq::ZERO), ..KnownDetails::default() });
    Ok(())
}

/// True if they have changed.
fn store_labels(tables: &mut Tables, at: MemberKey, labels: &Labels) -> Result<bool, Error> {
    let MemberKey { user, conversation } = at;
    let (key, view) = (LabelsKey { user, conversation }, GroupViewKey { user, conversation });
    // Below level 7, the group's view has its data.
    if tables.group_views.get(&view)?.is_some_and(|view| view.data.is_some()) {
        expect_row(tables.group_views.get_mut(&view)?, "group view")?.data = None;
    }
    if *tables.labels.get(&key)?.unwrap_or_default() == *labels {
        return Ok(false);
    }
    if *labels == Labels::default() {
        tables.labels.remove(&key);
    } else {
        tables.labels.get_mut_or(&key, Labels::default)?.clone_from(labels);
    }
    list::retag(tables, at, &labels.tags).map(|()| true)
}

/// Appends a summary if the view has changed. A large group's changes wait for a delivery that `is_publication`.
pub(crate) fn announce(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    user: &UserId,
    at: MemberKey,
    is_publication: bool,
) -> Result<(), Error> {
    let member = expect_row(tables.members.get(&at)?, "member")?;
    let is_due =
        member.details.is_some_and(|known| known.is_unannounced && (is_publication || !known.standing.is_large));
    if is_due && tables.place_in_list(at.user, &member)?.is_some() {
        drop(member);
        let summary = Box::new(take_summary(tables, at)?);
        let entry =
            MailboxEntry { at: tables.position.log_time, kind: MailboxKind::Summary { summary, is_new: false } };
        append(tables, effects, at.user, user, Arc::new(entry))?;
    }
    Ok(())
}

/// The entry that introduces a conversation with details, `before` an event. `None` if it has none.
pub(crate) fn introduction(
    tables: &mut Tables,
    at: MemberKey,
    before: &MailboxKind,
) -> Result<Option<Arc<MailboxEntry>>, Error> {
    if expect_row(tables.members.get(&at)?, "member")?.details.is_none() {
        return Ok(None);
    }
    let mut summary = Box::new(take_summary(tables, at)?);
    if matches!(before, MailboxKind::Head { .. }) {
        // The head stands for events that the client has yet to fetch. No message has a lower event number than its own.
        summary.eseq = summary.eseq.map(|_| Eseq::new(summary.head.get()));
    }
    let kind = MailboxKind::Summary { summary, is_new: true };
    Ok(Some(Arc::new(MailboxEntry { at: tables.position.log_time, kind })))
}

fn take_summary(tables: &mut Tables, at: MemberKey) -> Result<crate::mailboxes::summary::ConversationSummary, Error> {
    change(tables, at, |known| known.is_unannounced = false)?;
    tables.summary(at)
}

/// Changes the member's details, if there are any.
pub(crate) fn change(tables: &mut Tables, at: MemberKey, change: impl FnOnce(&mut KnownDetails)) -> Result<(), Error> {
    if let Some(known) = &mut expect_row(tables.members.get_mut(&at)?, "member")?.details {
        change(known);
    }
    Ok(())
}

/// For a user who has left the conversation.
pub(crate) fn forget(tables: &mut Tables, at: MemberKey) -> Result<(), Error> {
    if expect_row(tables.members.get_mut(&at)?, "member")?.details.take().is_some() {
        store_labels(tables, at, &Labels::default())?;
    }
    Ok(())
}

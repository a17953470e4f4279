//! Reports a message. The event goes to subscriptions, and members' mailboxes skip it. A copy of the message stays as evidence.

use std::sync::Arc;

use cell_store::{Entity, Error};
use cell_types::{ConversationId, Cseq, Eseq, Level, Timestamp, UserId};

use super::announce::full_backlog;
use super::log::{append_event, deliver_newest};
use crate::files::row::FileKey;
use crate::mailboxes::stored::MailboxKind;
use crate::messages::actions::{Report, Resolve};
use crate::messages::row::catalog::{Catalog, CatalogKey};
use crate::messages::row::conversation::Conversation;
use crate::messages::row::event::{Event, EventBlockKey};
use crate::messages::row::message::MessageBlockKey;
use crate::messages::row::report::{ReportKey, StoredReport};
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::removal::row::expiry::Deadline;
use crate::state::blocks::Blocks;
use crate::state::key::ChatEntity;
use crate::state::tables::{Tables, expect_row};

/// A report has no `mid`. It is a repeat if an equal one is among this many of the newest events, which are at most
/// five rows.
const REPEAT_WITHIN_EVENTS: u64 = 256;

/// Neither blocks nor restrictions prevent a report, and the message may have been deleted since.
pub(crate) fn report(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    by: &UserId,
    report: &Report,
) -> Result<Reply, Error> {
    let Report { conversation: id, cseq, reason, ref comment, .. } = *report;
    let conversation = match reportable(tables, by, id, cseq)? {
        Ok(conversation) => conversation,
        Err(rejection) => return Ok(Reply::Rejected(rejection)),
    };
    let is_stored = tables.level() >= Level::APPS;
    let message = if is_stored { tables.retained_message(id, &conversation, cseq)? } else { None };
    let message = message.map(|message| Arc::unwrap_or_clone(message).shown(tables.position.log_time));
    // A text that its sender has written since is new evidence.
    let is_edited = |earlier: Arc<StoredReport>| {
        message.as_ref().is_some_and(|now| now.body.is_some() && now.revision > earlier.message.revision)
    };
    let event = |index: usize| Event::Reported {
        cseq,
        by: u32::try_from(index).expect("a conversation has fewer members"),
        reason,
    };
    if let Some(earlier) = conversation.index_of(by).map(event) {
        let (newest, mut blocks) = (conversation.eseq.get(), Blocks::of(&tables.events));
        for eseq in (newest.saturating_sub(REPEAT_WITHIN_EVENTS) + 1..=newest).map(Eseq::new) {
            if blocks.get(EventBlockKey::of(id, eseq))?.and_then(|block| block.get(eseq)) == Some(&earlier)
                && !tables.reports.get(&ReportKey(id, eseq))?.is_some_and(is_edited)
            {
                return Ok(Reply::Done);
            }
        }
    }
    drop(conversation);
    if let Some(rejection) = full_backlog(tables, id)? {
        return Ok(Reply::Rejected(rejection));
    }
    tables.note_if_outsider(id, by)?;
    let index = expect_row(tables.conversations.get_mut(&id)?, "conversation")?.index_or_insert(by);
    let key = ReportKey(id, append_event(tables, id, event(index))?);
    if let Some(message) = message {
        let (by, comment, ts) = (by.clone(), comment.clone(), tables.position.log_time);
        store(
            tables,
            key,
            StoredReport { by, reason, comment, ts, message, files: Vec::new(), resolved_at: None, note: None },
        )?;
    }
    // A large group would broadcast heads. Its members' mailboxes need not receive every event number.
    if tables.group(id)?.is_none_or(|group| !group.is_large) {
        deliver_newest(tables, effects, id, MailboxKind::blank(id))?;
    }
    Ok(Reply::Done)
}

/// The conversation, if the user can see the message, or could as a member.
fn reportable(
    tables: &Tables,
    by: &UserId,
    id: ConversationId,
    cseq: Cseq,
) -> Result<Result<Arc<Conversation>, Rejection>, Error> {
    let seen = if tables.level() < Level::POLICY { tables.visible(by, id)? } else { tables.readable(by, id)? };
    tables.with_existing(id, |conversation| {
        let is_seen = match (seen, tables.group(id)?.filter(|_| tables.level() >= Level::POLICY)) {
            (Some((_, floor)), _) => floor < cseq && cseq <= conversation.head,
            (None, None) => return Ok(Err(Rejection::NoSuchConversation)),
            (None, Some(group)) => {
                let Some(former) = tables.known_member(id, &group, by.key())? else {
                    return Ok(Err(Rejection::NoSuchConversation));
                };
                let left = former.previous_event(Eseq::new(u64::MAX));
                cseq > group.hidden_upto(&former)
                    && tables.retained_message(id, &conversation, cseq)?.is_some_and(|message| message.eseq <= left)
            }
        };
        // A reporter becomes a participant. The room for those is reserved for members.
        if tables.visible(by, id)?.is_none() && conversation.index_of(by).is_none() && conversation.is_crowded() {
            return Ok(Err(Rejection::LimitReached("different users per group")));
        }
        Ok(if is_seen { Ok(conversation) } else { Err(Rejection::NoSuchMessage) })
    })
}

fn store(tables: &mut Tables, key: ReportKey, mut report: StoredReport) -> Result<(), Error> {
    let (id, cseq) = (key.0, report.message.cseq);
    for file in &tables.held_files.get(&MessageBlockKey::of(id, cseq).into())?.unwrap_or_default().files {
        if tables.existing_file(FileKey(id, *file), report.ts)?.is_some_and(|row| row.message == Some(cseq)) {
            tables.change_evidence(FileKey(id, *file), |evidence| evidence.reports += 1)?;
            report.files.push(*file);
        }
    }
    // Other users' reactions are no evidence, and their erasure would not reach them here.
    report.message.reactions.clear();
    report.message.flags.change_extras(|extras| extras.unlisted.clear());
    expect_row(tables.conversations.get_mut(&id)?, "conversation")?.uses.reports = true;
    tables.set_deadline(id, report.expiry(), Deadline::Report(key.1))?;
    tables.reports.insert_new(key, report);
    list(tables, key, Some(Catalog::OpenReports))
}

fn list(tables: &mut Tables, ReportKey(id, eseq): ReportKey, catalog: Option<Catalog>) -> Result<(), Error> {
    [Catalog::OpenReports, Catalog::ResolvedReports].into_iter().try_for_each(|each| {
        tables.set_cataloged(CatalogKey(Entity::conversation(id), each, eseq.get()), catalog == Some(each))
    })
}

/// A repeat keeps the time. Another note means another moderator.
pub(crate) fn resolve(tables: &mut Tables, resolve: &Resolve) -> Result<Reply, Error> {
    let (key, now, level) = (ReportKey(resolve.conversation, resolve.report), tables.position.log_time, tables.level());
    let Some(report) = tables.reports.get_mut(&key)? else { return Ok(Reply::Rejected(Rejection::NoSuchReport)) };
    if level >= Level::POLICY && report.resolved_at.is_some() && resolve.note.is_some() && resolve.note != report.note {
        return Ok(Reply::Rejected(Rejection::Conflict("the report is already resolved, with another note")));
    }
    report.resolved_at.get_or_insert(now);
    report.note = resolve.note.clone().or(report.note.take());
    let expiry = report.expiry();
    tables.set_deadline(key.0, expiry, Deadline::Report(key.1))?;
    list(tables, key, Some(Catalog::ResolvedReports)).map(|()| Reply::Done)
}

pub(crate) fn remove(tables: &mut Tables, key: ReportKey) -> Result<(), Error> {
    for file in tables.reports.get(&key)?.iter().flat_map(|report| &report.files) {
        tables.change_evidence(FileKey(key.0, *file), |evidence| evidence.reports -= 1)?;
    }
    tables.reports.remove(&key);
    list(tables, key, None)
}

/// Removes the reports of the user's messages, and the comments of the user's own reports, as far as they are from before a time.
pub(crate) fn erase(tables: &mut Tables, id: ConversationId, user: &UserId, before: Timestamp) -> Result<(), Error> {
    let (mut authored, mut commented) = (Vec::new(), Vec::new());
    for row in tables.reports.range(ReportKey(id, Eseq::ZERO), ReportKey(id, Eseq::new(u64::MAX)))? {
        match row? {
            (key, report) if report.message.sender == *user && report.message.ts < before => authored.push(key),
            (key, report) if report.by == *user && report.ts < before && report.comment.is_some() => {
                commented.push(key)
            }
            _ => {}
        }
    }
    for key in commented {
        expect_row(tables.reports.get_mut(&key)?, "report")?.comment = None;
    }
    authored.into_iter().try_for_each(|key| remove(tables, key))
}

//! The changes of members, name and timer that belong to a page of history. They are read from the conversation's events.

use cell_store::Error;
use cell_types::{ConversationId, ConversationKind, Cseq, Eseq, GroupHistory, Notice, Timestamp, UserId};

use super::events::{Events, Outline};
use crate::mailboxes::stored::MailboxKind;
use crate::messages::row::conversation::Conversation;
use crate::messages::view::{History, HistoryNotice, HistoryPage};
use crate::state::tables::Tables;
use crate::users::row::member_settings::MemberSettingsKey;

/// The newest ones count.
const NOTICES_MAX: usize = 256;

/// The scan limit of one page: a thousand rows.
const EVENTS_SCANNED_MAX: u64 = 65_536;

/// Where a walk back through the events ends.
#[derive(Clone, Copy, Default)]
struct End {
    /// This event and earlier ones are left out.
    eseq: Eseq,
    /// So are the events before this message.
    cseq: Cseq,
    /// So are those that directly follow that message, up to this time. It is the newest change of the settings that hold a clear.
    cleared_at: Option<Timestamp>,
}

impl End {
    fn hides(&self, notice: &HistoryNotice) -> bool {
        let ts = match notice.event {
            MailboxKind::Member { ts, .. }
            | MailboxKind::Timer { ts, .. }
            | MailboxKind::Notice(Notice::Rename { ts, .. }) => Some(ts),
            _ => None,
        };
        notice.after < self.cseq || (notice.after == self.cseq && self.cleared_at.is_some() && ts <= self.cleared_at)
    }

    fn raise(&mut self, cseq: Cseq) {
        if cseq > self.cseq {
            (self.cseq, self.cleared_at) = (cseq, None);
        }
    }
}

impl Tables {
    /// A page covers the events between its messages and before its first one. The newest page also covers those after its last one.
    /// Without a reader, this is the backend's view.
    pub(crate) fn notices(
        &self,
        reader: Option<&UserId>,
        (id, conversation): (ConversationId, &Conversation),
        page: HistoryPage,
        history: &History,
    ) -> Result<Vec<HistoryNotice>, Error> {
        let (newest, mut after) = match (page, history.messages.last()) {
            (HistoryPage::Since(_), _) if history.eseq < conversation.eseq => (history.eseq, None),
            (HistoryPage::Before(before), None) if before <= conversation.head => return Ok(Vec::new()),
            (HistoryPage::Since(_), _) => (conversation.eseq, Some(conversation.head)),
            (_, Some(last)) if last.cseq < conversation.head => (last.eseq, Some(last.cseq)),
            _ => (conversation.eseq, Some(conversation.head)),
        };
        let creation = u64::from(id.kind() == ConversationKind::Group);
        if after.is_some_and(|after| newest.get() <= after.get() + creation) {
            // Every event so far is a message.
            return Ok(Vec::new());
        }
        let mut end = reader.map_or(Ok(End::default()), |reader| self.end_for(reader, id, conversation))?;
        match page {
            HistoryPage::Since(since) => end.eseq = end.eseq.max(since),
            _ => end.raise(history.messages.first().map_or(conversation.head, |first| Cseq::new(first.cseq.get() - 1))),
        }
        let hides_members = reader.map_or(Ok(false), |reader| self.hides_members_from(id, reader))?;
        let is_private = |notice: &HistoryNotice| {
            hides_members && matches!(&notice.event, MailboxKind::Member { user, .. } if Some(user) != reader)
        };
        let oldest = end.eseq.max(conversation.floor.eseq).get().max(newest.get().saturating_sub(EVENTS_SCANNED_MAX));
        let (mut events, mut notices) = (Events::of(self, id, conversation, None), Vec::new());
        for eseq in (oldest..newest.get()).rev().map(|before| Eseq::new(before + 1)) {
            if notices.len() == NOTICES_MAX || after.is_some_and(|after| after < end.cseq) {
                break;
            }
            match events.outline(eseq)? {
                Outline::Message(cseq) => after = Some(Cseq::new(cseq.get() - 1)),
                Outline::Notice => {
                    let find = || {
                        events
                            .message_before(eseq, EVENTS_SCANNED_MAX)
                            .map(|found| found.unwrap_or(conversation.floor.cseq))
                    };
                    let known = after.map_or_else(find, Ok)?;
                    let after = *after.insert(known);
                    let notice = HistoryNotice { after, eseq, event: events.get(eseq)? };
                    notices.extend((!end.hides(&notice) && !is_private(&notice)).then_some(notice));
                }
                Outline::Other => {}
            }
        }
        notices.reverse();
        Ok(notices)
    }

    /// A member sees no notices from before joining, clearing or an erasure.
    fn end_for(&self, reader: &UserId, id: ConversationId, conversation: &Conversation) -> Result<End, Error> {
        let settings = self.member_settings.get(&MemberSettingsKey { conversation: id, member: reader.key() })?;
        let cleared = settings.and_then(|settings| Some((settings.hidden.cleared()?, settings.changed)));
        let mut end =
            End { eseq: Eseq::ZERO, cseq: cleared.unwrap_or_default().0, cleared_at: cleared.map(|(_, at)| at) };
        if let Some(group) = self.group(id)? {
            let member = self
                .known_member(id, &group, reader.key())?
                .filter(|member| group.history == GroupHistory::Join || !member.is_present());
            let joined = member.and_then(|member| member.periods.last().copied());
            end.eseq = joined.map_or(Eseq::ZERO, |(joined, _)| Eseq::new(joined.get() - 1));
        } else if let Some(since) = conversation.index_of(reader).map(|index| conversation.participants[index].since)
            && since > Cseq::ZERO
        {
            end.raise(since.next());
        }
        Ok(end)
    }
}

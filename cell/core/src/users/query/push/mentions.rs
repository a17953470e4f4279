//! Mentions in muted groups, as far as the user's home cell knows them.
//!
//! The mailbox of a large group's member has no messages, and a busy group soon pushes a mention out of the recent
//! entries. So the group's home cell finds the mention, and the mailbox only shows whether the user's devices already
//! have it.

use std::time::Duration;

use cell_store::Error;
use cell_types::{ConversationKind, Cseq, Level, Notify, Timestamp, Useq, UserKey};

use crate::mailboxes::row::mailbox::MailboxBlockKey;
use crate::mailboxes::row::member::MemberKey;
use crate::mailboxes::stored::MailboxKind;
use crate::messages::query::scan::Mention;
use crate::state::State;
use crate::state::blocks::Blocks;
use crate::users::view::{MutedGroup, PushItem};

/// Entries per walk through a mailbox, during which no log entry is applied: a few dozen blocks.
const WALKED_MAX: usize = 1_024;

/// By how much the clocks of two cells may differ.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(60);

/// A mailbox entry.
struct WalkedEntry {
    useq: Useq,
    at: Timestamp,
    /// The group's newest `cseq` as of this entry, if it is a message or a head of the group.
    head: Option<Cseq>,
}

impl State {
    /// The push item for a mention, without its message. `None` if every device already has it.
    pub fn mention_push(&self, user: UserKey, group: &MutedGroup, mention: Mention) -> Result<Option<PushItem>, Error> {
        let (at, cseq) = (MemberKey { user, conversation: group.conversation }, mention.cseq);
        if !self.tables.owns(user.placement) || cseq <= group.read || cseq > group.head {
            return Ok(None);
        }
        let member = self.tables.members.get(&at)?.filter(|member| member.read < cseq);
        let Some(newest) = member.and_then(|member| member.newest()) else { return Ok(None) };
        if self.was_delivered_by(at, group.notified, mention)? {
            return Ok(None);
        }
        // The mention arrived with the oldest entry that covers it.
        let mut arrival = None;
        for entry in self.walk_back(at, newest)? {
            match entry? {
                WalkedEntry { useq, head, .. } if useq <= group.notified || head.is_some_and(|head| head < cseq) => {
                    break;
                }
                WalkedEntry { useq, at, head: Some(_) } => arrival = Some((useq, at)),
                WalkedEntry { head: None, .. } => {}
            }
        }
        let Some((useq, at)) = arrival else { return Ok(None) };
        let (conversation, with) = (group.conversation, self.counterpart(user, group.conversation)?);
        let key = self.tables.labels_of(MemberKey { user, conversation })?.key;
        Ok(Some(PushItem {
            conversation,
            with,
            key,
            useq,
            cseq,
            at,
            unread_since: at,
            message: None,
            heads: Vec::new(),
            needs_mention: false,
        }))
    }

    /// The conversation, if it is a group with unread messages that was muted when its newest entry came.
    pub(super) fn muted_group(&self, at: MemberKey, notified: Useq) -> Result<Option<MutedGroup>, Error> {
        let MemberKey { user, conversation } = at;
        // Below this level, the group's home cell cannot be asked.
        if conversation.kind() == ConversationKind::Direct || self.level() < Level::ATTACHMENTS {
            return Ok(None);
        }
        let unread = self.tables.members.get(&at)?.filter(|member| member.read < member.head);
        let Some((newest, member)) = unread.and_then(|member| Some((member.newest()?, member))) else {
            return Ok(None);
        };
        if self.tables.own_settings(at, &member)?.notify == Notify::None {
            return Ok(None);
        }
        let Some(entry) = self.walk_back(at, newest)?.next().transpose()? else { return Ok(None) };
        let (incarnation, read, head) = (member.incarnation, member.read, member.head);
        let group = MutedGroup { conversation, incarnation, read, head, notified };
        Ok(self.is_muted(user, conversation, entry.at)?.then_some(group))
    }

    /// Whether the mailbox already had the mention at the entry `notified`. A mention too far before that entry counts
    /// as delivered.
    fn was_delivered_by(&self, at: MemberKey, notified: Useq, mention: Mention) -> Result<bool, Error> {
        let mut walked = 0;
        for entry in self.walk_back(at, notified)? {
            match entry? {
                WalkedEntry { head: Some(head), .. } => return Ok(head >= mention.cseq),
                WalkedEntry { at, .. } if at.plus(CLOCK_TOLERANCE) < mention.ts => return Ok(false),
                WalkedEntry { .. } => walked += 1,
            }
        }
        Ok(walked == WALKED_MAX)
    }

    /// The user's entries from this one down, as far as they are retained.
    fn walk_back(&self, at: MemberKey, from: Useq) -> Result<impl Iterator<Item = Result<WalkedEntry, Error>>, Error> {
        let floor = self.tables.users.get(&at.user)?.map_or(from, |user| user.floor);
        let mut blocks = Blocks::of(&self.tables.mailboxes);
        let mut read = move |useq| -> Result<Option<WalkedEntry>, Error> {
            let entry = blocks.get(MailboxBlockKey::of(at.user, useq))?.and_then(|block| block.get(useq));
            Ok(entry.map(|entry| {
                let head = match &entry.kind {
                    MailboxKind::Head { conversation, cseq, .. } => Some((*conversation, *cseq)),
                    MailboxKind::Message { conversation, message } => Some((*conversation, message.cseq)),
                    _ => None,
                };
                WalkedEntry {
                    useq,
                    at: entry.at,
                    head: head.filter(|(id, _)| *id == at.conversation).map(|(_, cseq)| cseq),
                }
            }))
        };
        let numbers = (floor.get() + 1..=from.get()).rev().take(WALKED_MAX);
        Ok(numbers.map_while(move |number| read(Useq::new(number)).transpose()))
    }
}

#[cfg(test)]
mod tests {
    use cell_types::{ConversationId, MemberChange, PushRegistration};

    use super::*;
    use crate::record::*;
    use crate::scan::Span;
    use crate::tests::test_cell::*;

    const MENTION: &str = r#"{"text":"look","mentions":["stranger","bob"]}"#;

    struct Muted {
        cell: TestCell,
        conversation: ConversationId,
    }

    impl Muted {
        /// Bob has muted a group, and has a phone.
        fn group_of(size: usize) -> Self {
            let mut cell = TestCell::at_newest_level();
            let conversation = cell.group_of(size);
            cell.apply(members("alice", conversation, MemberChange::Add, &["bob"]));
            cell.apply(BroadcastHead { conversation });
            cell.apply(client(
                user("bob"),
                Arrange { mute_until: Some(START.plus(DAY)), ..Arrange::new(conversation) },
            ));
            let registration = Some(PushRegistration {
                provider: "fcm".into(),
                token: "a".into(),
                shows_text: true,
                quiet: None,
                app: None,
                zone: None,
            });
            cell.apply(client(user("bob"), RegisterPush::new("phone".parse().unwrap(), registration)));
            Self { cell, conversation }
        }

        fn send(&mut self, json: &str, times: usize) {
            for _ in 0..times {
                self.cell.send_to_group(self.conversation, "alice", json);
                self.cell.apply(BroadcastHead { conversation: self.conversation });
            }
        }

        fn push(&self) -> Option<PushItem> {
            let (state, bob) = (&self.cell.state, user("bob").key());
            let pending = state.pending_pushes(bob).unwrap()?;
            assert_eq!(pending.items, []);
            let span = Span { newest: Cseq::new(u64::MAX), after: Cseq::ZERO, work: 1_000 };
            let mentions = state.scan(None, self.conversation, span).unwrap().unwrap().mentions(START).unwrap();
            assert!(mentions.newest.keys().all(|user| *user == bob), "only members are listed");
            state.mention_push(bob, &pending.muted[0], *mentions.newest.get(&bob)?).unwrap()
        }
    }

    #[test]
    fn a_mention_in_a_muted_group_is_pushed_until_the_device_has_it() {
        for size in [3, 300] {
            let mut muted = Muted::group_of(size);
            muted.send(r#""@bob""#, 2);
            assert_eq!(muted.push(), None);
            muted.send(MENTION, 1);
            muted.send("1", 20);
            let push = muted.push().unwrap();
            assert_eq!(push.cseq, Cseq::new(3), "behind more than the recent entries");
            muted.cell.ack("bob", "phone", push.useq.get() - 1);
            assert_eq!(muted.push(), Some(push.clone()));
            muted.cell.ack("bob", "phone", push.useq.get());
            muted.send("1", 20);
            assert_eq!(muted.push(), None);
            muted.send(MENTION, 1);
            assert_eq!(muted.push().unwrap().cseq, Cseq::new(44));
        }
    }

    #[test]
    fn a_mention_that_was_read_is_not_pushed() {
        let mut muted = Muted::group_of(3);
        muted.send(MENTION, 1);
        muted.send("1", 1);
        muted.cell.apply(client(user("bob"), MarkRead::new(muted.conversation, Cseq::new(1))));
        assert_eq!(muted.push(), None);
    }

    #[test]
    fn a_head_that_covered_a_mention_counts_although_other_entries_followed() {
        let mut muted = Muted::group_of(300);
        muted.send(MENTION, 1);
        muted.cell.send_many("bob", "carol", 40);
        let head = muted.cell.state.mailbox_bounds(&user("bob")).unwrap().head;
        assert!(muted.push().is_some());
        muted.cell.ack("bob", "phone", head.get());
        muted.send("1", 1);
        assert_eq!(muted.push(), None);
    }
}

//! The ground truth: the state of an idle cluster, read from its leaders, with which every client's view is compared.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cell_core::mailboxes::MailboxPage;
use cell_core::mailboxes::{Amendment, MailboxEntry, MailboxKind, Message};
use cell_core::mailboxes::{ConversationSummary, OwnSettings};
use cell_core::messages::HistoryPage;
use cell_core::{Error, State};
use cell_types::OwnedRange;
use cell_types::{ConversationId, Cseq, Timestamp, Ttl, Useq, UserId};

use super::Checks;
use crate::cluster::Cluster;
use crate::reached::{Reached, reach};

/// The number of rows per read.
pub(super) const PAGE_LEN: usize = 100;
pub(super) const PAGE_BYTES: usize = 1 << 20;

/// More conversations than any user has in a run.
const LIST_LEN_MAX: usize = 100_000;

/// All data that users can see, each part read from the cell that owns it.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Truth {
    /// The owned ranges and their cells, in key order.
    pub owned: Vec<(OwnedRange, u32)>,
    pub conversations: BTreeMap<ConversationId, Conversation>,
    /// The groups whose creation was requested, whether or not it succeeded.
    pub groups: BTreeMap<ConversationId, Group>,
    /// Each mailbox, including the trimmed entries that were recorded during the run.
    pub mailboxes: BTreeMap<UserId, Mailbox>,
    /// The messages whose bodies a replay of each user's mailbox would contain.
    pub bodies: BTreeSet<(UserId, ConversationId, Cseq)>,
    /// Each user's conversation list, in order.
    pub lists: BTreeMap<UserId, Vec<ConversationId>>,
    /// Each user's settings for each listed conversation.
    pub settings: BTreeMap<UserId, BTreeMap<ConversationId, MemberSettings>>,
    /// The direct messages that a user has hidden.
    pub hidden: BTreeSet<(UserId, ConversationId, Cseq)>,
    /// The next message expiry in each cell.
    pub next_expiries: Vec<Timestamp>,
    /// The users with a push registration in their home cell.
    pub pushed: BTreeSet<UserId>,
    /// The newest `cseq` that each device shows for each conversation.
    pub newest_shown: Vec<(UserId, BTreeMap<ConversationId, Cseq>)>,
}

/// A group as its creator requested it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Group {
    pub creator: UserId,
    pub users: Vec<UserId>,
}

/// A direct conversation, a user's notes to self, or a group.
#[derive(Debug, PartialEq, Eq)]
pub struct Conversation {
    /// For a group, only the current members.
    pub members: BTreeSet<UserId>,
    /// Every message, ascending.
    pub messages: Vec<Message>,
}

/// One member's settings for a conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct MemberSettings {
    pub blocked: bool,
    pub mute_until: Timestamp,
    pub archived: bool,
    /// The message timer, which is the same for every member.
    pub ttl: Option<Ttl>,
}

/// A user's mailbox.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Mailbox {
    /// Entries up to this `useq` are trimmed.
    pub floor: Useq,
    pub entries: Vec<(Useq, Arc<MailboxEntry>)>,
}

impl Mailbox {
    /// The `useq` of the newest entry.
    pub fn head(&self) -> Useq {
        self.entries.last().map_or(self.floor, |(useq, _)| *useq)
    }
}

impl Truth {
    /// Reads the state from each cell's leader, all at the same simulated moment.
    ///
    /// # Errors
    /// If a cell's state is damaged, or the cell has no leader.
    pub fn read_from(cluster: &Cluster, users: &[UserId], checks: &Checks) -> Result<Self, Error> {
        let mut truth = Self { groups: checks.groups(), newest_shown: checks.shown(), ..Self::default() };
        for cell in cluster.present() {
            let leader = cell.leader().and_then(|leader| leader.assembly());
            let read = leader.and_then(|assembly| assembly.replica.read(|state| truth.read(cell.number, state, users)));
            read.unwrap_or_else(|| Err(Error::Corrupt("nobody leads a quiet cell".into())))?;
        }
        truth.owned.sort();
        for (user, mailbox) in &mut truth.mailboxes {
            if mailbox.floor > Useq::ZERO {
                reach(Reached::MailboxTrimmed);
            }
            let bodies = mailbox.entries.iter().filter_map(|(_, entry)| body_of(&entry.kind));
            truth.bodies.extend(bodies.map(|(conversation, cseq)| (user.clone(), conversation, cseq)));
            *mailbox = checks.with_trimmed(user, std::mem::take(mailbox));
        }
        Ok(truth)
    }

    /// Adds a cell's data for these users.
    fn read(&mut self, cell: u32, state: &State, users: &[UserId]) -> Result<(), Error> {
        let owns = |key| state.ranges().iter().any(|(range, _)| range.contains(key));
        self.owned.extend(state.ranges().iter().map(|owned| (*owned, cell)));
        self.next_expiries.extend(state.next_expiry());
        let pushed = state.push_users(None, users.len());
        for (position, user) in users.iter().enumerate() {
            if owns(user.placement()) {
                self.mailboxes.insert(user.clone(), mailbox(state, user)?);
                if let Ok(page) = state.conversations(user, None, LIST_LEN_MAX, PAGE_BYTES)? {
                    self.lists.insert(user.clone(), page.conversations.iter().map(|known| known.id).collect());
                    self.settings.insert(
                        user.clone(),
                        page.conversations.iter().map(|known| (known.id, settings_of(known))).collect(),
                    );
                }
                if pushed.contains(&user.key()) {
                    self.pushed.insert(user.clone());
                }
            }
            for other in &users[position..] {
                let conversation = ConversationId::direct(user, other);
                if !owns(conversation.home()) {
                    continue;
                }
                let members = BTreeSet::from([user.clone(), other.clone()]);
                let mut messages = Vec::new();
                for member in &members {
                    messages = history_of(state, member, conversation)?;
                    let hidden = messages.iter().filter(|message| message.flags.hidden);
                    self.hidden.extend(hidden.map(|message| (member.clone(), conversation, message.cseq)));
                }
                if !messages.is_empty() {
                    let messages = unhidden(state, conversation, messages)?;
                    self.conversations.insert(conversation, Conversation { members, messages });
                }
            }
        }
        for (conversation, group) in self.groups.iter().filter(|(id, _)| owns(id.home())) {
            let messages = unhidden(state, *conversation, history_of(state, &group.creator, *conversation)?)?;
            let page = state.members(&group.creator, *conversation, None)?;
            let members = page.map(|page| page.items.into_iter().map(|(user, _)| user).collect()).unwrap_or_default();
            self.conversations.insert(*conversation, Conversation { members, messages });
        }
        Ok(())
    }
}

fn mailbox(state: &State, user: &UserId) -> Result<Mailbox, Error> {
    let mut mailbox = Mailbox { floor: state.mailbox_bounds(user)?.floor, entries: Vec::new() };
    loop {
        match state.mailbox(user, mailbox.head(), PAGE_LEN, PAGE_BYTES)? {
            MailboxPage::Entries(entries) if entries.is_empty() => return Ok(mailbox),
            MailboxPage::Entries(entries) => mailbox.entries.extend(entries),
            MailboxPage::Trimmed => return Err(Error::Corrupt(format!("{user}'s mailbox ends below its floor"))),
        }
    }
}

fn body_of(entry: &MailboxKind) -> Option<(ConversationId, Cseq)> {
    match entry {
        MailboxKind::Message { conversation, message } if message.body.is_some() => Some((*conversation, message.cseq)),
        MailboxKind::Amended { conversation, cseq, amendment: Amendment::Edited(_), .. } => {
            Some((*conversation, *cseq))
        }
        _ => None,
    }
}

fn settings_of(known: &ConversationSummary) -> MemberSettings {
    let OwnSettings { blocked, mute_until, archived, .. } = known.own;
    MemberSettings { blocked, mute_until, archived, ttl: known.ttl }
}

/// The messages of a conversation as one member sees them.
fn history_of(state: &State, reader: &UserId, conversation: ConversationId) -> Result<Vec<Message>, Error> {
    let mut messages: Vec<Message> = Vec::new();
    loop {
        let after = messages.last().map_or(Cseq::ZERO, |last| last.cseq);
        let Ok(page) = state.history(reader, conversation, HistoryPage::After(after), PAGE_LEN, PAGE_BYTES)? else {
            return Ok(messages);
        };
        messages.extend(page.messages);
        if !page.more_after {
            return Ok(messages);
        }
    }
}

/// Replaces hidden messages with their stored content.
fn unhidden(state: &State, conversation: ConversationId, mut messages: Vec<Message>) -> Result<Vec<Message>, Error> {
    for message in messages.iter_mut().filter(|message| message.flags.hidden) {
        let before = Cseq::new(message.cseq.get() - 1);
        let authored = state
            .sent_messages(&message.sender, conversation, before, 1)?
            .map(|authored| authored.messages)
            .unwrap_or_default();
        message.flags.hidden = false;
        // A message that was deleted for all members, or has expired, is not returned.
        if let Some(authored) = authored.into_iter().next().filter(|authored| authored.cseq == message.cseq) {
            *message = authored;
        }
    }
    Ok(messages)
}

//! Copies of the messages that this device has sent and the server has confirmed, because a restore can lose them
//! there.
//!
//! A copy follows its message: it goes when that is deleted or hidden, and loses its body when a repeat could be wrong.
//! Applications implement [`Store`](crate::store::Store) against a fixed set of records, so each copy is stored as an
//! opaque [`SavedWrite`].

use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;
use std::time::Duration;

use cell_protocol::{Command, EventKind, Message};
use cell_types::{Body, ConversationId, Cseq, MemberChange, MessageId, Notice, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use super::io::Sent;
use super::sends::RESEND_AGE_MAX;
use crate::store::{Content, Record, SavedSend, SavedWrite};
use crate::target::SendTarget;

/// The maximum number of confirmed messages that the client keeps, to send them again after a restore.
pub const COPIES_LEN_MAX: usize = 1_000;

/// The maximum size of their bodies: 64 of the largest.
pub const COPIES_BYTES_MAX: usize = 4 * 1024 * 1024;

/// A device that was not live for longer may have missed a deletion or an erasure, of which the restore has left no
/// trace.
const ABSENCE_MAX: Duration = Duration::from_secs(15 * 60);

/// An event that is so late may have been lost together with its message.
const EVENT_DELAY_MAX: Duration = Duration::from_secs(60);

const REMOVALS_MAX: usize = 1_000;

/// Stands for the list of removals where a `mid` is expected. No client generates it.
const REMOVALS: MessageId = MessageId::from_u128(u128::MAX);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SentCopy {
    pub(super) mid: MessageId,
    pub(super) to: SendTarget,
    /// `None` if the message must not be sent again.
    pub(super) body: Option<String>,
    pub(super) re: Option<Cseq>,
    pub(super) conversation: ConversationId,
    pub(super) cseq: Cseq,
    /// By the server's clock.
    pub(super) ts: Timestamp,
    /// When it was confirmed, by this device's clock.
    at: Timestamp,
    /// The epoch in which the server was last known to have it. In any other, the copy is *suspect*.
    ep: String,
    /// Its event has not arrived, so its timer is unknown, and its loss need not change the epoch.
    is_awaited: bool,
    /// A member was removed since the previous copy. If this message is lost, that member may be back.
    follows_removal: bool,
    pub(super) stage: Stage,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Stage {
    Kept,
    /// A lost reply, whose target has not been checked.
    LostReply,
    Lost,
    /// It is in the outbox again, or without a body its failure is in the feed. The next run repeats either.
    Returned,
}

/// Only its event shows that a message is unchanged, because every later change follows it in the mailbox.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    Event,
    Page,
}

/// The stored form, which [`SavedWrite::from_json`] recognizes by the tag.
#[derive(Serialize, Deserialize)]
#[serde(tag = "note", content = "is")]
enum Note {
    Sent(Box<SentCopy>),
    Removals(Vec<ConversationId>),
}

#[derive(Debug, Default)]
pub(super) struct Copies {
    /// Oldest first.
    copies: VecDeque<SentCopy>,
    /// The conversations whose next copy follows a removal.
    removals: Vec<ConversationId>,
    ep: String,
    now: Timestamp,
    /// When a frame last arrived on a live connection. A restart forgets it.
    live_at: Option<Timestamp>,
    /// What the store lacks, each with whether the store may have an earlier version.
    unsaved: BTreeMap<MessageId, bool>,
    /// Losing one of those changes could bring back a message that must stay away.
    must_sync: bool,
}

impl SentCopy {
    /// The send that repeats it, unless it must not be repeated.
    pub(super) fn to_send(&self) -> Option<SavedSend> {
        let body = Body::copy_checked(self.body.as_ref()?.as_bytes());
        Some(SavedSend { mid: self.mid, to: self.to.clone(), body, re: self.re, tried: Some(self.at) })
    }

    fn is_suspect(&self, ep: &str) -> bool {
        self.stage != Stage::Returned && self.ep != ep
    }

    fn is_settled(&self, ep: &str) -> bool {
        self.stage != Stage::Returned && self.ep == ep
    }

    /// Stops waiting for its event.
    fn stop_waiting(&mut self) {
        if std::mem::take(&mut self.is_awaited) {
            self.body = None;
        }
    }
}

impl Copies {
    pub(super) fn new(notes: &[String], ep: Option<String>) -> Self {
        let (mut by_mid, mut removals) = (BTreeMap::new(), Vec::new());
        for note in notes {
            match serde_json::from_str::<Note>(note) {
                Ok(Note::Sent(copy)) => drop(by_mid.insert(copy.mid, *copy)),
                Ok(Note::Removals(conversations)) => removals = conversations,
                Err(_) => tracing::warn!("skipped an unreadable copy in the outbox"),
            }
        }
        let mut copies: Vec<SentCopy> = by_mid.into_values().collect();
        copies.sort_by_key(|copy| (copy.at, copy.cseq));
        let ep = ep.or_else(|| copies.last().map(|copy| copy.ep.clone())).unwrap_or_default();
        Self { copies: copies.into(), removals, ep, ..Self::default() }
    }

    pub(super) fn set_time(&mut self, now: Timestamp) {
        self.now = now;
    }

    /// Records that a frame has arrived on a live connection.
    pub(super) fn heard(&mut self) {
        self.live_at = Some(self.now);
    }

    pub(super) fn get(&self, mid: MessageId) -> Option<&SentCopy> {
        self.copies.iter().rfind(|copy| copy.mid == mid)
    }

    pub(super) fn suspects(&self) -> impl Iterator<Item = &SentCopy> {
        self.copies.iter().filter(|copy| copy.is_suspect(&self.ep))
    }

    /// The copies that have left the checks, in the order of each conversation.
    pub(super) fn returned(&self) -> Vec<SentCopy> {
        let mut all: Vec<_> = self.copies.iter().filter(|copy| copy.stage == Stage::Returned).cloned().collect();
        all.sort_by_key(|copy| copy.cseq);
        all
    }

    /// Keeps a message that the server has confirmed.
    pub(super) fn keep(&mut self, send: &SavedSend, sent: Sent) {
        let Sent { mid, conversation, cseq, ts } = sent;
        match self.get(mid).map(|copy| copy.stage) {
            Some(Stage::Returned) => self.remove(|copy| copy.mid == mid),
            Some(_) => return,
            None => {}
        }
        self.unsaved.entry(mid).or_insert(false);
        let follows_removal = self.removals.contains(&conversation);
        if follows_removal {
            self.removals.retain(|other| *other != conversation);
            self.unsaved.insert(REMOVALS, true);
        }
        self.copies.push_back(SentCopy {
            mid,
            to: send.to.clone(),
            body: String::from_utf8(send.body.as_bytes().to_vec()).ok(),
            re: send.re,
            conversation,
            cseq,
            ts,
            at: self.now,
            ep: self.ep.clone(),
            is_awaited: true,
            follows_removal,
            stage: Stage::Kept,
        });
        self.trim();
    }

    /// Follows one of the user's own messages.
    pub(super) fn seen(&mut self, message: &Message, source: Source) {
        let is_its = |copy: &SentCopy| Some(copy.mid) == message.mid && copy.stage != Stage::Returned;
        if message.deleted {
            return self.erase(is_its);
        }
        self.change(is_its, |copy| {
            if message.rev > 0 || message.exp.is_some() || (copy.is_awaited && source == Source::Page) {
                copy.body = None;
            }
            copy.is_awaited = false;
        });
    }

    /// Follows an event other than a message.
    pub(super) fn observe(&mut self, kind: &EventKind, own: Option<&UserId>) {
        match kind {
            EventKind::Edited { conversation, cseq, .. } => self.edited(*conversation, *cseq),
            EventKind::Deleted { conversation, cseq, .. } | EventKind::Hidden { conversation, cseq } => {
                self.deleted(*conversation, *cseq..=*cseq);
            }
            EventKind::Notice(Notice::Clear { conv, upto }) => self.deleted(*conv, Cseq::ZERO..=*upto),
            // Neither a member of a large group nor a former member gets an event for a deletion.
            EventKind::Head { conversation, cseq, .. } => {
                self.doubt(|copy| copy.conversation == *conversation);
                let is_covered = |copy: &SentCopy| copy.conversation == *conversation && copy.cseq <= *cseq;
                self.change(|copy| copy.is_awaited && is_covered(copy), |copy| copy.is_awaited = false);
            }
            EventKind::Member { conversation, user, change, .. } => {
                if matches!(change, MemberChange::Remove) {
                    self.note_removal(*conversation);
                }
                if own == Some(user) && matches!(change, MemberChange::Remove | MemberChange::Leave) {
                    self.doubt(|copy| copy.conversation == *conversation);
                }
            }
            _ => {}
        }
    }

    /// The user's own change counts from now on, because a restore can come before its event.
    pub(super) fn queued(&mut self, command: &Command) {
        match command {
            Command::Edit { conversation: Ok(conversation), cseq, .. } => self.edited(*conversation, *cseq),
            Command::Delete { conversation: Ok(conversation), cseq }
            | Command::Hide { conversation: Ok(conversation), cseq } => self.deleted(*conversation, *cseq..=*cseq),
            Command::Clear { conversation: Ok(conversation), upto } => self.deleted(*conversation, Cseq::ZERO..=*upto),
            _ => {}
        }
    }

    /// A snapshot replaces events that this device has not seen.
    pub(super) fn snapshot(&mut self, ep: &str) {
        let was_present = self.live_at.is_some_and(|at| self.now.since(at).max(at.since(self.now)) <= ABSENCE_MAX);
        if !was_present || ep == self.ep {
            self.doubt(|_| true);
        }
        ep.clone_into(&mut self.ep);
    }

    /// Forgets the copies that the server may no longer recognize.
    pub(super) fn expire(&mut self) {
        let now = self.now;
        self.remove(|copy| copy.stage != Stage::Returned && now.since(copy.at) >= RESEND_AGE_MAX);
    }

    /// Makes suspects of the copies whose events are overdue. Call it only on a live connection.
    pub(super) fn suspect_overdue(&mut self) {
        let (now, ep) = (self.now, self.ep.clone());
        let is_overdue = |copy: &SentCopy| copy.is_awaited && now.since(copy.at) >= EVENT_DELAY_MAX;
        self.change(|copy| is_overdue(copy) && copy.is_settled(&ep), |copy| copy.ep.clear());
    }

    /// The server has this suspect, and therefore those before it.
    pub(super) fn survived(&mut self, newest: &SentCopy) {
        let ep = self.ep.clone();
        self.change(up_to(newest), |copy| {
            copy.ep.clone_from(&ep);
            copy.stop_waiting();
        });
    }

    /// The server has erased this suspect, and therefore those before it.
    pub(super) fn erased(&mut self, newest: &SentCopy) {
        self.erase(up_to(newest));
    }

    pub(super) fn set_stage(&mut self, mid: MessageId, stage: Stage) {
        self.change(|copy| copy.mid == mid, |copy| copy.stage = stage);
    }

    /// The message must not be sent again.
    pub(super) fn forbid(&mut self, mid: MessageId) {
        self.change(|copy| copy.mid == mid, |copy| copy.body = None);
    }

    /// Ends the check of a conversation whose remaining suspects are all lost, and returns them in their order.
    pub(super) fn take_lost(&mut self, conversation: ConversationId) -> Vec<SentCopy> {
        let mut lost: Vec<_> = self.suspects().filter(|copy| copy.conversation == conversation).cloned().collect();
        lost.sort_by_key(|copy| copy.cseq);
        let mut is_exposed = false;
        for copy in &mut lost {
            is_exposed |= copy.follows_removal;
            copy.stop_waiting();
            if is_exposed {
                copy.body = None;
            }
            copy.stage = Stage::Returned;
            let returned: &SentCopy = copy;
            self.change(|other| other.mid == returned.mid, |other| other.clone_from(returned));
        }
        // After a crash, a message that was sent again would pass for a survivor under its old number.
        self.must_sync = true;
        lost
    }

    /// Call it when the application has taken every failure.
    pub(super) fn forget_reported(&mut self) {
        self.remove(|copy| copy.stage == Stage::Returned && copy.body.is_none());
    }

    pub(super) fn clear(&mut self) {
        self.erase(|_| true);
    }

    /// The records for what has changed since the last call, and whether they must be synced.
    pub(super) fn take_records(&mut self) -> (Vec<Record>, bool) {
        let mut records = Vec::new();
        for (mid, is_stored) in std::mem::take(&mut self.unsaved) {
            // The `mid` itself is the ID of the send.
            let id = MessageId::from_u128(!mid.as_u128());
            if is_stored {
                records.push(Record::Done(id));
            }
            let note = if mid == REMOVALS {
                Note::Removals(self.removals.clone())
            } else if let Some(copy) = self.get(mid) {
                Note::Sent(Box::new(copy.clone()))
            } else {
                continue;
            };
            let json = serde_json::to_string(&note).expect("a note has only strings, numbers and flags");
            records.push(Record::Write(SavedWrite { id, content: Content::Note(json) }));
        }
        (records, std::mem::take(&mut self.must_sync))
    }

    fn edited(&mut self, conversation: ConversationId, cseq: Cseq) {
        self.doubt(|copy| copy.conversation == conversation && copy.cseq == cseq);
    }

    fn deleted(&mut self, conversation: ConversationId, numbers: RangeInclusive<Cseq>) {
        let is_hit = |copy: &SentCopy| copy.conversation == conversation && numbers.contains(&copy.cseq);
        let ep = self.ep.clone();
        self.erase(|copy| is_hit(copy) && copy.is_settled(&ep));
        // The number of a suspect can be another message's by now.
        self.doubt(is_hit);
    }

    fn note_removal(&mut self, conversation: ConversationId) {
        if self.removals.contains(&conversation) {
            return;
        }
        if self.removals.len() >= REMOVALS_MAX {
            self.removals.remove(0);
        }
        self.removals.push(conversation);
        self.unsaved.insert(REMOVALS, true);
        self.must_sync = true;
    }

    /// Suspects go last, because they may be all that is left of their messages.
    fn trim(&mut self) {
        let bytes = |copy: &SentCopy| copy.body.as_ref().map_or(0, String::len);
        while self.copies.len() > COPIES_LEN_MAX || self.copies.iter().map(bytes).sum::<usize>() > COPIES_BYTES_MAX {
            let oldest = self.copies.iter().position(|copy| copy.is_settled(&self.ep)).unwrap_or(0);
            let Some(copy) = self.copies.remove(oldest) else { return };
            self.unsaved.entry(copy.mid).or_insert(true);
        }
    }

    fn doubt(&mut self, is_hit: impl Fn(&SentCopy) -> bool) {
        let is_trusted = |copy: &SentCopy| copy.body.is_some() && copy.stage != Stage::Returned;
        self.change(|copy| is_trusted(copy) && is_hit(copy), |copy| copy.body = None);
    }

    fn change(&mut self, is_hit: impl Fn(&SentCopy) -> bool, change: impl Fn(&mut SentCopy)) {
        for copy in &mut self.copies {
            if !is_hit(copy) {
                continue;
            }
            let before = copy.clone();
            change(copy);
            if *copy != before {
                self.must_sync |= copy.body != before.body;
                self.unsaved.entry(copy.mid).or_insert(true);
            }
        }
    }

    /// Like [`Self::remove`], for messages that must never come back.
    fn erase(&mut self, is_hit: impl Fn(&SentCopy) -> bool) {
        let before = self.copies.len();
        self.remove(is_hit);
        self.must_sync |= self.copies.len() < before;
    }

    fn remove(&mut self, is_hit: impl Fn(&SentCopy) -> bool) {
        let unsaved = &mut self.unsaved;
        self.copies.retain(|copy| {
            let is_gone = is_hit(copy);
            if is_gone {
                unsaved.entry(copy.mid).or_insert(true);
            }
            !is_gone
        });
    }
}

/// Selects this suspect and the earlier ones of its conversation and epoch.
fn up_to(newest: &SentCopy) -> impl Fn(&SentCopy) -> bool {
    move |copy: &SentCopy| {
        let is_earlier = copy.conversation == newest.conversation && copy.cseq <= newest.cseq;
        is_earlier && copy.ep == newest.ep && copy.stage == Stage::Kept
    }
}

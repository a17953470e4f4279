//! Checks that neither a snapshot nor a `since` page omits a message before the position from which the client
//! continues. In a large group, such pages are the only form of delivery.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_core::mailboxes::{MailboxKind, Message};
use cell_protocol::{Answer, Command, Page, PageMore};
use cell_types::{ConversationId, ConversationKind, Cseq, Eseq, MemberChange, Useq, UserId};

use super::{Check, ClientInfo, Observation, Truth, Violation, name};

pub(super) struct Pull {
    pub(super) conversation: ConversationId,
    pub(super) after: Eseq,
    pub(super) upto: Eseq,
    pub(super) got: Vec<Cseq>,
}

pub(super) struct SnapshotHeads {
    pub(super) at: Useq,
    pub(super) heads: BTreeMap<ConversationId, Cseq>,
    /// Whether the snapshot lists all conversations, leaving none for `convs`.
    pub(super) is_complete: bool,
}

#[derive(Default)]
pub(super) struct NothingSkipped {
    pulls: Vec<(UserId, Pull)>,
    snapshots: Vec<(UserId, SnapshotHeads)>,
}

impl Pull {
    /// Returns a missing message, among those that the user can certainly see: those after the page's first message,
    /// and those after the last join of a current member.
    pub(super) fn first_missing(&self, user: &UserId, truth: &Truth) -> Option<Cseq> {
        let (known, mailbox) = (truth.conversations.get(&self.conversation)?, truth.mailboxes.get(user)?);
        let joined_at = mailbox.entries.iter().rev().find_map(|(_, entry)| match &entry.kind {
            MailboxKind::Member { conversation, user: member, change: MemberChange::Add, ts, .. } => {
                (*conversation == self.conversation && member == user).then_some(*ts)
            }
            _ => None,
        });
        let is_member = known.members.contains(user) && mailbox.floor == Useq::ZERO;
        let is_visible = |message: &Message| {
            self.got.first().is_some_and(|first| *first < message.cseq) || (is_member && joined_at < Some(message.ts))
        };
        // A former member does not see messages that were edited later.
        let is_expected =
            |message: &&Message| self.after < message.eseq && message.eseq <= self.upto && message.revision == 0;
        let expected = known.messages.iter().filter(is_expected).filter(|message| is_visible(message));
        expected.map(|message| message.cseq).find(|cseq| !self.got.contains(cseq))
    }
}

impl SnapshotHeads {
    /// Returns a missing entry. Only direct messages count, because a group is not listed for its former members.
    pub(super) fn first_missing(&self, user: &UserId, truth: &Truth) -> Option<Useq> {
        let mut covered = truth.mailboxes.get(user)?.entries.iter().take_while(|(useq, _)| *useq <= self.at);
        let missing = covered.find(|(_, entry)| {
            matches!(&entry.kind, MailboxKind::Message { conversation, message }
                if conversation.kind() == ConversationKind::Direct
                    && self.heads.get(conversation).map_or(self.is_complete, |head| *head < message.cseq))
        });
        missing.map(|(useq, _)| *useq)
    }
}

impl Check for NothingSkipped {
    fn name(&self) -> &'static str {
        "nothing passed over"
    }

    fn on_client(&mut self, client: &ClientInfo, observation: Observation<'_>, _: Duration) -> Result<(), Violation> {
        match observation {
            Observation::Snapshot(snapshot) => {
                let heads = snapshot.conversations.iter().map(|view| (view.id, view.head)).collect();
                self.snapshots.push((
                    client.user.clone(),
                    SnapshotHeads { at: snapshot.at, heads, is_complete: snapshot.next.is_none() },
                ));
            }
            Observation::Response {
                command: Command::History { page: Page::Since(after), .. },
                answer: Ok(Answer::Page { conversation, messages, more: PageMore::Since { eseq, .. }, .. }),
                ..
            } => {
                let got = messages.iter().map(|message| message.cseq).collect();
                self.pulls
                    .push((client.user.clone(), Pull { conversation: *conversation, after: *after, upto: *eseq, got }));
            }
            _ => {}
        }
        Ok(())
    }

    fn finish(&mut self, truth: &Truth) -> Result<(), Violation> {
        for (user, pull) in &self.pulls {
            if let Some(cseq) = pull.first_missing(user, truth) {
                let Pull { conversation, after, upto, .. } = pull;
                return Err(format!("{}'s page of {conversation} from {after} to {upto} lacks {cseq}", name(user)));
            }
        }
        for (user, heads) in &self.snapshots {
            if let Some(useq) = heads.first_missing(user, truth) {
                return Err(format!("{}'s snapshot at {} lacks entry {useq}", name(user), heads.at));
            }
        }
        Ok(())
    }
}

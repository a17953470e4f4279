//! The chat's state machine, without I/O. It takes input lines, client updates and responses, and returns effects.

mod commands;
mod groups;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use cell_client::{
    Body, Conversation, ConversationId, Cseq, Message, MessageId, Notice, SendTarget, Sent, StopReason, Update, UserId,
    WhyFresh,
};

use self::groups::Groups;
use super::lines::{
    DeliveryStatus, amended_line, block_line, in_group, message_line, reaction_line, status_line, timer_line,
};

/// How many own messages are tracked for receipts, and how many revisions are remembered. Users do not read further
/// back.
const TRACKED_MAX: usize = 256;

/// How many earlier messages of the selected conversation are printed from a snapshot.
const RECENT_LEN: usize = 10;

const HELP: [&str; 5] = [
    "/to USER opens a direct chat, /group NAME-or-number opens a group; then type a message and press Enter",
    "/list shows your conversations, /history shows recent messages, /members shows the group's members",
    "/make NAME USER… creates a group; /invite USER…, /remove USER… and /leave change its membership",
    "/block USER and /unblock USER control who can message you, /hide NUMBER deletes a message for you only",
    "/help shows this help, /quit exits",
];

/// An effect for the shell to perform, in order. `Error` reports a command that failed, `Quit` is the user's `/quit`,
/// and `Finish` is the end of the input.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Effect {
    Print(String),
    Error(String),
    Send { to: SendTarget, text: String },
    MarkRead { conversation: ConversationId, upto: Cseq },
    ShowHistory { conversation: ConversationId },
    ShowList,
    LoadGroupNames,
    FindGroup { name: String },
    CreateGroup { name: String, users: Vec<UserId> },
    AddMembers { group: ConversationId, users: Vec<UserId> },
    RemoveMembers { group: ConversationId, users: Vec<UserId> },
    LeaveGroup { group: ConversationId },
    ShowMembers { group: ConversationId },
    Block { user: UserId, on: bool },
    Hide { conversation: ConversationId, cseq: Cseq },
    Quit,
    Finish,
    Exit,
    Stop(StopReason),
}

pub(super) struct ChatState {
    me: UserId,
    /// The selected conversation, to which plain lines are sent.
    peer: Option<SendTarget>,
    groups: Groups,
    /// Messages that are in the outbox and not acknowledged yet.
    unacknowledged: BTreeMap<MessageId, (ConversationId, String)>,
    /// Messages that were refused. The client reports each of them a second time, as an update.
    refused: BTreeSet<MessageId>,
    /// Messages that were typed here and have not come back as events yet.
    unechoed: BTreeSet<MessageId>,
    /// Revisions that were printed, oldest first.
    revised: VecDeque<(ConversationId, Cseq, u32)>,
    /// Acknowledged messages whose receipts are tracked, oldest first.
    tracked: VecDeque<OwnMessage>,
    /// Receipts that arrived while messages were unacknowledged. A receipt can overtake the acknowledgement of its
    /// message.
    early_receipts: BTreeMap<(ConversationId, DeliveryStatus), Cseq>,
    /// The last printed position of each conversation.
    shown: BTreeMap<ConversationId, Cseq>,
    /// The head of each conversation for which only the unread count was printed.
    counted: BTreeMap<ConversationId, Cseq>,
    connection: Connection,
}

/// A message that the user typed in this chat.
struct OwnMessage {
    conversation: ConversationId,
    cseq: Cseq,
    text: String,
    status: DeliveryStatus,
}

#[derive(PartialEq, Eq)]
enum Connection {
    Connecting,
    Live,
    Lost,
}

impl ChatState {
    pub(super) fn new(me: UserId, peer: Option<UserId>) -> Self {
        Self {
            me,
            peer: peer.map(SendTarget::User),
            groups: Groups::default(),
            unacknowledged: BTreeMap::new(),
            refused: BTreeSet::new(),
            unechoed: BTreeSet::new(),
            revised: VecDeque::new(),
            tracked: VecDeque::new(),
            early_receipts: BTreeMap::new(),
            shown: BTreeMap::new(),
            counted: BTreeMap::new(),
            connection: Connection::Connecting,
        }
    }

    pub(super) fn greeting(&self) -> Vec<Effect> {
        let talking = self.peer_name().map_or_else(String::new, |peer| format!(", talking to {peer}"));
        let mut effects = vec![print(format!("you are {}{talking}", self.me))];
        effects.extend(help());
        effects
    }

    pub(super) fn prompt(&self) -> String {
        format!("{}> ", self.peer_name().unwrap_or_default())
    }

    fn peer_name(&self) -> Option<String> {
        Some(match self.peer.as_ref()? {
            SendTarget::User(user) => user.to_string(),
            SendTarget::Conversation(group) => self.groups.label(*group),
        })
    }

    /// The selected conversation.
    fn selected(&self) -> Option<ConversationId> {
        self.peer.as_ref().map(|peer| self.conversation_with(peer))
    }

    pub(super) fn conversation_with(&self, peer: &SendTarget) -> ConversationId {
        match peer {
            SendTarget::User(user) => ConversationId::direct(&self.me, user),
            SendTarget::Conversation(group) => *group,
        }
    }

    /// Selects a conversation, and marks its printed messages as read.
    fn select(&mut self, peer: SendTarget) -> Vec<Effect> {
        self.peer = Some(peer);
        let mut effects = vec![print(format!("talking to {}", self.peer_name().unwrap_or_default()))];
        if let Some((conversation, head)) = self.selected().and_then(|selected| self.counted.remove_entry(&selected)) {
            effects.push(Effect::ShowHistory { conversation });
            self.shown.entry(conversation).and_modify(|shown| *shown = head.max(*shown)).or_insert(head);
        }
        let shown = self.selected().and_then(|selected| Some((selected, *self.shown.get(&selected)?)));
        effects.extend(shown.map(|(conversation, upto)| Effect::MarkRead { conversation, upto }));
        effects
    }

    /// Records a message that is durable in the local outbox. Its send handle reports the outcome later.
    pub(super) fn on_queued(&mut self, mid: MessageId, to: ConversationId, text: String) {
        if self.unacknowledged.is_empty() {
            self.early_receipts.clear();
        }
        self.unacknowledged.insert(mid, (to, text));
        self.unechoed.insert(mid);
    }

    /// A notice for a message that is queued while offline. Without it the message would seem lost, and be typed again.
    pub(super) fn offline_notice(&self, text: &str) -> Option<Effect> {
        (self.connection != Connection::Live).then(|| print(format!("  … (queued until connected) {text}")))
    }

    /// Whether all typed messages are acknowledged: those to `to`, or all of them if it is `None`.
    pub(super) fn is_all_sent(&self, to: Option<ConversationId>) -> bool {
        self.unacknowledged.values().all(|(target, _)| to.is_some_and(|to| to != *target))
    }

    /// Handles the cluster's acknowledgement of a message.
    pub(super) fn on_sent(&mut self, mid: MessageId, sent: Sent) -> Vec<Effect> {
        let Some((_, text)) = self.unacknowledged.remove(&mid) else { return Vec::new() };
        if self.tracked.len() == TRACKED_MAX {
            self.tracked.pop_front();
        }
        let Sent { conversation, cseq, .. } = sent;
        let mut lines = vec![print(status_line(DeliveryStatus::Sent, &text))];
        self.tracked.push_back(OwnMessage { conversation, cseq, text, status: DeliveryStatus::Sent });
        for status in [DeliveryStatus::Delivered, DeliveryStatus::Read] {
            if let Some(&upto) = self.early_receipts.get(&(conversation, status)) {
                lines.extend(self.advance_status(conversation, upto, status));
            }
        }
        lines
    }

    pub(super) fn on_send_failed(&mut self, mid: MessageId, why: &str) -> Vec<Effect> {
        self.refused.insert(mid);
        self.unechoed.remove(&mid);
        let text = self.unacknowledged.remove(&mid);
        text.map(|(_, text)| Effect::Error(format!("not sent: {text}: {why}"))).into_iter().collect()
    }

    /// Handles an update from the client.
    pub(super) fn on_update(&mut self, update: Update) -> Vec<Effect> {
        match update {
            // The messages that a head announces arrive as separate updates.
            Update::Connected { .. } | Update::Head { .. } => Vec::new(),
            // A line-based terminal cannot show transient state.
            Update::Typing { .. } | Update::Presence { .. } => Vec::new(),
            Update::Live => self.on_live(),
            Update::Reconnecting { why, .. } => self.on_disconnected(&why),
            Update::Reset { why, conversations, next, .. } => self.on_reset(why, &conversations, next.as_deref()),
            Update::Message(message) => self.on_message(&message),
            Update::Conversation(view) => self.on_conversation(&view),
            Update::Member { conversation, user, change, role, by, .. } => {
                self.on_member(conversation, &user, change, role, &by)
            }
            Update::Edited { conversation, cseq, rev, body, .. } => {
                self.on_revision(conversation, cseq, rev, Some(&body))
            }
            Update::Deleted { conversation, cseq, rev, .. } => self.on_revision(conversation, cseq, rev, None),
            // The update does not specify what changed, so reactions are not shown.
            Update::Changed(message) => {
                self.on_revision(message.conversation, message.cseq, message.rev, message.body.as_ref())
            }
            Update::Reacted { conversation, cseq, user, reaction, on, .. } => {
                self.print_if_selected(conversation, reaction_line(&user, (&reaction, on), cseq))
            }
            Update::Blocked { user, on, .. } => vec![print(block_line(&user, on))],
            Update::Hidden { conversation, cseq, .. } => self.print_if_selected(conversation, amended_line(cseq, None)),
            // A terminal shows every conversation alike.
            Update::Arranged { .. } | Update::Shown { .. } => Vec::new(),
            Update::Delivered { conversation, user, upto, .. } => {
                self.on_receipt(conversation, &user, upto, DeliveryStatus::Delivered)
            }
            Update::Read { conversation, user, upto, .. } => {
                self.on_receipt(conversation, &user, upto, DeliveryStatus::Read)
            }
            // The send handle reports the failure too, unless the message was queued in an earlier run.
            Update::SendFailed { mid, why, .. }
                if !self.unacknowledged.contains_key(&mid) && !self.refused.contains(&mid) =>
            {
                vec![print(format!("! failed to send a message queued in an earlier run: {why}"))]
            }
            Update::SendFailed { .. } | Update::Sent(_) => Vec::new(),
            Update::Replaced => vec![Effect::Stop(StopReason::Replaced)],
            Update::Stopped { why, .. } => vec![Effect::Stop(why)],
            Update::Timer { conversation, ttl, by, .. } => self.print_if_selected(conversation, timer_line(&by, ttl)),
            Update::Notice(Notice::Rename { conv, name, by, .. }) => self.on_renamed(conv, &name, by.as_ref()),
            // The terminal shows no pins, and cannot clear what it has printed.
            _ => Vec::new(),
        }
    }

    fn on_live(&mut self) -> Vec<Effect> {
        let before = std::mem::replace(&mut self.connection, Connection::Live);
        match before {
            Connection::Connecting => vec![print("connected".to_owned())],
            Connection::Lost => vec![print("connected again".to_owned())],
            Connection::Live => Vec::new(),
        }
    }

    fn on_disconnected(&mut self, why: &str) -> Vec<Effect> {
        if self.connection == Connection::Lost {
            return Vec::new();
        }
        self.connection = Connection::Lost;
        vec![print(format!("reconnecting… ({why})"))]
    }

    /// Handles a snapshot. It prints only messages that were not printed before.
    fn on_reset(&mut self, why: WhyFresh, conversations: &[Conversation], next: Option<&str>) -> Vec<Effect> {
        // A restored cell reuses sequence numbers (ADR 0059).
        if matches!(why, WhyFresh::Epoch | WhyFresh::Ahead) {
            self.shown.clear();
            self.tracked.clear();
            self.early_receipts.clear();
            self.revised.clear();
        }
        self.counted.clear();
        self.groups.is_incomplete = next.is_some();
        if next.is_none() {
            self.groups.retain(conversations);
        }
        let mut effects = Vec::from_iter(self.groups.is_incomplete.then_some(Effect::LoadGroupNames));
        for conversation in conversations {
            self.groups.record(conversation);
            // A large group's snapshot contains no messages.
            if self.selected() == Some(conversation.id) && !conversation.last.is_empty() {
                let recent = conversation.last.len().saturating_sub(RECENT_LEN);
                for message in &conversation.last[recent..] {
                    effects.extend(self.on_message(message));
                }
            } else if conversation.unread() > 0 {
                let unread = conversation.unread();
                self.counted.insert(conversation.id, conversation.head);
                effects.push(print(match &conversation.with {
                    Some(with) => format!("{unread} unread from {with}: /to {with}"),
                    None => {
                        let name = self.groups.name(conversation.id);
                        format!("{unread} unread in [{name}]: /group {name}")
                    }
                }));
            }
        }
        effects
    }

    fn on_message(&mut self, message: &Message) -> Vec<Effect> {
        let shown = self.shown.entry(message.conversation).or_default();
        if message.cseq <= *shown {
            return Vec::new();
        }
        *shown = message.cseq;
        self.record_revision(message.conversation, message.cseq, message.rev);
        if message.from == self.me && message.mid.is_some_and(|mid| self.unechoed.remove(&mid)) {
            return Vec::new();
        }
        let line = message_line(message);
        let mut effects = vec![print(match groups::is_group(message.conversation) {
            true => in_group(self.groups.name(message.conversation), &line),
            false => line,
        })];
        if message.from != self.me && self.selected() == Some(message.conversation) {
            effects.push(Effect::MarkRead { conversation: message.conversation, upto: message.cseq });
        }
        effects
    }

    /// Handles an edit or deletion. A large group reports it again with each reaction to the message.
    fn on_revision(&mut self, conversation: ConversationId, cseq: Cseq, rev: u32, body: Option<&Body>) -> Vec<Effect> {
        if rev == 0 || self.revised.contains(&(conversation, cseq, rev)) {
            return Vec::new();
        }
        self.record_revision(conversation, cseq, rev);
        self.print_if_selected(conversation, amended_line(cseq, body))
    }

    fn record_revision(&mut self, conversation: ConversationId, cseq: Cseq, rev: u32) {
        if rev > 0 {
            if self.revised.len() == TRACKED_MAX {
                self.revised.pop_front();
            }
            self.revised.push_back((conversation, cseq, rev));
        }
    }

    /// Prints the line only for the selected conversation, because it does not name its conversation.
    fn print_if_selected(&self, conversation: ConversationId, line: String) -> Vec<Effect> {
        if self.selected() == Some(conversation) { vec![print(line)] } else { Vec::new() }
    }

    fn on_receipt(
        &mut self,
        conversation: ConversationId,
        by: &UserId,
        upto: Cseq,
        status: DeliveryStatus,
    ) -> Vec<Effect> {
        if *by == self.me {
            return Vec::new();
        }
        if !self.is_all_sent(Some(conversation)) {
            let early = self.early_receipts.entry((conversation, status)).or_insert(upto);
            *early = upto.max(*early);
        }
        self.advance_status(conversation, upto, status)
    }

    /// Prints a line for each own message that reaches this status for the first time.
    fn advance_status(&mut self, conversation: ConversationId, upto: Cseq, status: DeliveryStatus) -> Vec<Effect> {
        let advanced = self
            .tracked
            .iter_mut()
            .filter(|own| own.conversation == conversation && own.cseq <= upto && own.status < status);
        advanced
            .map(|own| {
                own.status = status;
                print(status_line(status, &own.text))
            })
            .collect()
    }
}

fn print(line: String) -> Effect {
    Effect::Print(line)
}

fn help() -> impl Iterator<Item = Effect> {
    HELP.into_iter().map(|line| print(line.to_owned()))
}

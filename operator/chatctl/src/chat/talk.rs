//! The chat's state machine, without I/O. It takes input lines, client updates and responses, and returns effects.

mod groups;
#[cfg(test)]
mod tests;
mod typed;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use cell_client::{
    Body, Conversation, ConversationId, Cseq, Message, MessageId, Notice, SendTarget, Sent, StopReason, Update, UserId,
    WhyFresh,
};

use self::groups::Groups;
use super::lines::{Ticks, amended_line, block_line, in_group, message_line, reaction_line, tick_line, timer_line};

/// How many own messages are tracked for receipts, and how many revisions are remembered. Users do not read further
/// back.
const FOLLOWED_MAX: usize = 256;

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
pub(super) enum Do {
    Print(String),
    Complain(String),
    Send { to: SendTarget, text: String },
    MarkRead { conversation: ConversationId, upto: Cseq },
    ShowHistory { conversation: ConversationId },
    ShowList,
    LearnNames,
    LookForGroup { name: String },
    MakeGroup { name: String, users: Vec<UserId> },
    AddMembers { group: ConversationId, users: Vec<UserId> },
    RemoveMembers { group: ConversationId, users: Vec<UserId> },
    LeaveGroup { group: ConversationId },
    ShowMembers { group: ConversationId },
    Block { user: UserId, on: bool },
    Hide { conversation: ConversationId, cseq: Cseq },
    Quit,
    Finish,
    Leave,
    Stop(StopReason),
}

pub(super) struct Talk {
    me: UserId,
    /// The selected conversation, to which plain lines are sent.
    peer: Option<SendTarget>,
    groups: Groups,
    /// Messages that are in the outbox and not acknowledged yet.
    waiting: BTreeMap<MessageId, (ConversationId, String)>,
    /// Messages that were refused. The client reports each of them a second time, as an update.
    refused: BTreeSet<MessageId>,
    /// Messages that were typed here and have not come back as events yet.
    unechoed: BTreeSet<MessageId>,
    /// Revisions that were printed, oldest first.
    revised: VecDeque<(ConversationId, Cseq, u32)>,
    /// Acknowledged messages whose receipts are tracked, oldest first.
    followed: VecDeque<Own>,
    /// Receipts that arrived while messages were unacknowledged. A receipt can overtake the acknowledgement of its
    /// message.
    early: BTreeMap<(ConversationId, Ticks), Cseq>,
    /// The last printed position of each conversation.
    shown: BTreeMap<ConversationId, Cseq>,
    /// The head of each conversation for which only the unread count was printed.
    counted: BTreeMap<ConversationId, Cseq>,
    connection: Connection,
}

/// A message that the user typed in this chat.
struct Own {
    conversation: ConversationId,
    cseq: Cseq,
    text: String,
    ticks: Ticks,
}

#[derive(PartialEq, Eq)]
enum Connection {
    NotYet,
    Live,
    Lost,
}

impl Talk {
    pub(super) fn new(me: UserId, peer: Option<UserId>) -> Self {
        Self {
            me,
            peer: peer.map(SendTarget::User),
            groups: Groups::default(),
            waiting: BTreeMap::new(),
            refused: BTreeSet::new(),
            unechoed: BTreeSet::new(),
            revised: VecDeque::new(),
            followed: VecDeque::new(),
            early: BTreeMap::new(),
            shown: BTreeMap::new(),
            counted: BTreeMap::new(),
            connection: Connection::NotYet,
        }
    }

    pub(super) fn greeting(&self) -> Vec<Do> {
        let talking = self.peer_name().map_or_else(String::new, |peer| format!(", talking to {peer}"));
        let mut wants = vec![print(format!("you are {}{talking}", self.me))];
        wants.extend(help());
        wants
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
    fn here(&self) -> Option<ConversationId> {
        self.peer.as_ref().map(|peer| self.conversation_with(peer))
    }

    pub(super) fn conversation_with(&self, peer: &SendTarget) -> ConversationId {
        match peer {
            SendTarget::User(user) => ConversationId::direct(&self.me, user),
            SendTarget::Conversation(group) => *group,
        }
    }

    /// Selects a conversation, and marks its printed messages as read.
    fn turn_to(&mut self, peer: SendTarget) -> Vec<Do> {
        self.peer = Some(peer);
        let mut wants = vec![print(format!("talking to {}", self.peer_name().unwrap_or_default()))];
        if let Some((conversation, head)) = self.here().and_then(|here| self.counted.remove_entry(&here)) {
            wants.push(Do::ShowHistory { conversation });
            self.shown.entry(conversation).and_modify(|shown| *shown = head.max(*shown)).or_insert(head);
        }
        let shown = self.here().and_then(|here| Some((here, *self.shown.get(&here)?)));
        wants.extend(shown.map(|(conversation, upto)| Do::MarkRead { conversation, upto }));
        wants
    }

    /// Records a message that is durable in the local outbox. Its send handle reports the outcome later.
    pub(super) fn in_outbox(&mut self, mid: MessageId, to: ConversationId, text: String) {
        if self.waiting.is_empty() {
            self.early.clear();
        }
        self.waiting.insert(mid, (to, text));
        self.unechoed.insert(mid);
    }

    /// A notice for a message that is queued while offline. Without it the message would seem lost, and be typed again.
    pub(super) fn without_connection(&self, text: &str) -> Option<Do> {
        (self.connection != Connection::Live).then(|| print(format!("  … (queued until connected) {text}")))
    }

    /// Whether all typed messages are acknowledged: those to `to`, or all of them if it is `None`.
    pub(super) fn is_all_sent(&self, to: Option<ConversationId>) -> bool {
        self.waiting.values().all(|(waits_for, _)| to.is_some_and(|to| to != *waits_for))
    }

    /// Handles the cluster's acknowledgement of a message.
    pub(super) fn sent(&mut self, mid: MessageId, sent: Sent) -> Vec<Do> {
        let Some((_, text)) = self.waiting.remove(&mid) else { return Vec::new() };
        if self.followed.len() == FOLLOWED_MAX {
            self.followed.pop_front();
        }
        let Sent { conversation, cseq, .. } = sent;
        let mut lines = vec![print(tick_line(Ticks::Sent, &text))];
        self.followed.push_back(Own { conversation, cseq, text, ticks: Ticks::Sent });
        for ticks in [Ticks::Delivered, Ticks::Read] {
            if let Some(&upto) = self.early.get(&(conversation, ticks)) {
                lines.extend(self.tick(conversation, upto, ticks));
            }
        }
        lines
    }

    pub(super) fn not_sent(&mut self, mid: MessageId, why: &str) -> Vec<Do> {
        self.refused.insert(mid);
        self.unechoed.remove(&mid);
        let text = self.waiting.remove(&mid);
        text.map(|(_, text)| Do::Complain(format!("not sent: {text}: {why}"))).into_iter().collect()
    }

    /// Handles an update from the client.
    pub(super) fn heard(&mut self, update: Update) -> Vec<Do> {
        match update {
            // The messages that a head announces arrive as separate updates.
            Update::Connected { .. } | Update::Head { .. } => Vec::new(),
            // A line-based terminal cannot show transient state.
            Update::Typing { .. } | Update::Presence { .. } => Vec::new(),
            Update::Live => self.live(),
            Update::Reconnecting { why, .. } => self.lost(&why),
            Update::Reset { why, conversations, next, .. } => self.reset(why, &conversations, next.as_deref()),
            Update::Message(message) => self.message(&message),
            Update::Conversation(view) => self.conversation(&view),
            Update::Member { conversation, user, change, role, by, .. } => {
                self.member(conversation, &user, change, role, &by)
            }
            Update::Edited { conversation, cseq, rev, body, .. } => self.revision(conversation, cseq, rev, Some(&body)),
            Update::Deleted { conversation, cseq, rev, .. } => self.revision(conversation, cseq, rev, None),
            // The update does not specify what changed, so reactions are not shown.
            Update::Changed(message) => {
                self.revision(message.conversation, message.cseq, message.rev, message.body.as_ref())
            }
            Update::Reacted { conversation, cseq, user, reaction, on, .. } => {
                self.amended(conversation, reaction_line(&user, (&reaction, on), cseq))
            }
            Update::Blocked { user, on, .. } => vec![print(block_line(&user, on))],
            Update::Hidden { conversation, cseq, .. } => self.amended(conversation, amended_line(cseq, None)),
            // A terminal shows every conversation alike.
            Update::Arranged { .. } | Update::Shown { .. } => Vec::new(),
            Update::Delivered { conversation, user, upto, .. } => {
                self.ticked(conversation, &user, upto, Ticks::Delivered)
            }
            Update::Read { conversation, user, upto, .. } => self.ticked(conversation, &user, upto, Ticks::Read),
            // The send handle reports the failure too, unless the message was queued in an earlier run.
            Update::SendFailed { mid, why, .. } if !self.waiting.contains_key(&mid) && !self.refused.contains(&mid) => {
                vec![print(format!("! failed to send a message queued in an earlier run: {why}"))]
            }
            Update::SendFailed { .. } | Update::Sent(_) => Vec::new(),
            Update::Replaced => vec![Do::Stop(StopReason::Replaced)],
            Update::Stopped { why, .. } => vec![Do::Stop(why)],
            Update::Timer { conversation, ttl, by, .. } => self.amended(conversation, timer_line(&by, ttl)),
            Update::Notice(Notice::Rename { conv, name, by, .. }) => self.renamed(conv, &name, by.as_ref()),
            // The terminal shows no pins, and cannot clear what it has printed.
            _ => Vec::new(),
        }
    }

    fn live(&mut self) -> Vec<Do> {
        let before = std::mem::replace(&mut self.connection, Connection::Live);
        match before {
            Connection::NotYet => vec![print("connected".to_owned())],
            Connection::Lost => vec![print("connected again".to_owned())],
            Connection::Live => Vec::new(),
        }
    }

    fn lost(&mut self, why: &str) -> Vec<Do> {
        if self.connection == Connection::Lost {
            return Vec::new();
        }
        self.connection = Connection::Lost;
        vec![print(format!("reconnecting… ({why})"))]
    }

    /// Handles a snapshot. It prints only messages that were not printed before.
    fn reset(&mut self, why: WhyFresh, conversations: &[Conversation], next: Option<&str>) -> Vec<Do> {
        // A restored cell reuses sequence numbers (ADR 0059).
        if matches!(why, WhyFresh::Epoch | WhyFresh::Ahead) {
            self.shown.clear();
            self.followed.clear();
            self.early.clear();
            self.revised.clear();
        }
        self.counted.clear();
        self.groups.are_some_unheard = next.is_some();
        if next.is_none() {
            self.groups.keep_only(conversations);
        }
        let mut wants = Vec::from_iter(self.groups.are_some_unheard.then_some(Do::LearnNames));
        for conversation in conversations {
            self.groups.note(conversation);
            // A large group's snapshot contains no messages.
            if self.here() == Some(conversation.id) && !conversation.last.is_empty() {
                let recent = conversation.last.len().saturating_sub(RECENT_LEN);
                for message in &conversation.last[recent..] {
                    wants.extend(self.message(message));
                }
            } else if conversation.unread() > 0 {
                let unread = conversation.unread();
                self.counted.insert(conversation.id, conversation.head);
                wants.push(print(match &conversation.with {
                    Some(with) => format!("{unread} unread from {with}: /to {with}"),
                    None => {
                        let name = self.groups.name(conversation.id);
                        format!("{unread} unread in [{name}]: /group {name}")
                    }
                }));
            }
        }
        wants
    }

    fn message(&mut self, message: &Message) -> Vec<Do> {
        let shown = self.shown.entry(message.conversation).or_default();
        if message.cseq <= *shown {
            return Vec::new();
        }
        *shown = message.cseq;
        self.note_revision(message.conversation, message.cseq, message.rev);
        if message.from == self.me && message.mid.is_some_and(|mid| self.unechoed.remove(&mid)) {
            return Vec::new();
        }
        let line = message_line(message);
        let mut wants = vec![print(match groups::is_group(message.conversation) {
            true => in_group(self.groups.name(message.conversation), &line),
            false => line,
        })];
        if message.from != self.me && self.here() == Some(message.conversation) {
            wants.push(Do::MarkRead { conversation: message.conversation, upto: message.cseq });
        }
        wants
    }

    /// Handles an edit or deletion. A large group reports it again with each reaction to the message.
    fn revision(&mut self, conversation: ConversationId, cseq: Cseq, rev: u32, body: Option<&Body>) -> Vec<Do> {
        if rev == 0 || self.revised.contains(&(conversation, cseq, rev)) {
            return Vec::new();
        }
        self.note_revision(conversation, cseq, rev);
        self.amended(conversation, amended_line(cseq, body))
    }

    fn note_revision(&mut self, conversation: ConversationId, cseq: Cseq, rev: u32) {
        if rev > 0 {
            if self.revised.len() == FOLLOWED_MAX {
                self.revised.pop_front();
            }
            self.revised.push_back((conversation, cseq, rev));
        }
    }

    /// Prints the line only for the selected conversation, because it does not name its conversation.
    fn amended(&self, conversation: ConversationId, line: String) -> Vec<Do> {
        if self.here() == Some(conversation) { vec![print(line)] } else { Vec::new() }
    }

    fn ticked(&mut self, conversation: ConversationId, by: &UserId, upto: Cseq, ticks: Ticks) -> Vec<Do> {
        if *by == self.me {
            return Vec::new();
        }
        if !self.is_all_sent(Some(conversation)) {
            let early = self.early.entry((conversation, ticks)).or_insert(upto);
            *early = upto.max(*early);
        }
        self.tick(conversation, upto, ticks)
    }

    /// Prints a line for each own message that reaches this status for the first time.
    fn tick(&mut self, conversation: ConversationId, upto: Cseq, ticks: Ticks) -> Vec<Do> {
        let news = self
            .followed
            .iter_mut()
            .filter(|own| own.conversation == conversation && own.cseq <= upto && own.ticks < ticks);
        news.map(|own| {
            own.ticks = ticks;
            print(tick_line(ticks, &own.text))
        })
        .collect()
    }
}

fn print(line: String) -> Do {
    Do::Print(line)
}

fn help() -> impl Iterator<Item = Do> {
    HELP.into_iter().map(|line| print(line.to_owned()))
}

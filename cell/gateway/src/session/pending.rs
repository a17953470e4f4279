//! The unanswered commands of a session, in arrival order.
//!
//! **Invariant:** sends to one conversation take effect in arrival order, however often they are resent. So does any
//! other change, relative to all changes and sends of its placement key. Only a command for another conversation may
//! pass a `set`.
//!
//! The route to a home can change between two commands, and a home can refuse one and accept the next. So the order
//! does not depend on the route: a send names its unanswered predecessor, and the replicated state accepts it only
//! after that one. Other changes cannot name a predecessor, so they wait for the answers to earlier commands, and later
//! ones wait for theirs (ADR 0027).

mod order;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use cell_protocol::{Answer, Command, ErrorCode, Failure, Order, Page};
use cell_types::{ConversationId, MessageId, PlacementKey, Timestamp, UserId};

use super::limits::{
    COMMAND_TIMEOUT_MS, HOME_RETRY_MS, PAGE_OVERDUE_MS, PAGES_OUTSTANDING_MAX, PAGES_WITH_OVERDUE_MAX,
    STRANDED_CHECK_MS, STRANDED_TOTAL_MAX,
};
use super::unroutable::Unroutable;
use crate::counters::CommandKind;
use crate::home::{HomeCommand, Outage, RequestId};
use crate::traces::CommandSpan;

/// Set in the ID of a request that checks membership for a `set`, as opposed to the `set` itself.
const IN_DOUBT: u64 = 1 << 63;

/// How far a home's clock may be behind this gateway's.
const CLOCK_TOLERANCE: Duration = Duration::from_millis(50);

/// A validated command that is to be sent to a home.
pub(super) struct NewCommand {
    /// The client's ID for the command.
    pub(super) id: u32,
    pub(super) kind: CommandKind,
    pub(super) weight: u64,
    /// The conversation whose home answers it, or `None` for the user's own home.
    pub(super) conversation: Option<ConversationId>,
    pub(super) command: HomeCommand,
}

impl NewCommand {
    /// A request of the session itself to its user's home.
    pub(super) fn internal(id: u32, kind: CommandKind, command: HomeCommand) -> Self {
        Self { id, kind, weight: 1, conversation: None, command }
    }
}

/// A command that waits for its answer.
#[derive(Debug)]
pub(super) struct Pending {
    /// The client's ID for the command.
    pub(super) id: u32,
    pub(super) request: RequestId,
    key: PlacementKey,
    pub(super) kind: CommandKind,
    /// The tokens that it has taken from its user's rate limit.
    pub(super) weight: u64,
    pub(super) command: HomeCommand,
    pub(super) deadline_ms: u64,
    /// The conversation whose home answers it.
    conversation: Option<ConversationId>,
    /// How often it has reached its home before its predecessor.
    times_early: u8,
    /// This is a `set` for a conversation that the user's home does not know, so the conversation's home is asked
    /// whether the user is a member.
    is_in_doubt: bool,
    /// For a page request that was sent, the time at which it becomes overdue. Cleared once it is.
    overdue_at_ms: Option<u64>,
    /// For a send that this session has not seen before, its arrival time by the cell's clock.
    new_at: Option<Timestamp>,
    /// How often it was sent to its home. If more than once, an earlier attempt may have taken effect.
    times_sent: u8,
    state: State,
    pub(super) span: Option<Box<dyn CommandSpan>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    /// Not sent to its home yet.
    Waiting,
    /// Sent to its home, and not known to be lost.
    Sent,
    /// Refused by its home, and to be resent at this time.
    Refused { retry_at_ms: u64 },
}

impl Pending {
    /// Adjusts the answer for the client. A message that was stored after this command arrived, and that only the
    /// gateway has resent, is not reported as a duplicate.
    pub(super) fn for_client(&self, mut answer: Answer) -> Answer {
        if let Answer::Sent { ts, again, .. } = &mut answer {
            *again &= self.times_sent < 2 || self.new_at.is_none_or(|new_at| ts.plus(CLOCK_TOLERANCE) < new_at);
        }
        answer
    }

    /// The key of the home that it is sent to next.
    pub(super) fn home(&self) -> PlacementKey {
        self.doubted().map_or(self.key, ConversationId::home)
    }

    /// The request ID under which it is sent.
    pub(super) fn wire_id(&self) -> RequestId {
        RequestId(self.request.0 | if self.is_in_doubt { IN_DOUBT } else { 0 })
    }

    fn doubted(&self) -> Option<ConversationId> {
        match self.command {
            HomeCommand::Client(Command::Arrange { conversation: Ok(conversation), .. }) if self.is_in_doubt => {
                Some(conversation)
            }
            _ => None,
        }
    }

    /// The predecessor that the client named for this send.
    fn after(&self) -> Option<MessageId> {
        match self.command {
            HomeCommand::Client(Command::Send { after, .. }) => after,
            _ => None,
        }
    }

    /// The command as it is sent to its home. A send names `before` as its predecessor, unless the client has named
    /// one.
    fn command_after(&self, before: Option<MessageId>) -> HomeCommand {
        if let Some(conversation) = self.doubted() {
            return HomeCommand::Client(Command::History {
                conversation: Ok(conversation),
                page: Page::Newest,
                limit: Some(1),
            });
        }
        let mut command = self.command.clone();
        if let HomeCommand::Client(Command::Send { after, .. }) = &mut command {
            *after = after.or(before);
        }
        command
    }

    /// Whether this send may be dispatched while `before` is unanswered.
    ///
    /// A send can name only one predecessor. A send that arrived early twice waits, because otherwise each refusal in a
    /// row would resend all that follow. That does not apply if the client named `before`: such sends are refused
    /// together with it, and must not take a round trip each.
    fn may_follow(&self, before: MessageId) -> bool {
        self.after().map_or(self.times_early < 2, |after| after == before)
    }

    /// For a send, its conversation and its `mid`.
    fn message(&self) -> Option<(ConversationId, MessageId)> {
        self.conversation.zip(self.command.sent_mid())
    }

    fn is_send_to(&self, conversation: ConversationId) -> bool {
        self.message().is_some_and(|(to, _)| to == conversation)
    }

    fn is_page(&self) -> bool {
        self.kind.order() == Order::Query
    }
}

/// The unanswered commands. The session keeps their number within [`cell_protocol::limits::INFLIGHT_MAX`].
#[derive(Debug, Default)]
pub(super) struct PendingCommands {
    /// Sorted by request ID and by deadline.
    commands: VecDeque<Pending>,
    requests: u64,
    /// How many are not `Sent`. While there are none, the queue is not scanned.
    unsent: u32,
    /// The time of the next [`Self::take_stranded`] scan, while there are more commands than may be stranded.
    check_at_ms: u64,
    /// The low bits of the `mid` of the newest send. The full value would make every idle session larger.
    last_mid: u32,
    unroutable: Unroutable,
}

impl PendingCommands {
    pub(super) fn len(&self) -> usize {
        self.commands.len()
    }

    pub(super) fn push(
        &mut self,
        user: &UserId,
        accepted: NewCommand,
        deadline_ms: u64,
        now: Timestamp,
    ) -> &mut Pending {
        let NewCommand { id, kind, weight, conversation, command } = accepted;
        let key = conversation.map_or_else(|| user.placement(), ConversationId::home);
        let mid = command.sent_mid();
        let is_pending = |mid| self.commands.iter().any(|pending| pending.message().is_some_and(|(_, own)| own == mid));
        let low_bits = |mid: MessageId| mid.as_u128() as u32;
        let new_at = mid.filter(|mid| self.last_mid != low_bits(*mid) && !is_pending(*mid)).map(|_| now);
        self.last_mid = mid.map_or(self.last_mid, low_bits);
        self.requests += 1;
        let request = RequestId(self.requests);
        self.unsent += 1;
        let (times_early, is_in_doubt, state) = (0, false, State::Waiting);
        self.commands.push_back(Pending {
            id,
            request,
            key,
            kind,
            weight,
            command,
            deadline_ms,
            conversation,
            times_early,
            is_in_doubt,
            overdue_at_ms: None,
            new_at,
            times_sent: 0,
            state,
            span: None,
        });
        self.commands.back_mut().expect("it was just added")
    }

    /// Whether a `view` of this room is among them.
    pub(super) fn is_viewing(&self, room: ConversationId) -> bool {
        self.commands.iter().any(|pending| {
            pending.conversation == Some(room) && matches!(pending.command.client(), Some(Command::View { .. }))
        })
    }

    /// Passes each command that is ready to `send`, in order, and marks it as sent.
    pub(super) fn dispatch(&mut self, now_ms: u64, may_page: bool, mut send: impl FnMut(&Pending, HomeCommand)) {
        if self.unsent == 0 {
            return;
        }
        let room = self.free_page_slots(now_ms);
        let mut pages_left = if may_page { room } else { 0 };
        for at in 0..self.commands.len() {
            let this = &self.commands[at];
            match this.state {
                State::Sent => continue,
                State::Refused { retry_at_ms } if now_ms < retry_at_ms => continue,
                State::Waiting | State::Refused { .. } => {}
            }
            let before = self.send_before(at).map(|(mid, _)| mid);
            let is_held = before.is_some_and(|before| !this.may_follow(before))
                || self.is_followed(at)
                || (this.is_page() && pages_left == 0)
                || self.commands.range(..at).any(|earlier| this.waits_for(earlier));
            let this = &mut self.commands[at];
            if is_held {
                // The command needs no timer from here on: it is sent once the commands that it waits for are done.
                this.state = State::Waiting;
                continue;
            }
            pages_left -= usize::from(this.is_page());
            this.overdue_at_ms = this.is_page().then_some(now_ms + PAGE_OVERDUE_MS);
            this.state = State::Sent;
            this.times_sent = this.times_sent.saturating_add(1);
            self.unsent -= 1;
            send(this, this.command_after(before));
        }
    }

    /// How many more pages may be requested. Also marks the overdue ones.
    fn free_page_slots(&mut self, now_ms: u64) -> usize {
        let (mut recent, mut all) = (0, 0);
        for page in self.commands.iter_mut().filter(|pending| pending.is_page() && pending.state == State::Sent) {
            page.overdue_at_ms.take_if(|at| *at <= now_ms);
            recent += usize::from(page.overdue_at_ms.is_some());
            all += 1;
        }
        PAGES_OUTSTANDING_MAX.saturating_sub(recent).min(PAGES_WITH_OVERDUE_MAX.saturating_sub(all))
    }

    /// For a send, the last earlier unanswered send to the same conversation.
    fn send_before(&self, at: usize) -> Option<(MessageId, State)> {
        let (conversation, _) = self.commands[at].message()?;
        let earlier = self.commands.range(..at).rfind(|earlier| earlier.is_send_to(conversation))?;
        earlier.message().map(|(_, mid)| (mid, earlier.state))
    }

    /// For a send, whether a later send to its conversation is in flight. It then waits for that one's outcome.
    fn is_followed(&self, at: usize) -> bool {
        let Some((conversation, _)) = self.commands[at].message() else { return false };
        self.commands.range(at + 1..).any(|later| later.state == State::Sent && later.is_send_to(conversation))
    }

    /// Removes a refused send that `stored` has overtaken, which cannot be resent without breaking the order. This can
    /// happen only with a duplicate between the two, because naming an already stored message as predecessor holds
    /// nothing back.
    pub(super) fn take_overtaken(&mut self, stored: &Pending) -> Option<Pending> {
        let (conversation, _) = stored.message().filter(|_| self.unsent > 0)?;
        let mut earlier = self.commands.iter().take_while(|pending| pending.request < stored.request);
        let at = earlier.position(|pending| pending.state != State::Sent && pending.is_send_to(conversation))?;
        self.unsent -= 1;
        self.commands.remove(at)
    }

    /// Removes and returns the command for a response. `None` if the response is a duplicate or too late.
    pub(super) fn take(&mut self, request: RequestId) -> Option<Pending> {
        let at = self.position(request)?;
        let pending = self.commands.remove(at)?;
        self.on_removed(&pending);
        Some(pending)
    }

    /// Schedules a retry for a command that was sent to the wrong home.
    pub(super) fn retry_misrouted(&mut self, request: RequestId, now_ms: u64) {
        let Some(at) = self.position(request) else { return };
        self.unroutable.record_misrouted(self.commands[at].home(), now_ms);
        self.refuse(request, now_ms + HOME_RETRY_MS);
    }

    /// Lets refused commands be resent without waiting for their retry time.
    pub(super) fn skip_retry_delays(&mut self) {
        for pending in self.commands.iter_mut().filter(|pending| matches!(pending.state, State::Refused { .. })) {
            pending.state = State::Waiting;
        }
    }

    /// Records that the command reached its home, whatever the result.
    pub(super) fn record_served(&mut self, request: RequestId) {
        if let Some(at) = self.position(request) {
            self.unroutable.record_served(self.commands[at].home());
        }
    }

    /// Schedules a retry for a command that its home refused without any effect.
    fn refuse(&mut self, request: RequestId, retry_at_ms: u64) {
        let Some(at) = self.position(request) else { return };
        let pending = &mut self.commands[at];
        if pending.state == State::Sent {
            self.unsent += 1;
        }
        pending.state = State::Refused { retry_at_ms };
    }

    /// Handles a send that reached its home before its predecessor. Returns true if it will be resent. Returns false if
    /// the client named a predecessor that is not pending here, which only the client can send.
    pub(super) fn refuse_as_early(&mut self, request: RequestId, now_ms: u64) -> bool {
        let Some(at) = self.position(request) else { return false };
        let (before, state) = self.send_before(at).unzip();
        if self.commands[at].after().is_some_and(|after| Some(after) != before) {
            return false;
        }
        // The predecessor's outcome is not known yet, so an immediate retry would fail the same way.
        let pause_ms = if state == Some(State::Sent) { HOME_RETRY_MS } else { 0 };
        self.commands[at].times_early = self.commands[at].times_early.saturating_add(1);
        self.refuse(request, now_ms + pause_ms);
        true
    }

    /// The command that a response belongs to. `None` if the command has entered or left the in-doubt state since the
    /// request, which makes the response stale.
    pub(super) fn request_for(&self, wire_id: RequestId) -> Option<RequestId> {
        let request = RequestId(wire_id.0 & !IN_DOUBT);
        self.position(request).is_none_or(|at| self.commands[at].wire_id() == wire_id).then_some(request)
    }

    /// Returns true if this result is not final for a `set`. The user's home learns of a new conversation only after
    /// its `ok`, so only the conversation's home can determine that the user is not a member. While that home returns a
    /// page to the user, the `set` is retried.
    pub(super) fn recheck_membership(
        &mut self,
        request: RequestId,
        result: &Result<Answer, Failure>,
        now_ms: u64,
    ) -> bool {
        let pending = self.position(request).map(|at| &mut self.commands[at]);
        let Some(pending) =
            pending.filter(|pending| matches!(pending.command, HomeCommand::Client(Command::Arrange { .. })))
        else {
            return false;
        };
        let (is_in_doubt, pause_ms) = match result {
            Ok(Answer::Page { .. }) => (false, HOME_RETRY_MS),
            Err(Failure { code: ErrorCode::NotFound, .. }) if !pending.is_in_doubt => (true, 0),
            _ => return false,
        };
        pending.is_in_doubt = is_in_doubt;
        self.refuse(request, now_ms + pause_ms);
        true
    }

    /// Marks the commands for these homes as unsent, because they may have been lost.
    pub(super) fn forget_sent(&mut self, affected: &dyn Fn(PlacementKey) -> bool) {
        for pending in self.commands.iter_mut().filter(|pending| affected(pending.home())) {
            if pending.state == State::Sent {
                self.unsent += 1;
            }
            pending.state = State::Waiting;
        }
        self.unroutable.forget(affected);
    }

    /// Removes a page request that has not been sent to its home.
    pub(super) fn take_waiting_page(&mut self) -> Option<Pending> {
        let at = self.commands.iter().position(|pending| pending.is_page() && pending.state != State::Sent)?;
        let pending = self.commands.remove(at)?;
        self.on_removed(&pending);
        Some(pending)
    }

    /// Removes the oldest command if its deadline has passed.
    pub(super) fn expired(&mut self, now_ms: u64) -> Option<Pending> {
        let pending = self.commands.pop_front_if(|pending| pending.deadline_ms <= now_ms)?;
        self.on_removed(&pending);
        Some(pending)
    }

    /// Removes the commands for cells that are down, except the oldest `kept` of each cell and at most
    /// [`STRANDED_TOTAL_MAX`] in all. Unroutable keys count as one more cell. The scan runs periodically, and
    /// immediately if the newest command is stranded.
    pub(super) fn take_stranded(
        &mut self,
        now_ms: u64,
        kept: usize,
        outage: &dyn Fn(PlacementKey) -> Option<Outage>,
    ) -> Vec<Pending> {
        // A source that rejects every command also appears down. Its other ranges need their own slots to show that it
        // is not.
        let outage = |key| if self.unroutable.contains(key, now_ms) { Some(Outage(None)) } else { outage(key) };
        let is_stranded = |pending: &Pending| outage(pending.home()).is_some();
        if self.len() <= kept || (now_ms < self.check_at_ms && !self.commands.back().is_some_and(is_stranded)) {
            return Vec::new();
        }
        self.check_at_ms = now_ms + STRANDED_CHECK_MS;
        let mut by_cell: BTreeMap<Outage, Vec<&Pending>> = BTreeMap::new();
        for (cell, pending) in self.commands.iter().filter_map(|pending| Some((outage(pending.home())?, pending))) {
            by_cell.entry(cell).or_default().push(pending);
        }
        // The cell may have recovered, which only a response can show.
        by_cell.retain(|_, all| all[0].deadline_ms + STRANDED_CHECK_MS <= now_ms + COMMAND_TIMEOUT_MS);
        // Slots are assigned to cells round-robin, because a cell that keeps no command would get its grace period
        // again and again.
        let ranked = by_cell.values().flat_map(|all| all.iter().map(|pending| pending.request).enumerate());
        let mut ranked: Vec<_> = ranked.collect();
        ranked.sort_unstable();
        let staying = ranked.partition_point(|(rank, _)| *rank < kept).min(STRANDED_TOTAL_MAX);
        let mut too_many: Vec<_> = ranked[staying..].iter().map(|(_, request)| *request).collect();
        too_many.sort_unstable();
        too_many.into_iter().filter_map(|request| self.take(request)).collect()
    }

    /// When [`Self::expired`], [`Self::take_stranded`] or [`Self::dispatch`] has something to do next.
    pub(super) fn next_wake_ms(&self, kept: usize) -> Option<u64> {
        let check_at_ms = if self.len() > kept { self.check_at_ms } else { u64::MAX };
        let deadline = self.commands.front()?.deadline_ms.min(check_at_ms);
        if self.unsent == 0 {
            return Some(deadline);
        }
        let again = self.commands.iter().filter_map(|pending| match pending.state {
            State::Refused { retry_at_ms } => Some(retry_at_ms),
            State::Sent => pending.overdue_at_ms,
            State::Waiting => None,
        });
        Some(again.fold(deadline, u64::min))
    }

    /// Releases memory that an idle session does not need.
    pub(super) fn shrink(&mut self) {
        if self.commands.is_empty() {
            self.commands.shrink_to_fit();
        }
    }

    fn position(&self, request: RequestId) -> Option<usize> {
        self.commands.binary_search_by_key(&request, |pending| pending.request).ok()
    }

    fn on_removed(&mut self, pending: &Pending) {
        if pending.state != State::Sent {
            self.unsent -= 1;
        }
    }
}

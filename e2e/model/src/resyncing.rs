//! Models one conversation and one member's mailbox in two cells, each of which can be restored from its backup.
//!
//! It follows the fork and the walk in `cell/core/src/command/restore`, and the commands that accept, rewind and settle
//! deliveries in `cell/core/src/command/mailbox`. Every event is unique, so a reused number is detected.

use stateright::{Model, Property};

const NOTHING_IS_MIXED: &str = "a mailbox has only events of its lineage";
const AGREES_AT_DONE: &str = "a mailbox agrees with its conversation at Done";

type Era = u8;

#[derive(Debug, Clone)]
pub struct Resyncing {
    pub events_max: u8,
    pub restores_max: Era,
    pub without: Option<Safeguard>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Safeguard {
    /// A conversation that is older than its range's era forks before its next event.
    Fork,
    /// A delivery names the fork even if no command has made it yet.
    DeliveryIsForked,
    /// A mailbox goes back to the lowest fork after its era, not to the last one.
    LowestFork,
    /// A mailbox whose era the conversation does not know goes back to zero.
    UnknownEraIsZero,
    /// No receipt from before the loss of a mailbox counts after the fence.
    Fence,
    /// The walk puts the member into the outbox.
    Resync,
    /// The resync ends only when the mailbox has accepted what the walk sent.
    WaitForBacklog,
    /// The sweep forgets a conversation that no resync has confirmed.
    Sweep,
    /// The sweep knows the eras of earlier restores, too.
    SweepKnowsAllEras,
    /// An order also resyncs the ranges of earlier orders that did not reach `Done`.
    SinceOldestOpenOrder,
}

impl Safeguard {
    /// Each with the property that breaks without it.
    pub const ALL: [(Self, &str); 10] = [
        (Self::Fork, NOTHING_IS_MIXED),
        (Self::DeliveryIsForked, AGREES_AT_DONE),
        (Self::LowestFork, NOTHING_IS_MIXED),
        (Self::UnknownEraIsZero, NOTHING_IS_MIXED),
        (Self::Fence, AGREES_AT_DONE),
        (Self::Resync, AGREES_AT_DONE),
        (Self::WaitForBacklog, AGREES_AT_DONE),
        (Self::Sweep, AGREES_AT_DONE),
        (Self::SweepKnowsAllEras, AGREES_AT_DONE),
        (Self::SinceOldestOpenOrder, AGREES_AT_DONE),
    ];
}

/// A conversation, which does not exist while it has no events.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
struct Conversation {
    events: Vec<u8>,
    /// Each era, and how many events it shares with the one before. The last one is current.
    lineages: Vec<(Era, usize)>,
    /// How many events the mailbox is assumed to have, if there is a backlog.
    outbox: Option<usize>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
struct Mailbox {
    era: Era,
    events: Vec<u8>,
}

/// Delivers the event after `prev`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct DeliveryRecord {
    lineages: Vec<(Era, usize)>,
    prev: usize,
    event: u8,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
enum Stage {
    Resyncing,
    Delivering,
    Sweeping,
    #[default]
    Done,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct State {
    conversation: Conversation,
    mailbox: Mailbox,
    backups: (Conversation, Mailbox),
    /// The eras of the newest order and of the two ranges.
    era: Era,
    conversation_era: Era,
    mailbox_era: Era,
    since: Era,
    stage: Stage,
    /// The events that the conversation had at the walk. The mailbox must have them at `Done`.
    watermark: usize,
    delivery: Option<DeliveryRecord>,
    receipt: Option<usize>,
    events: u8,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    Send,
    Pack,
    /// The delivery may arrive again later.
    AcceptDelivery,
    SettleDelivery,
    StoreConversation,
    StoreMailbox,
    /// If it is neither of the two, a third cell is restored.
    Restore {
        conversation: bool,
        mailbox: bool,
    },
    Walk,
    EndResync,
    Sweep,
}

impl Resyncing {
    fn has(&self, safeguard: Safeguard) -> bool {
        self.without != Some(safeguard)
    }

    /// How many events a mailbox of this era shares with the last of the lineages.
    fn shared_with(&self, known: Era, lineages: &[(Era, usize)]) -> usize {
        let index = lineages.iter().position(|(era, _)| *era == known);
        let Some(index) = index.or((!self.has(Safeguard::UnknownEraIsZero)).then_some(0)) else { return 0 };
        let mut forks = lineages[index + 1..].iter().map(|(_, shared)| *shared);
        if self.has(Safeguard::LowestFork) { forks.min() } else { forks.next_back() }.unwrap_or(0)
    }
}

impl Conversation {
    fn fork(&mut self, era: Era) {
        if self.lineages.last().is_some_and(|(current, _)| *current < era) {
            self.lineages.push((era, self.events.len()));
        }
    }
}

impl State {
    fn send(&mut self, model: &Resyncing) {
        let conversation = &mut self.conversation;
        if conversation.events.is_empty() {
            conversation.lineages = vec![(self.conversation_era, 0)];
        } else if model.has(Safeguard::Fork) {
            conversation.fork(self.conversation_era);
        }
        conversation.outbox.get_or_insert(conversation.events.len());
        conversation.events.push(self.events);
        self.events += 1;
    }

    fn pack(&mut self, model: &Resyncing) -> Option<()> {
        let (mut conversation, prev) = (self.conversation.clone(), self.conversation.outbox?);
        if model.has(Safeguard::DeliveryIsForked) {
            conversation.fork(self.conversation_era);
        }
        self.delivery =
            Some(DeliveryRecord { lineages: conversation.lineages, prev, event: conversation.events[prev] });
        Some(())
    }

    fn accept_delivery(&mut self, model: &Resyncing) -> Option<()> {
        let (DeliveryRecord { lineages, prev, event }, mailbox) = (self.delivery.as_ref()?, &mut self.mailbox);
        let era = lineages.last()?.0;
        if mailbox.era < era {
            mailbox.events.truncate(model.shared_with(mailbox.era, lineages));
            mailbox.era = era;
        }
        if mailbox.events.len() == *prev && mailbox.era == era {
            mailbox.events.push(*event);
        }
        self.receipt = Some(mailbox.events.len());
        Some(())
    }

    fn restore(&mut self, conversation: bool, mailbox: bool, model: &Resyncing) {
        self.era += 1;
        if self.stage == Stage::Done || !model.has(Safeguard::SinceOldestOpenOrder) {
            self.since = self.era;
        }
        (self.stage, self.watermark) = (Stage::Resyncing, 0);
        if conversation {
            (self.conversation, self.conversation_era) = (self.backups.0.clone(), self.era);
            (self.delivery, self.receipt) = (None, None);
        }
        if mailbox {
            (self.mailbox, self.mailbox_era) = (self.backups.1.clone(), self.era);
            self.receipt.take_if(|_| model.has(Safeguard::Fence));
        }
    }

    fn walk(&mut self, model: &Resyncing) {
        self.conversation.fork(self.conversation_era);
        let is_affected = self.conversation_era.max(self.mailbox_era) >= self.since;
        if is_affected && model.has(Safeguard::Resync) && !self.conversation.events.is_empty() {
            self.watermark = self.conversation.events.len();
            self.conversation.outbox.get_or_insert(self.watermark - 1);
        }
        self.stage = Stage::Delivering;
    }

    fn sweep(&mut self, model: &Resyncing) {
        let is_known = self.conversation_era >= self.since || model.has(Safeguard::SweepKnowsAllEras);
        if self.mailbox.era < self.conversation_era && is_known && model.has(Safeguard::Sweep) {
            self.mailbox = Mailbox::default();
        }
        self.stage = Stage::Done;
    }

    fn is_prefix(&self) -> bool {
        self.conversation.events.starts_with(&self.mailbox.events)
    }
}

impl Model for Resyncing {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State::default()]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        actions.extend([Action::Pack, Action::AcceptDelivery, Action::SettleDelivery]);
        actions.extend((state.events < self.events_max).then_some(Action::Send));
        if state.era < self.restores_max {
            actions.extend([Action::StoreConversation, Action::StoreMailbox]);
            for conversation in [false, true] {
                actions.extend([false, true].map(|mailbox| Action::Restore { conversation, mailbox }));
            }
        }
        let is_delivered = state.conversation.outbox.is_none_or(|accepted| accepted >= state.watermark);
        actions.extend(match state.stage {
            Stage::Resyncing => Some(Action::Walk),
            Stage::Delivering => (is_delivered || !self.has(Safeguard::WaitForBacklog)).then_some(Action::EndResync),
            Stage::Sweeping => Some(Action::Sweep),
            Stage::Done => None,
        });
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        match action {
            Action::Send => state.send(self),
            Action::Pack => state.pack(self)?,
            Action::AcceptDelivery => state.accept_delivery(self)?,
            Action::SettleDelivery => {
                let (upto, conversation) = (state.receipt.take()?, &mut state.conversation);
                conversation.outbox = conversation.outbox.and((upto < conversation.events.len()).then_some(upto));
            }
            Action::StoreConversation => state.backups.0 = state.conversation.clone(),
            Action::StoreMailbox => state.backups.1 = state.mailbox.clone(),
            Action::Restore { conversation, mailbox } => state.restore(conversation, mailbox, self),
            Action::Walk => state.walk(self),
            Action::EndResync => state.stage = Stage::Sweeping,
            Action::Sweep => state.sweep(self),
        }
        if state.era == self.restores_max {
            // No restore reads them any more.
            state.backups = Default::default();
        }
        (state != *last).then_some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(NOTHING_IS_MIXED, |_, state: &State| {
                state.mailbox.era < state.conversation_era || state.is_prefix()
            }),
            Property::always(AGREES_AT_DONE, |_, state: &State| {
                let required =
                    if state.conversation.outbox.is_some() { state.watermark } else { state.conversation.events.len() };
                state.stage != Stage::Done || (state.is_prefix() && state.mailbox.events.len() >= required)
            }),
            Property::sometimes("a mailbox followed every fork", |model: &Self, state: &State| {
                state.conversation.lineages.len() > model.restores_max.into() && state.mailbox.era == state.era
            }),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Check;

    const TWO_RESTORES: Resyncing = Resyncing { events_max: 3, restores_max: 2, without: None };

    #[test]
    fn a_mailbox_agrees_with_its_conversation_after_two_restores() {
        TWO_RESTORES.assert_safe(70_000);
    }

    #[test]
    fn each_safeguard_is_needed() {
        for (safeguard, property) in Safeguard::ALL {
            println!("without {safeguard:?}");
            Resyncing { without: Some(safeguard), ..TWO_RESTORES }.assert_breaks(property);
        }
    }
}

//! A simulated user's basic actions: sending, reading and paging through history.

use cell_client::session::Input;
use cell_client::{SendTarget, to_body};
use cell_protocol::{Command, Page};
use cell_types::{ConversationId, ConversationKind, Cseq, MessageId};
use rand::RngExt;
use rand::seq::IndexedRandom;

use super::device::Device;

/// A patient user stops sending at this many unacknowledged messages.
const PATIENT_FROM: usize = 20;

/// A `cseq` that no conversation reaches.
const NO_SUCH_MESSAGE: Cseq = Cseq::new(1 << 40);

impl Device {
    /// Sends a message, or sometimes a burst of them, to a user or group.
    pub(super) fn write(&mut self) {
        if self.setup.profile.is_patient && self.saved.sends.len() >= PATIENT_FROM {
            return;
        }
        let burst =
            if self.random.random_bool(0.2) { self.random.random_range(2..=self.setup.profile.burst_max) } else { 1 };
        let Some(contact) = self.setup.contacts.choose(&mut self.random).cloned() else { return };
        let is_for_group = self.setup.profile.uses_groups && self.random.random_bool(0.4);
        let group = if is_for_group { self.random_group() } else { None };
        let to = group.map_or(SendTarget::User(contact), SendTarget::Conversation);
        let may_reply_to_missing = self.setup.profile.behaviors.replies_to_missing && burst > 1 && group.is_none();
        let mut re = (may_reply_to_missing && self.random.random_bool(0.3)).then_some(NO_SUCH_MESSAGE);
        for _ in 0..burst {
            let len = self.random.random_range(0..=self.setup.profile.body_len_max);
            let text = format!("{}{}", self.last_request, "x".repeat(len));
            let body = to_body(&text).expect("a text of this length is a body");
            let request = self.next_request();
            self.session.handle(self.now(), Input::Send { request, to: to.clone(), body, re: re.take() });
        }
    }

    /// Reads a conversation or the conversation list, or performs another action that is not a send.
    pub(super) fn browse(&mut self) {
        if self.maybe_change_setting() {
            return;
        }
        if self.setup.profile.uses_groups && self.random.random_bool(0.3) {
            return self.manage_group();
        }
        let known: Vec<(ConversationId, Cseq)> = self.heads.iter().map(|(id, head)| (*id, *head)).collect();
        let Some((id, head)) = known.choose(&mut self.random).copied() else { return };
        let some = Cseq::new(self.random.random_range(1..=head.get().max(1)));
        if self.setup.profile.behaviors.deletes_in_groups
            && id.kind() == ConversationKind::Group
            && self.random.random_bool(0.5)
        {
            return self.query(Command::Delete { conversation: Ok(id), cseq: some });
        }
        if self.setup.profile.pins && self.random.random_bool(0.3) {
            let on = self.random.random_bool(0.7);
            return self.query(Command::Pin { conversation: Ok(id), cseq: some, on, mid: None });
        }
        if self.random.random_bool(0.15) {
            return self.amend(id, some);
        }
        let limit = Some(self.random.random_range(1..=60));
        let history = |page| Command::History { conversation: Ok(id), page, limit };
        let command = match self.random.random_range(0..10) {
            0..3 => Command::Read { conversation: Ok(id), upto: head },
            3 => Command::Read { conversation: Ok(id), upto: some.min(head) },
            4..7 => history(Page::Newest),
            7 => history(Page::Before(some)),
            8 => history([Page::After(some), Page::Around(some)][self.random.random_range(0..2)]),
            _ => Command::Conversations { cursor: None, limit, filter: Default::default() },
        };
        self.query(command);
    }

    /// Edits, deletes or reacts to a message. The cell rejects changes to other users' messages.
    fn amend(&mut self, id: ConversationId, cseq: Cseq) {
        let conversation = Ok(id);
        let command = match self.random.random_range(0..10) {
            0..5 => {
                let body = to_body(&format!("edit {}", self.last_request)).expect("a text of this length is a body");
                Command::Edit { mid: MessageId::from_u128(self.random.random()), conversation, cseq, body }
            }
            5 => Command::Delete { conversation, cseq },
            _ => {
                let reaction = ["+1", "👍"][self.random.random_range(0..2)].parse().expect("these are reactions");
                Command::React { conversation, cseq, reaction, on: self.random.random_bool(0.7), mid: None }
            }
        };
        self.query(command);
    }

    pub(super) fn query(&mut self, command: Command) {
        let request = self.next_request();
        self.session.handle(self.now(), Input::Query { request, command });
    }

    pub(super) fn next_request(&mut self) -> u64 {
        self.last_request += 1;
        self.last_request
    }
}

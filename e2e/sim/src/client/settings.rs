//! A simulated user's settings, message timers, and presence and push subscriptions.

use std::time::Duration;

use cell_client::session::Input;
use cell_protocol::Command;
use cell_types::{Audience, ConversationId, Cseq, PushRegistration, Timestamp, Ttl};
use rand::RngExt;
use rand::seq::IndexedRandom;

use super::device::Device;
use crate::cluster::PUSH_PROVIDER;
use crate::plan::TTL_MS_MIN;

/// The longest mute. Some runs end before it expires, and others after.
const MUTED_MS_MAX: u64 = 60_000;

impl Device {
    /// Randomly changes a user setting or a message timer. Returns whether it did.
    pub(super) fn maybe_change_setting(&mut self) -> bool {
        let behaviors = self.setup.profile.behaviors;
        if behaviors.settings + behaviors.timers == 0 {
            return false;
        }
        let next = self.random.random_range(0..1_000);
        let known: Vec<(ConversationId, Cseq)> = self.heads.iter().map(|(id, head)| (*id, *head)).collect();
        let chosen = known.choose(&mut self.random).copied();
        let command = match chosen {
            _ if next >= behaviors.settings + behaviors.timers => return false,
            Some((id, _)) if next >= behaviors.settings => self.random_timer(id),
            Some((id, head)) => self.random_setting(id, head),
            None => return false,
        };
        self.submit(command);
        true
    }

    fn random_timer(&mut self, id: ConversationId) -> Command {
        let millis = self.random.random_range(TTL_MS_MIN..=self.setup.profile.behaviors.ttl_ms_max);
        let ttl = self.random.random_bool(0.6).then(|| Ttl::try_from(millis).expect("messages may stay so long"));
        Command::SetTimer { conversation: Ok(id), ttl, mid: None }
    }

    fn random_setting(&mut self, id: ConversationId, head: Cseq) -> Command {
        let conversation = Ok(id);
        match self.random.random_range(0..10) {
            // Most commands unblock, because a user whom everyone blocks could not send anything.
            0..3 => Command::Block { user: self.random_contact(), on: self.random.random_bool(0.3), mid: None },
            3..7 => {
                let cseq = Cseq::new(self.random.random_range(1..=head.get().max(1)));
                Command::Hide { conversation, cseq }
            }
            7 | 8 => {
                let later = Duration::from_millis(self.random.random_range(1..=MUTED_MS_MAX));
                let is_on = self.random.random_bool(0.7);
                let until = if is_on { self.now().unix.plus(later) } else { Timestamp::default() };
                Command::Arrange {
                    conversation,
                    mute_until: Some(until),
                    archived: None,
                    marked: None,
                    mid: None,
                    notify: None,
                }
            }
            _ => Command::Arrange {
                conversation,
                mute_until: None,
                archived: Some(self.random.random_bool(0.6)),
                marked: None,
                mid: None,
                notify: None,
            },
        }
    }

    /// Sends the presence and push commands for a new connection.
    pub(super) fn subscribe(&mut self) {
        let behaviors = self.setup.profile.behaviors;
        if behaviors.watches {
            self.submit(Command::Watch { users: self.setup.contacts.clone() });
            if self.random.random_bool(0.2) {
                let to = *[Audience::Everybody, Audience::Contacts, Audience::Nobody]
                    .choose(&mut self.random)
                    .expect("three");
                self.submit(Command::ShowPresence { to, mid: None });
            }
        }
        if behaviors.pushes {
            // Imitates a provider that occasionally issues a new token.
            let token = format!("{}-{}", self.setup.host, self.random.random_range(0..3));
            let shows_text = self.random.random_bool(0.5);
            let registration = PushRegistration {
                provider: PUSH_PROVIDER.into(),
                token: token.into(),
                shows_text,
                quiet: None,
                app: None,
                zone: None,
            };
            let registers = self.random.random_bool(0.8);
            self.submit(if registers { Command::RegisterPush(registration) } else { Command::UnregisterPush });
        }
    }

    fn submit(&mut self, command: Command) {
        let request = self.next_request();
        self.session.handle(self.now(), Input::Query { request, command });
    }
}

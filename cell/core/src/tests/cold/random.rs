//! Two cells get the same random commands over years. Only one seals.

use crate::tests::changes::*;
use cell_types::{Eseq, MemberChange, Ttl};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;
use crate::BatchLimits;
use crate::cell::stored::Setting;
use crate::mailboxes::stored::Message;
use crate::record::*;
use crate::tests::test_cell::members;

const USERS: [&str; 3] = ["alice", "u1", "u2"];

struct Twins {
    hot: Sealing,
    cold: Sealing,
    conversations: [ConversationId; 2],
    sends: Vec<(Sending, Timestamp)>,
    /// A segment's commands, which are applied some steps after it was built.
    unapplied: Vec<Command>,
}

impl Twins {
    fn new() -> Self {
        let [(hot, group), (cold, _)] = [(); 2].map(|()| {
            let mut sealing = Sealing::new();
            sealing.cell.set(Setting::GroupKeepMillis(200 * 86_400_000));
            let group = sealing.cell.group_of(3);
            sealing.cell.send("alice", "u1", "\"first\"");
            (sealing, group)
        });
        Self { hot, cold, conversations: [direct("alice", "u1"), group], sends: Vec::new(), unapplied: Vec::new() }
    }

    fn both(&mut self, command: impl Into<Command>) {
        let command = command.into();
        assert_eq!(self.hot.apply(command.clone()), self.cold.apply(command.clone()), "{command:?}");
    }

    fn step(&mut self, (kind, number): (u8, u64)) {
        let (conversation, by) = (self.conversations[(number % 2) as usize], user(USERS[(number / 2 % 3) as usize]));
        let head = self.hot.cell.state.tables.conversations.get(&conversation).unwrap().unwrap().head.get();
        let (cseq, mid) = (Cseq::new(1 + number / 8 % head.max(1)), MessageId::from_u128(u128::from(number) << 32));
        let amend = |change| client(by.clone(), Amend::new(conversation, cseq, change));
        match kind {
            0..6 => {
                for index in 0..number % 40 {
                    let (mid, re) =
                        (MessageId::from_u128(mid.as_u128() + u128::from(index)), (index % 7 == 1).then_some(cseq));
                    let (to, body) = (Recipient::Conversation(conversation), body(&format!("\"word{}\"", index % 5)));
                    let send = Sending { sender: by.clone(), to, mid, body, after: None, re, files: Vec::new() };
                    self.both(Command::from(send.clone()));
                    self.sends.push((send, self.hot.cell.state.log_time()));
                }
            }
            6 => self.both(amend(AmendKind::Edit { mid, body: body("\"edited word3\"") })),
            7 => self.both(amend(AmendKind::Delete)),
            8 => self.both(amend(AmendKind::React { reaction: "+1".parse().unwrap(), on: number % 5 > 0 })),
            9 => self.both(client(by, Pin::new(conversation, cseq, number % 5 > 1))),
            10 => self.both(client(
                by,
                SetTimer::new(conversation, (number % 5 == 0).then(|| Ttl::try_from(3 * 86_400_000).unwrap())),
            )),
            11 => {
                let now = self.hot.cell.state.log_time();
                self.sends.retain(|(_, at)| at.plus(30 * DAY) > now);
                if let Some((retry, _)) = self.sends.get(number as usize % self.sends.len().max(1)).cloned() {
                    self.both(Command::from(retry));
                }
            }
            12 if number % 4 < 2 => self.erase(by, conversation),
            12 => self.both(members("alice", self.conversations[1], MemberChange::Add, &USERS)),
            13 if number % 16 == 0 => self.both(backend(DeleteGroup::new(self.conversations[1], mid))),
            13..17 => {
                [&mut self.hot, &mut self.cold]
                    .into_iter()
                    .for_each(|twin| twin.cell.wait(DAY * (1 + number as u32 % 30)));
                self.both(Command::RemoveExpired);
                self.hot.cell.apply(Command::SweepDue(Vec::new()));
            }
            17 | 18 => {
                std::mem::take(&mut self.unapplied).into_iter().for_each(|command| drop(self.cold.cell.apply(command)));
                // A walk sweeps, and the time of a sweep decides which messages of an incomplete block lose their `mid`.
                [&mut self.hot, &mut self.cold].into_iter().for_each(|twin| twin.cell.sweep());
                self.unapplied = self.cold.build();
            }
            19 => self.cold.cell.crash_and_replay(),
            _ => self.compare(),
        }
    }

    fn erase(&mut self, user: cell_types::UserId, conversation: ConversationId) {
        for twin in [&mut self.hot, &mut self.cold] {
            let mut next = Some(Cseq::ZERO);
            while let Some(after) = next {
                let (after, is_skipping) = twin.query(|state| state.skip_sealed(&user, conversation, after));
                next = match (!is_skipping)
                    .then(|| twin.apply(EraseConversation::new(user.clone(), conversation, after)))
                {
                    None => Some(after),
                    Some(Reply::Erased(erased)) => erased.next,
                    other => panic!("{other:?}"),
                };
            }
        }
    }

    /// Both have swept all that is due, which a sealed block delays until the next walk.
    fn compare(&mut self) {
        self.unapplied.clear();
        self.cold.seal();
        [&mut self.hot, &mut self.cold].into_iter().for_each(|twin| twin.cell.sweep());
        for id in self.conversations {
            let [hot, cold] = [&mut self.hot, &mut self.cold].map(|twin| {
                let pages = [HistoryPage::After(Cseq::ZERO), HistoryPage::Since(Eseq::ZERO)]
                    .map(|page| twin.query(|state| state.history(&user("u1"), id, page, usize::MAX, usize::MAX)));
                let sent: Vec<Message> = twin
                    .query(|state| state.sent_messages(&user("alice"), id, Cseq::ZERO, usize::MAX))
                    .unwrap()
                    .messages;
                let events =
                    twin.query(|state| state.replay_events(id, Eseq::ZERO, &mut BatchLimits::new(9_999, usize::MAX)));
                (pages, sent, events, twin.search(id, "word3"), twin.cell.mailbox("u1"))
            });
            assert_eq!(hot, cold);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, max_shrink_iters: 200, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn no_reply_or_read_shows_what_is_sealed(steps in prop::collection::vec((0..21_u8, 0..1_000_000_u64), 60..120)) {
        let mut twins = Twins::new();
        steps.into_iter().for_each(|step| twins.step(step));
        twins.compare();

        prop_assert!(twins.cold.fetches > 0 && twins.hot.fetches == 0);
    }
}

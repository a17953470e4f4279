//! Properties that hold for any sequence of commands: dense numbers, order, deduplication, monotonic watermarks, and
//! that the log determines a replica's state.

use std::collections::{BTreeMap, BTreeSet};

use cell_types::{Cseq, KeepDays, Ttl, Useq};
use proptest::prelude::*;

use crate::cell::stored::Setting;
use crate::mailboxes::stored::MailboxKind;
use crate::record::*;
use crate::tests::test_cell::*;
use crate::{Batch, Command, LogPosition, Reply, State};

const USERS: [&str; 4] = ["alice", "bob", "carol", "dave"];

/// An action of a user, a device or background maintenance.
#[derive(Debug, Clone)]
enum Step {
    Send { from: usize, to: usize, mid: u128, after: Option<u128>, text: u8 },
    Read { reader: usize, with: usize, upto: u64 },
    Ack { user: usize, device: u8, upto: u64 },
    Sweep { entities: u32 },
    Days(u64),
    Timer { by: usize, with: usize, days: u64 },
    RemoveExpired,
}

fn step() -> impl Strategy<Value = Step> {
    let user_index = || 0..USERS.len();
    prop_oneof![
        10 => (user_index(), user_index(), 0..60_u128, prop::option::weighted(0.3, 0..60_u128), 0..2_u8)
            .prop_map(|(from, to, mid, after, text)| Step::Send { from, to, mid, after, text }),
        3 => (user_index(), user_index(), 0..12_u64).prop_map(|(reader, with, upto)| Step::Read { reader, with, upto }),
        4 => (user_index(), 0..3_u8, 0..60_u64).prop_map(|(user, device, upto)| Step::Ack { user, device, upto }),
        2 => (1..9_u32).prop_map(|entities| Step::Sweep { entities }),
        1 => (0..20_u64).prop_map(Step::Days),
        1 => (user_index(), user_index(), 0..9_u64).prop_map(|(by, with, days)| Step::Timer { by, with, days }),
        1 => Just(Step::RemoveExpired),
    ]
}

/// Settings so small that everything that expires does.
fn small_windows() -> Vec<Command> {
    [
        Setting::MailboxKeepEntries(16),
        Setting::MailboxEntriesMax(40),
        Setting::DedupeKeepEntries(64),
        Setting::MailboxKeepMillis(0),
        Setting::DirectKeepMillis(KeepDays::try_from(40).unwrap().as_millis()),
    ]
    .map(Command::ChangeSetting)
    .to_vec()
}

/// The log that these steps produce, with several steps per entry.
fn log(steps: &[Step]) -> Vec<(LogPosition, Batch)> {
    let mut stamp = START;
    let first_commands =
        [vec![bootstrap_command(vec![(cell_types::KeyRange::ALL, cell_types::Epoch::new(1))])], small_windows()]
            .concat();
    let mut log = vec![(position(1), Batch { stamp, commands: first_commands })];
    let mut from = Vec::new();
    for steps in steps.chunks(3) {
        let mut commands = Vec::new();
        for step in steps {
            commands.push(match step {
                Step::Send { from, to, mid, after, text } => Command::from(Sending {
                    sender: user(USERS[*from]),
                    to: Recipient::User(user(USERS[*to])),
                    mid: cell_types::MessageId::from_u128(*mid),
                    body: body(&format!("body {text}")),
                    after: after.map(cell_types::MessageId::from_u128),
                    re: None,
                    files: Vec::new(),
                }),
                Step::Read { reader, with, upto } => {
                    let conversation = direct(USERS[*reader], USERS[*with]);
                    client(user(USERS[*reader]), MarkRead::new(conversation, Cseq::new(*upto))).into()
                }
                Step::Ack { user: id, device, upto } => {
                    let device = format!("d{device}").parse().unwrap();
                    Acknowledge { devices: vec![DeviceAck { user: user(USERS[*id]), device, acked: Useq::new(*upto) }] }
                        .into()
                }
                Step::Sweep { entities } => Sweep { from: std::mem::take(&mut from), entities_max: *entities }.into(),
                Step::Days(days) => {
                    stamp = stamp.plus(DAY * u32::try_from(*days).unwrap());
                    Sweep { from: std::mem::take(&mut from), entities_max: 3 }.into()
                }
                Step::Timer { by, with, days } => {
                    let ttl = Ttl::try_from(days * u64::try_from(DAY.as_millis()).unwrap()).ok();
                    client(user(USERS[*by]), SetTimer::new(direct(USERS[*by], USERS[*with]), ttl)).into()
                }
                Step::RemoveExpired => Command::RemoveExpired,
            });
        }
        log.push((position(log.len() as u64 + 1), Batch { stamp, commands }));
    }
    log
}

fn apply(state: &mut State, log: &[(LogPosition, Batch)]) -> (Vec<Reply>, Vec<crate::Effect>) {
    let (mut replies, mut effects) = (Vec::new(), Vec::new());
    for (at, batch) in log {
        let batch = Batch::decode(&batch.encode(cell_types::Level::OLDEST)).unwrap();
        replies.extend(state.apply(*at, &batch, &mut effects).unwrap());
    }
    (replies, effects)
}

fn checkpoint(state: &mut State) {
    let checkpoint = state.begin_checkpoint().unwrap();
    state.end_checkpoint(checkpoint.write().unwrap());
}

/// Every row, including the applied position.
fn dump(state: &mut State) -> Vec<(Vec<u8>, Vec<u8>)> {
    checkpoint(state);
    durable_rows(state)
}

fn fresh() -> State {
    State::open(Memory::default().database()).unwrap()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(40))]

    #[test]
    fn numbers_are_dense_retries_change_nothing_and_every_mailbox_has_everything_in_order(
        steps in prop::collection::vec(step(), 1..150),
    ) {
        let log = log(&steps);
        let mut state = fresh();
        let (replies, effects) = apply(&mut state, &log);
        let commands: Vec<_> = log.iter().flat_map(|(_, batch)| &batch.commands).collect();
        let mut stored: BTreeMap<_, Vec<(u128, u64)>> = BTreeMap::new();
        for (command, reply) in commands.iter().zip(&replies) {
            if let (Command::Change(change), Reply::Sent { conversation, cseq, again: false, .. }) = (command, reply)
                && let Action::Send(send) = &change.action
            {
                stored.entry(*conversation).or_default().push((send.mid.as_u128(), cseq.get()));
            }
        }
        for (conversation, messages) in &stored {
            let numbers: Vec<u64> = messages.iter().map(|(_, cseq)| *cseq).collect();
            prop_assert_eq!(&numbers, &(1..=messages.len() as u64).collect::<Vec<_>>(), "{} is dense", conversation);
        }
        // Every mailbox is numbered densely from 1, and has each conversation's messages once and in order.
        let mut next: BTreeMap<_, u64> = BTreeMap::new();
        let mut seen: BTreeMap<_, Vec<u64>> = BTreeMap::new();
        let mut known = BTreeSet::new();
        let mut watermarks: BTreeMap<_, u64> = BTreeMap::new();
        for effect in &effects {
            let crate::Effect::Appended { user, useq, entry } = effect else { continue };
            let expected = next.entry(*user).or_default();
            *expected += 1;
            prop_assert_eq!(useq.get(), *expected);
            match &entry.kind {
                MailboxKind::Conversation { conversation, .. } => prop_assert!(known.insert((*user, *conversation))),
                MailboxKind::Message { conversation, message } => {
                    prop_assert!(known.contains(&(*user, *conversation)));
                    seen.entry((*user, *conversation)).or_default().push(message.cseq.get());
                }
                MailboxKind::Read { conversation, user: of, upto } => {
                    let watermark = watermarks.entry((*user, *conversation, of.clone(), "read")).or_default();
                    prop_assert!(upto.get() > *watermark);
                    *watermark = upto.get();
                }
                MailboxKind::Delivered { conversation, user: of, upto } => {
                    let watermark = watermarks.entry((*user, *conversation, of.clone(), "delivered")).or_default();
                    prop_assert!(upto.get() > *watermark);
                    *watermark = upto.get();
                }
                MailboxKind::Timer { .. } => {}
                other => prop_assert!(false, "nobody made a group: {:?}", other),
            }
        }
        for ((_, conversation), numbers) in &seen {
            prop_assert_eq!(numbers, &(1..=stored[conversation].len() as u64).collect::<Vec<_>>());
        }
    }

    #[test]
    fn replay_equals_live_and_two_replicas_are_equal_wherever_they_checkpoint(
        steps in prop::collection::vec(step(), 1..120),
        cuts in prop::collection::vec(0..40_usize, 0..4),
    ) {
        let log = log(&steps);
        let (mut straight, mut other) = (fresh(), fresh());
        let expected = apply(&mut straight, &log);
        let mut got = (Vec::new(), Vec::new());
        let mut in_progress = None;
        for (n, entry) in log.iter().enumerate() {
            let (replies, effects) = apply(&mut other, std::slice::from_ref(entry));
            got.0.extend(replies);
            got.1.extend(effects);
            // A checkpoint begins at one cut and ends at the next, so that entries fall in between.
            for _ in cuts.iter().filter(|cut| **cut == n) {
                match in_progress.take() {
                    None => in_progress = other.begin_checkpoint(),
                    Some(begun) => {
                        other.end_checkpoint(begun.write().unwrap());
                    }
                }
            }
        }
        if let Some(begun) = in_progress {
            other.end_checkpoint(begun.write().unwrap());
        }
        prop_assert_eq!(got, expected);
        prop_assert_eq!(other.digest(), straight.digest());
        prop_assert_eq!(dump(&mut other), dump(&mut straight));
    }

    #[test]
    fn a_crash_and_a_replay_after_any_checkpoint_equal_an_uninterrupted_run(
        steps in prop::collection::vec(step(), 1..120),
        cut in 0..40_usize,
    ) {
        let log = log(&steps);
        let cut = cut.min(log.len());
        let mut straight = fresh();
        apply(&mut straight, &log);
        let memory = Memory::default();
        let mut state = State::open(memory.database()).unwrap();
        apply(&mut state, &log[..cut]);
        checkpoint(&mut state);
        apply(&mut state, &log[cut..]);
        drop(state);
        let mut state = State::open(memory.database()).unwrap();
        prop_assert_eq!(state.applied_index(), cut as u64);
        apply(&mut state, &log[cut..]);
        prop_assert_eq!(state.digest(), straight.digest());
        prop_assert_eq!(dump(&mut state), dump(&mut straight));
    }

    #[test]
    fn a_snapshot_and_the_tail_equal_the_whole_log(
        steps in prop::collection::vec(step(), 1..120),
        cut in 0..40_usize,
        chunk_bytes in 1..5_000_usize,
    ) {
        let log = log(&steps);
        let cut = cut.min(log.len());
        let mut whole = fresh();
        apply(&mut whole, &log[..cut]);
        checkpoint(&mut whole);
        let reader = whole.snapshot().unwrap();
        apply(&mut whole, &log[cut..]);
        let mut state = installed(&reader, &Memory::default(), chunk_bytes);
        apply(&mut state, &log[cut..]);
        prop_assert_eq!(state.digest(), whole.digest());
        prop_assert_eq!(dump(&mut state), dump(&mut whole));
    }
}

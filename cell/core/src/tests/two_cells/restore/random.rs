//! Random histories in which cells are restored to random points in time, including during another restore.

use crate::record::*;
use std::time::Duration;

use proptest::prelude::*;

use super::*;
use crate::mailboxes::stored::MailboxKind;
use crate::mailboxes::view::MailboxPage;

const USERS: [&str; 4] = ["alice", "bob", "carol", "dave"];

/// Six direct conversations come first.
const CONVERSATIONS: usize = 9;

#[derive(Debug, Clone, Copy)]
enum Action {
    Send,
    Edit(u64),
    Delete(u64),
    Read(u64),
    Hide(u64),
    Block(bool),
    Change(MemberChange),
    /// Makes a group a large one.
    Grow,
    Rename,
    Timer(bool),
    Ack,
    Erase,
    /// Delivers from the cell with the user's number. The acknowledgements arrive with that cell's next
    /// `AckDeliveries`.
    DeliverOnce,
    AckDeliveries,
    DeliverAll,
}

/// With a conversation and a user.
type Op = (Action, usize, usize);

#[derive(Debug, Clone)]
struct Round {
    before: Vec<Op>,
    /// The number of points by which each cell is rolled back. Beyond the first point, its state is empty.
    back: [Option<usize>; 2],
    /// Between `Enter` and the resync.
    during: Vec<Op>,
    /// The number of resync deliveries after which the next round's loss happens.
    interrupted_after: Option<usize>,
}

fn ops(count_max: usize) -> impl Strategy<Value = Vec<Op>> {
    let changes = vec![MemberChange::Add, MemberChange::Add, MemberChange::Remove, MemberChange::Leave];
    let action = prop_oneof![
        60 => Just(Action::Send),
        8 => (0..3_u64).prop_map(Action::Edit),
        8 => (0..3_u64).prop_map(Action::Delete),
        12 => (0..2_u64).prop_map(Action::Read),
        5 => (0..3_u64).prop_map(Action::Hide),
        6 => any::<bool>().prop_map(Action::Block),
        40 => prop::sample::select(changes).prop_map(Action::Change),
        2 => Just(Action::Grow),
        10 => Just(Action::Rename),
        4 => any::<bool>().prop_map(Action::Timer),
        5 => Just(Action::Ack),
        2 => Just(Action::Erase),
        20 => Just(Action::DeliverOnce),
        12 => Just(Action::AckDeliveries),
        10 => Just(Action::DeliverAll),
    ];
    prop::collection::vec((action, 0..CONVERSATIONS, 0..USERS.len()), 0..count_max)
}

fn round() -> impl Strategy<Value = Round> {
    let back = || prop_oneof![2 => 0..10_usize, 3 => 0..80_usize];
    let back = (back(), back(), 0..3)
        .prop_map(|(one, other, spared)| [(spared != 0).then_some(one), (spared != 1).then_some(other)]);
    (ops(70), back, prop_oneof![Just(Vec::new()), ops(12)], prop::option::weighted(0.3, 0..4_usize))
        .prop_map(|(before, back, during, interrupted_after)| Round { before, back, during, interrupted_after })
}

/// A point in time to which a cell can be restored.
#[derive(Clone, Copy, Default)]
struct RestorePoint {
    number: u64,
    entries: usize,
    mailbox_heads: [Useq; 4],
}

struct Fixture {
    two: TwoCells,
    now: u64,
    moments: [Vec<RestorePoint>; 2],
    acks: [Vec<AckDeliveries>; 2],
    /// The time and the user of each erasure.
    erasures: Vec<(u64, usize)>,
}

fn pairs() -> impl Iterator<Item = [&'static str; 2]> {
    USERS.into_iter().flat_map(|one| USERS.map(|other| [one, other])).filter(|[one, other]| one < other)
}

/// The groups' homes alternate between the halves.
fn group_mid(number: usize) -> MessageId {
    let half: KeyRange = halves()[number % 2].parse().unwrap();
    let is_in_half = |mid: &MessageId| half.contains(ConversationId::group(&user("alice"), *mid).home());
    (1..).map(MessageId::from_u128).filter(is_in_half).nth(number).unwrap()
}

fn conversations() -> Vec<ConversationId> {
    let groups = (6..CONVERSATIONS).map(|number| ConversationId::group(&user("alice"), group_mid(number)));
    pairs().map(|[one, other]| direct(one, other)).chain(groups).collect()
}

impl Fixture {
    fn new() -> Self {
        let mut two = TwoCells::new();
        two.activate();
        Self { two, now: 0, moments: Default::default(), acks: Default::default(), erasures: Vec::new() }
    }

    fn mailbox_heads(&mut self) -> [Useq; 4] {
        USERS.map(user).map(|who| {
            let row = self.two.home(who.placement()).state.tables.users.get(&who.key()).unwrap();
            row.map_or(Useq::ZERO, |row| row.head)
        })
    }

    /// Records the current point, and advances to the next.
    fn tick(&mut self) {
        let mailbox_heads = self.mailbox_heads();
        self.now += 1;
        for (cell, moments) in self.two.cells.iter_mut().zip(&mut self.moments) {
            moments.push(RestorePoint { number: self.now, entries: cell.log.len(), mailbox_heads });
            cell.wait(Duration::from_secs(1));
        }
    }

    /// A command that is not allowed at that moment is rejected, like a client's.
    fn run(&mut self, (action, number, who): Op) {
        self.tick();
        // Membership changes and renames always go to a group.
        let number =
            if matches!(action, Action::Change(_) | Action::Grow | Action::Rename) { 6 + number % 3 } else { number };
        let (conversation, mid) = (conversations()[number], MessageId::from_u128(self.now.into()));
        let pair = pairs().nth(number);
        let (by, other) = pair.map_or((USERS[who], USERS[who]), |pair| (pair[who % 2], pair[1 - who % 2]));
        let home = self.two.home(conversation.home());
        if pair.is_none() {
            let (maker, mid, name, users) =
                (user("alice"), group_mid(number), "trip".to_owned(), vec![user(USERS[number - 5])]);
            let history = if number == 6 { GroupHistory::Join } else { GroupHistory::All };
            home.apply(client(maker, MakeGroup::new(mid, name, history, users)));
        }
        let group = home.state.tables.group(conversation).unwrap();
        let admin = group.and_then(|group| Some(group.present().max_by_key(|member| member.role)?.user.to_string()));
        let admin = admin.as_deref().unwrap_or(by);
        let head = home.state.tables.conversations.get(&conversation).unwrap().map_or(0, |row| row.head.get());
        let recent = |back| Cseq::new(head.saturating_sub(back).max(1));
        let amend = |back, change| client(user(by), Amend::new(conversation, recent(back), change));
        let command: Command = match action {
            Action::Send => return drop(self.send(number, by, other)),
            Action::Edit(back) => amend(back, AmendKind::Edit { mid, body: body(&format!("edit{}", self.now)) }).into(),
            Action::Delete(back) => amend(back, AmendKind::Delete).into(),
            Action::Read(back) => client(user(by), MarkRead::new(conversation, recent(back))).into(),
            Action::Hide(back) => client(user(by), Hide::new(conversation, recent(back))).into(),
            Action::Block(on) => client(user(by), Block::new(user(other), on)).into(),
            Action::Change(MemberChange::Leave) => members(by, conversation, MemberChange::Leave, &[by]).into(),
            Action::Change(change) => members(admin, conversation, change, &[by]).into(),
            Action::Grow => {
                for part in 0..6 {
                    let users = (0..43).map(|number| user(&format!("m{part}x{number}"))).collect();
                    home.apply(Membership { users, ..members(admin, conversation, MemberChange::Add, &[]) });
                }
                return;
            }
            Action::Rename => client(
                user(admin),
                Update { name: Some(format!("name{}", self.now)), ..Update::new(conversation, mid) },
            )
            .into(),
            Action::Timer(on) => {
                client(user(admin), SetTimer::new(conversation, Ttl::try_from(u64::from(on) * 86_400_000).ok())).into()
            }
            Action::Ack => {
                let head = self.mailbox_heads()[who].get();
                return drop(self.two.home(user(USERS[who]).placement()).ack(USERS[who], "phone", head));
            }
            Action::Erase => return self.erase(who),
            Action::DeliverOnce => return self.acks[who % 2].push(self.two.deliver_once(who % 2)),
            Action::AckDeliveries => return self.apply_acks(who % 2),
            Action::DeliverAll => return self.deliver(),
        };
        home.apply(command);
    }

    fn send(&mut self, number: usize, from: &str, other: &str) -> Reply {
        let id = conversations()[number];
        let to = if number < 6 { Recipient::User(user(other)) } else { Recipient::Conversation(id) };
        let (home, mid) = (self.two.home(id.home()), MessageId::from_u128(self.now.into()));
        let send = Sending { to, mid, ..home.message(from, other, &format!("text{}", self.now)) };
        home.apply(Command::from(send))
    }

    fn apply_acks(&mut self, cell: usize) {
        self.acks[cell].drain(..).for_each(|acks| drop(self.two.cells[cell].apply(acks)));
    }

    fn deliver(&mut self) {
        for cell in (0..2).cycle().take(200) {
            self.apply_acks(cell);
            if self.two.cells[cell].state.backlog_len() > 0 {
                self.acks[cell].push(self.two.deliver_once(cell));
            }
        }
    }

    fn erase(&mut self, who: usize) {
        self.erasures.push((self.now, who));
        let (known, found) =
            (erasing::overview(&mut self.two, USERS[who]), searching::search(&mut self.two, USERS[who]));
        let ids = known.conversations.iter().chain(&found).map(|known| known.id).collect();
        erasing::erase_from(&mut self.two, USERS[who], ids);
    }

    /// The messages that a user received after a position in the mailbox.
    fn received(&mut self, who: usize, after: Useq) -> Vec<(ConversationId, Cseq, Timestamp)> {
        let who = user(USERS[who]);
        let page = self.two.home(who.placement()).state.mailbox(&who, after, usize::MAX, usize::MAX).unwrap();
        let MailboxPage::Entries(entries) = page else { return Vec::new() };
        let message = |kind: &MailboxKind| match kind {
            MailboxKind::Message { conversation, message } => Some((*conversation, message.cseq, message.ts)),
            _ => None,
        };
        entries.iter().filter_map(|(_, entry)| message(&entry.kind)).collect()
    }

    fn is_lost(&mut self, (id, cseq, ts): (ConversationId, Cseq, Timestamp)) -> bool {
        let block = self
            .two
            .home(id.home())
            .state
            .tables
            .messages
            .get(&crate::messages::row::message::MessageBlockKey::of(id, cseq))
            .unwrap();
        block.is_none_or(|block| block.get(cseq).is_none_or(|message| message.ts != ts))
    }

    /// Returns the earliest point to which a cell was restored.
    fn lose(&mut self, back: [Option<usize>; 2]) -> RestorePoint {
        let mut points = [None; 2];
        for cell in 0..2 {
            let Some(back) = back[cell] else { continue };
            let moments = &mut self.moments[cell];
            moments.truncate(moments.len().saturating_sub(back));
            points[cell] = Some(moments.last().copied().unwrap_or_default());
            self.acks[cell].clear();
        }
        self.two.start_restores(points.map(|point| Some(point?.entries)));
        // Acknowledgements from a lost cell arrive late, but the fence rejects any after this.
        (0..2).for_each(|cell| self.apply_acks(cell));
        points.into_iter().flatten().min_by_key(|point| point.number).unwrap()
    }

    fn assert_lists_agree(&mut self) {
        USERS.into_iter().for_each(|who| self.two.assert_list_agrees(who, &conversations()));
    }

    fn assert_new_messages_arrive(&mut self) {
        let (heads, mut expected) = (self.mailbox_heads(), <[Vec<_>; 4]>::default());
        for (number, id) in conversations().into_iter().enumerate().cycle().take(2 * CONVERSATIONS) {
            self.tick();
            let home = &self.two.home(id.home()).state;
            let group = home.tables.groups.get(&crate::groups::row::group::GroupKey(id)).unwrap();
            let in_group = |who: &&str| group.as_ref().is_some_and(|group| group.member(user(who).key()).is_some());
            let members = pairs().nth(number).map_or_else(|| USERS.into_iter().filter(in_group).collect(), Vec::from);
            let (Some(first), Some(last)) = (members.first(), members.last()) else { continue };
            match self.send(number, first, last) {
                Reply::Sent { cseq, ts, .. } if !group.is_some_and(|group| group.is_large) => {
                    (0..4)
                        .filter(|who| members.contains(&USERS[*who]))
                        .for_each(|who| expected[who].push((id, cseq, ts)));
                }
                reply => {
                    assert!(matches!(reply, Reply::Sent { .. } | Reply::Rejected(Rejection::Blocked)), "{reply:?}")
                }
            }
        }
        self.two.deliver(1);
        for (who, mut expected) in expected.into_iter().enumerate() {
            let mut received = self.received(who, heads[who]);
            [&mut received, &mut expected].into_iter().for_each(|list| list.sort_by_key(|(id, ..)| *id));
            assert_eq!(received, expected, "{}", USERS[who]);
        }
        self.assert_lists_agree();
    }
}

fn play(rounds: &[Round]) {
    let mut fixture = Fixture::new();
    // The end of the last restore, and the earliest point to which an unfinished restore went back.
    let (mut stable, mut earliest) = (RestorePoint::default(), u64::MAX);
    for (number, round) in rounds.iter().enumerate() {
        round.before.iter().for_each(|op| fixture.run(*op));
        fixture.tick();
        let was_stable = fixture.two.restores.since.is_none();
        let (eps, heads) = (USERS.map(|who| fixture.two.ep(who)), fixture.mailbox_heads());
        let received = [0, 1, 2, 3].map(|who| fixture.received(who, stable.mailbox_heads[who]));
        let is_restored =
            USERS.map(|who| round.back[usize::from(fixture.two.cells[1].state.owns(user(who).placement()))].is_some());
        let point = fixture.lose(round.back);
        earliest = earliest.min(point.number);
        round.during.iter().filter(|(action, ..)| !matches!(action, Action::Erase)).for_each(|op| fixture.run(*op));
        (0..2).for_each(|cell| fixture.apply_acks(cell));
        fixture.tick();
        if let Some(deliveries) = round.interrupted_after.filter(|_| number + 1 < rounds.len()) {
            fixture.two.begin_resync();
            (0..deliveries).for_each(|cell| fixture.run((Action::DeliverOnce, 0, cell)));
            continue;
        }
        fixture.two.finish_restore();
        for (who, name) in USERS.into_iter().enumerate() {
            let has_new_ep = fixture.two.ep(name) != eps[who];
            if is_restored[who] || (was_stable && received[who].iter().any(|message| fixture.is_lost(*message))) {
                assert!(has_new_ep, "{name} resumes");
            } else if was_stable && point.number >= stable.number && point.mailbox_heads[who] == heads[who] {
                assert!(!has_new_ep, "{name} was told of nothing lost");
            }
        }
        let repeated: Vec<_> = fixture.erasures.iter().filter(|(at, _)| *at >= earliest).map(|(_, who)| *who).collect();
        // Heads of large groups and new messages from clients may still be in flight.
        let is_quiet = repeated.is_empty() && round.during.is_empty();
        let has_heads = fixture
            .two
            .cells
            .iter()
            .any(|cell| cell.state.backlog_keys(None, usize::MAX).iter().any(|key| key.group().is_some()));
        if is_quiet && !has_heads {
            fixture.assert_lists_agree();
        }
        repeated.into_iter().for_each(|who| fixture.erase(who));
        fixture.two.deliver(0);
        fixture.assert_lists_agree();
        fixture.tick();
        (stable, earliest) = (*fixture.moments[0].last().unwrap(), u64::MAX);
    }
    fixture.assert_new_messages_arrive();
}

#[test]
fn a_resync_ends_although_a_mailbox_is_from_between_two_erasures() {
    let (send, erase, other) = ((Action::Send, 5, 0), (Action::Erase, 0, 3), (Action::Send, 0, 0));
    let before = vec![send, erase, send, other, erase, other];
    for back in 0..before.len() {
        let round =
            Round { before: before.clone(), back: [Some(back), None], during: Vec::new(), interrupted_after: None };
        play(&[round]);
    }
}

#[test]
fn a_mailbox_that_misses_its_second_erasure_counts_only_later_messages_as_unread() {
    let mut fixture = Fixture::new();
    let (erase, from_alice, from_dave) = ((Action::Erase, 0, 3), (Action::Send, 2, 0), (Action::Send, 2, 1));
    [from_alice, erase, from_dave, erase].into_iter().for_each(|op| fixture.run(op));
    fixture.lose([Some(0), None]);
    fixture.two.finish_restore();
    fixture.erase(3);
    fixture.run(from_alice);
    fixture.deliver();

    fixture.assert_lists_agree();
    let dave = user("dave");
    let list = fixture.two.home(dave.placement()).state.conversations(&dave, None, 100, usize::MAX).unwrap().unwrap();
    let shown: Vec<_> = list.conversations.iter().map(|shown| (shown.head.get(), shown.unread)).collect();
    assert_eq!(shown, [(3, 1)]);
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: if std::env::var_os("LONG").is_some() { 2_000 } else { 40 },
        rng_seed: proptest::test_runner::RngSeed::Fixed(59),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn after_any_restores_lists_agree_with_histories_and_new_messages_arrive_once(rounds in prop::collection::vec(round(), 1..4)) {
        play(&rounds);
    }
}

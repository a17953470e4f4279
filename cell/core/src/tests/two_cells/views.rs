//! Each member's view of a conversation, across cells.

mod random;

use std::time::Duration;

use cell_types::*;

use super::TwoCells;
use crate::mailboxes::stored::MailboxKind;
use crate::mailboxes::summary::ConversationSummary;
use crate::mailboxes::view::MailboxPage;
use crate::messages::view::{History, HistoryPage};
use crate::record::*;
use crate::tests::test_cell::*;
use crate::{Command, Rejection, Reply};

const FOUR: [&str; 4] = ["alice", "bob", "carol", "dave"];

fn tag(text: &str) -> Tag {
    text.parse().unwrap()
}

fn mentioning(name: &str) -> String {
    format!(r#"{{"text":"hi","mentions":["{name}"]}}"#)
}

impl TwoCells {
    fn at_level(level: Level) -> Self {
        let mut two = Self::new();
        two.raise_to(level);
        two
    }

    fn raise_to(&mut self, level: Level) {
        self.cells.iter_mut().for_each(|cell| assert_eq!(cell.apply(Activate { level }), Reply::Done));
    }

    fn pass(&mut self, millis: u64) {
        for cell in &mut self.cells {
            cell.wait(Duration::from_millis(millis));
            cell.apply(Command::RemoveExpired);
        }
    }

    /// A group of the four users and this many others, which Alice owns.
    fn team(&mut self, key: &str, others: usize) -> ConversationId {
        let users =
            FOUR[1..].iter().map(|name| user(name)).chain((0..others).map(|n| user(&format!("u{n}")))).collect();
        let create = Change::new(
            Actor::Backend(Some(user("alice"))),
            MakeGroup {
                key: Some(key.to_owned()),
                ..MakeGroup::new(MessageId::from_u128(1), key.to_owned(), GroupHistory::Join, users)
            },
        );
        let id = create.conversation().unwrap();
        assert_eq!(self.home(id.home()).apply(Command::from(create)), Reply::Created { conversation: id });
        id
    }

    fn reply_in(&mut self, id: ConversationId, from: &str, text: &str, re: Option<Cseq>) -> Reply {
        let home = self.home(id.home());
        let send = Sending { to: Recipient::Conversation(id), re, ..home.message(from, from, text) };
        home.apply(Command::from(send))
    }

    fn write(&mut self, mid: Option<u128>, write: Change) -> Reply {
        let key = write.home().unwrap();
        let command = Command::from(Change { mid: mid.map(MessageId::from_u128), ..write });
        std::iter::repeat_with(|| self.home(key).apply(command.clone()))
            .find(|reply| *reply != Reply::InProgress)
            .unwrap()
    }

    fn mark(&mut self, name: &str, conversation: ConversationId) -> Reply {
        self.write(None, client(user(name), Arrange { marked: Some(true), ..Arrange::new(conversation) }))
    }

    /// The user's list, read in pages of two.
    fn matching(&mut self, name: &str, filter: &ListFilter) -> (Vec<ConversationSummary>, u64) {
        let (state, mut all, mut after) = (&self.home(user(name).placement()).state, Vec::new(), None);
        loop {
            let page = state.matching_conversations(&user(name), filter, after, 2, usize::MAX).unwrap().unwrap();
            all.extend(page.conversations);
            after = page.next;
            if after.is_none() {
                return (all, page.unread);
            }
        }
    }

    fn view(&mut self, name: &str, id: ConversationId) -> Option<ConversationSummary> {
        self.matching(name, &ListFilter { conversation: Some(id), ..ListFilter::default() }).0.pop()
    }

    fn history_of(
        &mut self,
        name: &str,
        id: ConversationId,
        page: HistoryPage,
        limit: usize,
    ) -> Result<History, Rejection> {
        self.home(id.home()).state.history(&user(name), id, page, limit, usize::MAX).unwrap()
    }

    fn entries_of(&mut self, name: &str) -> Vec<crate::mailboxes::stored::MailboxEntry> {
        let state = &self.home(user(name).placement()).state;
        let MailboxPage::Entries(entries) = state.mailbox(&user(name), Useq::ZERO, usize::MAX, usize::MAX).unwrap()
        else {
            panic!("trimmed")
        };
        entries.into_iter().map(|(_, entry)| (*entry).clone()).collect()
    }
}

#[test]
fn a_late_retry_gets_its_first_answer_and_undoes_nothing() {
    let mut two = TwoCells::at_level(Level::NEWEST);
    two.send("alice", "bob", "1");
    two.deliver(0);
    let (by, conversation, cseq) = (user("alice"), direct("alice", "bob"), Cseq::new(1));
    let writes = |on: bool| {
        let change = AmendKind::React { reaction: "+1".parse().unwrap(), on };
        [
            client(by.clone(), Amend::new(conversation, cseq, change)),
            client(by.clone(), Pin::new(conversation, cseq, on)),
            client(by.clone(), SetTimer::new(conversation, Ttl::try_from(u64::from(on) * 60_000).ok())),
            client(by.clone(), Block::new(user("bob"), on)),
            client(by.clone(), Arrange { archived: Some(on), ..Arrange::new(conversation) }),
            client(by.clone(), ShowPresence::new(if on { Audience::Nobody } else { Audience::Everybody })),
        ]
    };
    for (mid, (off, on)) in (1..).zip(writes(false).into_iter().zip(writes(true))) {
        // The first one changes nothing, and is remembered all the same.
        let first = two.write(Some(mid), off.clone());
        two.write(Some(100 + mid), on.clone());
        two.deliver(0);
        let before = two.entries_of("alice");

        assert_eq!(two.write(Some(mid), off), first);
        assert_eq!(two.write(Some(mid), on), rejected(Rejection::MidReuse));
        two.deliver(0);
        assert_eq!(two.entries_of("alice"), before);
    }
}

#[test]
fn a_read_clears_an_earlier_mark_but_not_a_later_one() {
    let mut two = TwoCells::at_level(Level::NEWEST);
    let conversation = two.team("team", 0);
    two.reply_in(conversation, "alice", "1", None);
    two.deliver(0);
    for name in FOUR {
        let read = client(user(name), MarkRead::new(conversation, Cseq::new(1)));
        two.home(conversation.home()).apply(read.clone());
        two.pass(1);
        two.mark(name, conversation);
        two.deliver(1);
        assert!(two.view(name, conversation).unwrap().own.marked, "{name}");

        two.pass(1);
        two.home(conversation.home()).apply(read);
        two.deliver(1);
        assert!(!two.view(name, conversation).unwrap().own.marked, "{name}");
    }
}

#[test]
fn reading_everything_reaches_the_peers() {
    let mut two = TwoCells::at_level(Level::NEWEST);
    let peers: Vec<String> = (0..10).map(|n| format!("u{n}")).collect();
    for peer in &peers {
        two.send(peer, "alice", "1");
    }
    two.deliver(0);

    assert_eq!(two.write(Some(1), client(user("alice"), ReadAll::new(None))), Reply::Done);

    assert_eq!(two.matching("alice", &ListFilter::default()).1, 0);
    two.deliver(1);
    for peer in &peers {
        assert_eq!(two.view(peer, direct(peer, "alice")).unwrap().peer, Some((Cseq::new(1), Cseq::new(1))));
    }
}

#[test]
fn a_large_group_sends_one_state_in_five_seconds_and_the_last_one_is_current() {
    let mut two = TwoCells::at_level(Level::NEWEST);
    let id = two.team("town", 260);
    two.deliver(0);
    for n in 0..40 {
        two.home(id.home()).apply(members("alice", id, MemberChange::Add, &[&format!("new{n}")]));
        two.deliver_round(&mut 0);
        two.pass(300);
    }
    two.deliver(0);

    for name in FOUR {
        let state = |entry: crate::mailboxes::stored::MailboxEntry| match entry.kind {
            MailboxKind::Summary { summary, is_new: false } => Some((entry.at, summary.with)),
            _ => None,
        };
        let states: Vec<_> = two.entries_of(name).into_iter().filter_map(state).collect();
        assert!(
            states.len() > 2 && states.is_sorted_by(|one, next| one.0.plus(Duration::from_secs(5)) <= next.0),
            "{states:?}"
        );
        assert_eq!(
            states.last().unwrap().1,
            crate::mailboxes::summary::Counterpart::Group { name: "town".to_owned(), members: 304 }
        );
    }
}

#[test]
fn each_notice_is_on_one_page_and_a_newcomer_sees_none_from_before() {
    let mut two = TwoCells::at_level(Level::NEWEST);
    let id = two.team("team", 0);
    for name in ["u1", "u2", "u3"] {
        two.home(id.home()).apply(members("alice", id, MemberChange::Add, &[name]));
        two.reply_in(id, "alice", "1", None);
    }
    two.write(None, client(user("alice"), SetTimer::new(id, Ttl::try_from(60_000).ok())));

    let mut places = |name, page, limit| -> Vec<u64> {
        two.history_of(name, id, page, limit).unwrap().notices.iter().map(|notice| notice.after.get()).collect()
    };
    assert_eq!(places("bob", HistoryPage::Newest, 1), [2, 3]);
    assert_eq!(places("bob", HistoryPage::Before(Cseq::new(3)), 2), [0, 1]);
    assert_eq!(places("bob", HistoryPage::After(Cseq::new(3)), 2), [3]);
    assert_eq!(places("bob", HistoryPage::Since(Eseq::new(2)), 1), [1]);
    assert_eq!(places("u2", HistoryPage::Newest, 50), [1, 2, 3]);
}

#[test]
fn an_empty_history_has_its_notices_until_it_is_cleared() {
    let mut two = TwoCells::at_level(Level::NEWEST);
    let id = two.team("team", 0);
    let add = |two: &mut TwoCells, name| {
        two.pass(1_000);
        two.home(id.home()).apply(members("alice", id, MemberChange::Add, &[name]));
    };
    let count = |two: &mut TwoCells, page| two.history_of("bob", id, page, 50).unwrap().notices.len();
    add(&mut two, "u1");
    assert_eq!(count(&mut two, HistoryPage::Before(Cseq::new(1))), 1);

    two.reply_in(id, "alice", "1", None);
    add(&mut two, "u2");
    two.home(id.home()).apply(client(user("bob"), Clear::new(id, Cseq::new(1))));
    assert_eq!(count(&mut two, HistoryPage::Newest), 0);
    add(&mut two, "u3");
    assert_eq!(count(&mut two, HistoryPage::Newest), 1);
}

#[test]
fn a_change_to_a_message_from_when_the_group_was_small_reaches_the_devices() {
    for name in &FOUR[1..] {
        let mut two = TwoCells::at_level(Level::NEWEST);
        let id = two.team("town", 250);
        (0..3).for_each(|_| drop(two.reply_in(id, "alice", &mentioning(name), None)));
        two.home(id.home()).apply(members("alice", id, MemberChange::Add, &["x", "y", "z"]));
        two.deliver(0);

        let edit = AmendKind::Edit { mid: MessageId::from_u128(99), body: body("1") };
        for (cseq, change, counts) in [(1, edit, (3, 2)), (2, AmendKind::Delete, (2, 1))] {
            two.home(id.home()).apply(client(user("alice"), Amend::new(id, Cseq::new(cseq), change)));
            two.deliver(0);
            let state = |entry: crate::mailboxes::stored::MailboxEntry| match entry.kind {
                MailboxKind::Summary { summary, .. } => Some((summary.unread, summary.mentions)),
                _ => None,
            };
            assert_eq!(two.entries_of(name).into_iter().rev().find_map(state), Some(counts), "{name}");
        }
    }
}

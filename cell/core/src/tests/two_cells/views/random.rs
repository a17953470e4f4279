//! Random changes, with an upgrade from level 6 and a move among them. Every view must then agree with its conversation's home.

use std::collections::BTreeMap;

use cell_types::*;
use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};

use super::{FOUR, mentioning, tag};
use crate::Command;
use crate::mailboxes::stored::MailboxKind;
use crate::mailboxes::summary::{ConversationSummary, Counterpart, Labels, Standing};
use crate::messages::content;
use crate::messages::view::HistoryPage;
use crate::record::*;
use crate::tests::test_cell::*;
use crate::tests::two_cells::TwoCells;

/// What to do, in which conversation, as whom, and a number for the remaining choices.
type Step = (u8, usize, usize, u64);

impl TwoCells {
    fn perform(&mut self, ids: &[ConversationId], (action, conversation, actor, number): Step, mid: u128) {
        let (id, name, other) = (ids[conversation], FOUR[actor], FOUR[number as usize % 4]);
        let has_views = self.cells[0].state.level() >= Level::VIEWS;
        let (by, cseq, on, mid) =
            (user(name), Cseq::new(1 + number % 6), number % 3 > 0, MessageId::from_u128(1_000 + mid));
        // Mailboxes count no mentions below level 7.
        let text = if has_views && on { mentioning(other) } else { number.to_string() };
        let amend = |change| Command::from(client(by.clone(), Amend::new(id, cseq, change)));
        let update = |data| Update { data, ..Update::new(id, mid) };
        let command: Command = match action {
            0..4 => return drop(self.reply_in(id, name, &text, (number % 2 == 0).then_some(cseq))),
            4 => amend(AmendKind::Edit { mid, body: body(&text) }),
            5 => amend(AmendKind::Delete),
            6 => client(by, MarkRead::new(id, cseq)).into(),
            7 => Command::from(client(by, Hide::new(id, cseq))),
            8 => Command::from(client(by, SetTimer::new(id, Ttl::try_from(u64::from(on) * 8_000).ok()))),
            9 => members("alice", id, if on { MemberChange::Add } else { MemberChange::Remove }, &[other]).into(),
            10 => members("alice", id, MemberChange::Role, &[other]).into(),
            11 => members("alice", id, MemberChange::Add, &[&format!("new{number}")]).into(),
            12 => backend(Restrict::new(id, number % 7 == 0, Vec::from_iter(on.then(|| user(other))))).into(),
            13 => {
                backend(update(if on { DataChange::Set(body(&number.to_string())) } else { DataChange::Remove })).into()
            }
            14 if has_views => backend(Update {
                attributes: Attributes { tags: Some(Vec::from_iter(on.then(|| tag("a")))), rules: Default::default() },
                ..update(DataChange::Keep)
            })
            .into(),
            15 => {
                let marked = has_views.then_some(number % 2 == 0);
                return drop(self.write(None, client(by, Arrange { archived: Some(on), marked, ..Arrange::new(id) })));
            }
            16 if has_views => {
                return drop(self.write(None, client(by, ReadAll::new(on.then(|| tag("a"))))));
            }
            17 => return self.pass(number * 100),
            18 => return self.cells[actor % 2].checkpoint(),
            _ => return self.deliver_round(&mut usize::from(!on)),
        };
        self.home(id.home()).apply(command);
    }

    fn assert_view_is_true(&mut self, name: &str, id: ConversationId) {
        let (view, history) = (self.view(name, id), self.history_of(name, id, HistoryPage::Newest, usize::MAX));
        assert_eq!(view.is_some(), history.is_ok(), "{name}");
        let (Some(view), Ok(history)) = (view, history) else { return };
        let home = &self.home(id.home()).state;
        let (truth, group) = (home.describe(id).unwrap().unwrap(), home.tables.group(id).unwrap());
        let standing = Standing {
            role: group.as_ref().map(|group| group.member(user(name).key()).unwrap().role),
            frozen: truth.frozen,
            silenced: truth.silenced.contains(&user(name)),
            is_large: group.is_some_and(|group| group.is_large),
            hides_members: false,
        };
        let labels = Labels { key: truth.key, data: truth.data, tags: truth.tags, rules: Default::default() };
        assert_eq!(
            (view.standing, &view.labels, view.ttl, view.head),
            (standing, &labels, truth.ttl, truth.head),
            "{name}"
        );
        assert_eq!(view.eseq, standing.is_large.then_some(truth.eseq), "{name}");

        let unread: Vec<_> =
            history.messages.iter().filter(|one| one.cseq > view.read).filter_map(|one| one.body.as_ref()).collect();
        let mentions = unread.iter().filter(|body| content::mentions(body.as_bytes()).any(|id| id == name)).count();
        assert_eq!((view.unread, view.mentions), (unread.len() as u64, mentions as u64), "{name}");

        let all = home.retained_history(id, HistoryPage::Newest, usize::MAX, usize::MAX).unwrap().unwrap();
        let mut replies = BTreeMap::new();
        for parent in all.messages.iter().filter(|one| one.body.is_some()).filter_map(|one| one.re) {
            *replies.entry(parent).or_default() += 1;
        }
        assert_eq!(all.replies, replies);

        let Some(members) = truth.members else { return };
        let device = self.replay(name, id);
        assert_eq!((device.standing, device.labels, device.ttl), (standing, labels, truth.ttl), "{name}'s device");
        assert!(
            [view.with, device.with]
                .iter()
                .all(|with| matches!(with, Counterpart::Group { members: shown, .. } if *shown == members)),
            "{name}"
        );
    }

    /// The group as a device knows it from the mailbox alone.
    fn replay(&mut self, name: &str, id: ConversationId) -> ConversationSummary {
        let mut known: Option<ConversationSummary> = None;
        for entry in self.entries_of(name) {
            match (entry.kind, &mut known) {
                (MailboxKind::Summary { summary, .. }, _) if summary.id == id => known = Some(*summary),
                (MailboxKind::Timer { conversation, ttl, .. }, Some(known)) if conversation == id => known.ttl = ttl,
                (MailboxKind::Member { conversation, user, change, role, .. }, Some(known)) if conversation == id => {
                    let Counterpart::Group { members, .. } = &mut known.with else { panic!("not a group") };
                    match change {
                        _ if user.as_str() == name => known.standing.role = role,
                        MemberChange::Add => *members += 1,
                        MemberChange::Remove | MemberChange::Leave => *members -= 1,
                        MemberChange::Role => {}
                    }
                }
                _ => {}
            }
        }
        known.expect("every group has a summary")
    }

    fn assert_filters_select(&mut self, name: &str) {
        let all = self.matching(name, &ListFilter::default()).0;
        for choice in 0..36 {
            let filter = ListFilter {
                conversation: None,
                tag: (choice % 2 == 0).then(|| tag("a")),
                unread: choice / 2 % 2 == 0,
                archived: [None, Some(true), Some(false)][choice / 4 % 3],
                kind: [None, Some(ConversationKind::Direct), Some(ConversationKind::Group)][choice / 12],
            };
            let is_match = |one: &&ConversationSummary| {
                filter.tag.as_ref().is_none_or(|tag| one.labels.tags.contains(tag))
                    && (!filter.unread || one.unread > 0 || one.own.marked)
                    && filter.archived.is_none_or(|archived| archived == one.own.archived)
                    && filter.kind.is_none_or(|kind| kind == one.id.kind())
            };
            let expected: Vec<_> = all.iter().filter(is_match).cloned().collect();
            let total = expected.iter().map(|one| one.unread).sum();
            assert_eq!(self.matching(name, &filter), (expected, total), "{name}, {filter:?}");
        }
    }

    fn directory(&mut self, tag: Option<&Tag>) -> Vec<ConversationId> {
        let (mut ids, mut next) = (Vec::new(), Some(ConversationId::FIRST));
        while let Some(from) = next {
            let page = self.home(from.home()).state.directory(tag, from, 2).unwrap().unwrap();
            ids.extend(page.conversations.into_iter().map(|(id, _)| id));
            next = page.next;
        }
        ids
    }
}

fn steps(count_max: usize) -> impl Strategy<Value = Vec<Step>> {
    prop::collection::vec((0..22_u8, 0..5_usize, 0..4_usize, 0..84_u64), 0..count_max)
}

proptest! {
    #![proptest_config(Config {
        cases: if std::env::var_os("LONG").is_some() { 500 } else { 12 },
        rng_seed: RngSeed::Fixed(94),
        failure_persistence: None,
        max_shrink_iters: 300,
        ..Config::default()
    })]

    #[test]
    fn every_view_becomes_true(old in steps(60), unswept in steps(30), moving in steps(40), new in steps(200)) {
        let mut two = TwoCells::at_level(Level::ATTACHMENTS);
        two.send("alice", "bob", "0");
        two.send("carol", "alice", "0");
        // One group is small, one may become large, and one is large.
        let mut ids = vec![direct("alice", "bob"), direct("alice", "carol"), two.team("a", 0), two.team("b", 251), two.team("c", 255)];
        let mut mids = 0..;
        let mut perform = |two: &mut TwoCells, steps: &[Step]| {
            steps.iter().for_each(|step| two.perform(&ids, *step, mids.next().unwrap()));
        };

        perform(&mut two, &old);
        two.raise_to(Level::NEWEST);
        perform(&mut two, &unswept);
        FOUR.iter().for_each(|name| two.assert_filters_select(name));
        two.cells.iter_mut().for_each(TestCell::sweep);
        let (before, after) = new.split_at(new.len() * 3 / 4);
        perform(&mut two, before);
        if moving.len() % 2 == 1 {
            two.move_range(&crate::tests::two_cells::halves()[0], 0, |two| perform(two, &moving));
            two.forget_all(0);
        }
        perform(&mut two, after);
        two.deliver(1);
        two.pass(0);

        for name in FOUR {
            ids.iter().for_each(|id| two.assert_view_is_true(name, *id));
            two.assert_filters_select(name);
        }
        ids.sort_unstable();
        assert_eq!(two.directory(None), ids);
        ids.retain(|id| !two.home(id.home()).state.describe(*id).unwrap().unwrap().tags.is_empty());
        assert_eq!(two.directory(Some(&tag("a"))), ids);
    }
}

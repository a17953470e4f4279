//! The manual's table of who may do what, against every kind of conversation; and the standing that outlasts a membership.

use cell_types::rules::{Adders, Joining, LeastRole};
use cell_types::*;

use crate::messages::view::HistoryPage;
use crate::record::*;
use crate::tests::test_cell::*;
use crate::{Rejection, Reply};

const MANUAL: &str = include_str!("../../../../docs/reference/protocol-applications.md");

#[derive(Debug, Clone, Copy, PartialEq)]
enum Kind {
    Small,
    Large,
    Open,
    Direct,
    KeyedDirect,
}

/// A conversation in which `me` has a role and has sent message 1.
struct Scene {
    cell: TestCell,
    id: ConversationId,
    mids: u128,
}

impl Scene {
    fn new(kind: Kind, role: MemberRole) -> Self {
        let mut cell = TestCell::at_newest_level();
        let owner = user(if role == MemberRole::Owner { "me" } else { "boss" });
        let created = match kind {
            Kind::Direct | Kind::KeyedDirect => {
                let key = (kind == Kind::KeyedDirect).then(|| "key".to_owned());
                cell.apply(backend(OpenDirect { key, ..OpenDirect::new((user("me"), user("other"))) }))
            }
            _ => {
                let users = ["me", "other", "third"].map(user).into_iter().filter(|it| *it != owner).collect();
                let make = MakeGroup::new(MessageId::from_u128(1), "name".to_owned(), GroupHistory::All, users);
                cell.apply(backend_for(owner, make))
            }
        };
        let Reply::Created { conversation: id } = created else { panic!("{created:?}") };
        let mut scene = Self { cell, id, mids: 1 << 100 };
        if kind == Kind::Large {
            (0..260).for_each(|number| scene.members(MemberChange::Add, &format!("u{number}"), None));
        } else if kind == Kind::Open {
            scene.set(RulesChange { join: Some(Joining::Open), ..RulesChange::default() });
        }
        if role == MemberRole::Admin {
            scene.members(MemberChange::Role, "me", Some(role));
        }
        assert_eq!(sent(1), scene.cell.send_to_group(id, "me", "first"));
        scene
    }

    fn mid(&mut self) -> MessageId {
        self.mids += 1;
        MessageId::from_u128(self.mids)
    }

    fn membership(&mut self, change: MemberChange, who: &str, role: Option<MemberRole>) -> Action {
        ChangeMembers { role, ..ChangeMembers::new(self.id, Some(self.mid()), change, vec![user(who)]) }.into()
    }

    fn members(&mut self, change: MemberChange, who: &str, role: Option<MemberRole>) {
        let action = self.membership(change, who, role);
        assert_eq!(self.cell.apply(backend(action)), Reply::Done);
    }

    fn set(&mut self, rules: RulesChange) {
        let update = Update { attributes: Attributes { tags: None, rules }, ..Update::new(self.id, self.mid()) };
        assert_eq!(self.cell.apply(backend(update)), Reply::Done);
    }

    fn silence(&mut self, who: &str) {
        assert_eq!(self.cell.apply(backend(Silence::new(self.id, user(who), Timestamp::MAX))), Reply::Done);
    }

    fn impose(&mut self, condition: &str) {
        let (none, admin) = (RulesChange::default(), Some(LeastRole::Admin));
        match condition {
            "nothing" => {}
            "silence" => self.silence("me"),
            "frozen" => drop(self.cell.apply(backend(Restrict::new(self.id, true, Vec::new())))),
            "send: admin" => self.set(RulesChange { send: admin, ..none }),
            "members: admin" => self.set(RulesChange { members: admin, ..none }),
            "add: nobody" => self.set(RulesChange { add: Some(Adders::Nobody), ..none }),
            "leave: false" => self.set(RulesChange { leave: Some(false), ..none }),
            "edit: false" => self.set(RulesChange { edit: Some(false), ..none }),
            "delete: false" => self.set(RulesChange { delete: Some(false), ..none }),
            "timer: false" => self.set(RulesChange { timer: Some(false), ..none }),
            other => panic!("{other}"),
        }
    }

    fn is_allowed(&mut self, command: &str) -> bool {
        let (id, me, first, mid) = (self.id, user("me"), Cseq::new(1), self.mid());
        let (to, state) = (Recipient::Conversation(id), &self.cell.state);
        let action: Action = match command {
            "typing" => return !state.signal_recipients(&me, id).unwrap().is_empty(),
            "signal" => return state.signal_audience(&me, id, true).unwrap().is_ok(),
            "members" => return state.members(&me, id, None).unwrap().is_ok(),
            "receipts" => return state.receipts(&me, id, first, None).unwrap().is_ok(),
            "hist" => return state.history(&me, id, HistoryPage::Newest, 1, 1_000).unwrap().is_ok(),
            "send" => SendMessage::new(to, mid, body("text")).into(),
            "upload" => ReserveFile::new(to, mid, "name".parse().unwrap(), 1).into(),
            "edit" => Amend::new(id, first, AmendKind::Edit { mid, body: body("edited") }).into(),
            "react" => Amend::new(id, first, AmendKind::React { reaction: "x".parse().unwrap(), on: true }).into(),
            "del" => Amend::new(id, first, AmendKind::Delete).into(),
            "pin" => Pin::new(id, first, true).into(),
            "timer" => SetTimer::new(id, Ttl::try_from(60_000).ok()).into(),
            "rename" => Update { name: Some("renamed".to_owned()), ..Update::new(id, mid) }.into(),
            "add" => self.membership(MemberChange::Add, "new", None),
            "remove" => self.membership(MemberChange::Remove, "other", None),
            "role" => self.membership(MemberChange::Role, "third", Some(MemberRole::Admin)),
            "leave" => self.membership(MemberChange::Leave, "me", None),
            "read" => MarkRead::new(id, first).into(),
            "hide" => Hide::new(id, first).into(),
            "report" => Report::new(id, first, ReportReason::Spam).into(),
            other => panic!("{other}"),
        };
        match self.cell.apply(client(me, action)) {
            Reply::Rejected(Rejection::Denied(_) | Rejection::RoleForbids) => false,
            Reply::Rejected(other) => panic!("{command}: {other}"),
            _ => true,
        }
    }

    fn role_of(&self, who: &str) -> Option<MemberRole> {
        let members = self.cell.state.all_members(self.id, None, 100).unwrap().unwrap().items;
        members.into_iter().find(|(member, _)| *member == user(who)).map(|(_, role)| role)
    }

    fn may_enter(&mut self, who: &str) -> bool {
        let may_view = self.cell.state.room(&user(who), self.id).unwrap().is_ok();
        assert_eq!(self.cell.state.pins(&user(who), self.id).unwrap().is_ok(), may_view);
        assert_eq!(self.cell.apply(client(user(who), Join::new(self.id))) == Reply::Done, may_view);
        may_view
    }

    fn erase(&mut self, who: &str) {
        let reply = self.cell.apply(administrator(EraseConversation::new(user(who), self.id, Cseq::ZERO)));
        assert!(matches!(reply, Reply::Erased(_)), "{reply:?}");
    }
}

/// The cells of each row.
fn table() -> Vec<Vec<&'static str>> {
    let lines = MANUAL.lines().skip_while(|line| !line.starts_with("| Command | In a group |")).skip(2);
    lines
        .take_while(|line| line.starts_with('|'))
        .map(|line| line.split('|').skip(1).map(str::trim).collect())
        .collect()
}

#[test]
fn the_manual_says_who_may_do_what() {
    const CONDITIONS: [&str; 10] = [
        "nothing",
        "silence",
        "frozen",
        "send: admin",
        "members: admin",
        "add: nobody",
        "leave: false",
        "edit: false",
        "delete: false",
        "timer: false",
    ];
    use MemberRole::{Admin, Member, Owner};
    let groups = [Kind::Small, Kind::Large, Kind::Open]
        .into_iter()
        .flat_map(|kind| [Member, Admin, Owner].map(|role| (kind, role)));
    let (table, mut checked) = (table(), 0);
    for (kind, role) in groups.chain([(Kind::Direct, Member), (Kind::KeyedDirect, Member)]) {
        let is_direct = matches!(kind, Kind::Direct | Kind::KeyedDirect);
        for condition in CONDITIONS {
            let mut scene = Scene::new(kind, role);
            scene.impose(condition);
            for row in table.iter().filter(|row| !is_direct || row[2] == "Yes") {
                let least = [("Member", Member), ("Admin", Admin), ("Owner", Owner)]
                    .into_iter()
                    .find(|(name, _)| *name == row[1])
                    .unwrap()
                    .1;
                let binds = !condition.ends_with(": admin") || (role == Member && !is_direct);
                let expected = (is_direct || role >= least) && !(binds && row[3].contains(condition));
                // A group of more than 64 has no typing indicators.
                for command in row[0]
                    .split(", ")
                    .map(|it| it.trim_matches('`'))
                    .filter(|it| (kind, *it) != (Kind::Large, "typing"))
                {
                    assert_eq!(
                        scene.is_allowed(command),
                        expected,
                        "{command} by {role:?} in {kind:?} under {condition}"
                    );
                    checked += 1;
                }
            }
        }
    }
    assert_eq!(checked, 10 * (9 * 20 - 3 + 2 * 13));
}

#[test]
fn a_plain_member_inherits_only_a_group_of_friends_and_a_silenced_one_nothing() {
    let heirs = |prepare: fn(&mut Scene)| {
        let mut scene = Scene::new(Kind::Small, MemberRole::Member);
        prepare(&mut scene);
        scene.members(MemberChange::Leave, "boss", None);
        Vec::from_iter(["me", "other", "third"].into_iter().filter(|who| scene.role_of(who) == Some(MemberRole::Owner)))
    };
    assert_eq!(heirs(|_| {}), ["me"]);
    assert_eq!(heirs(|scene| scene.silence("me")), ["other"]);
    assert_eq!(heirs(|scene| scene.impose("send: admin")), [""; 0]);
    let with_admin = |scene: &mut Scene| {
        scene.impose("send: admin");
        scene.members(MemberChange::Role, "third", Some(MemberRole::Admin));
    };
    assert_eq!(heirs(with_admin), ["third"]);
}

#[test]
fn a_removal_bars_anybody_from_a_room_until_they_are_added() {
    let mut scene = Scene::new(Kind::Open, MemberRole::Member);
    scene.members(MemberChange::Leave, "other", None);
    for who in ["me", "other", "stranger"] {
        let before = scene.cell.state.describe(scene.id).unwrap().unwrap().eseq;
        scene.members(MemberChange::Remove, who, None);
        assert_eq!(scene.cell.state.room_changes(scene.id, before, 10, 10_000).unwrap().unwrap().removed, [user(who)]);
        assert!(!scene.may_enter(who), "{who}");
        scene.erase(who);
        assert!(!scene.may_enter(who), "{who} after an erasure");
        scene.members(MemberChange::Add, who, None);
        scene.members(MemberChange::Leave, who, None);
        assert!(scene.may_enter(who), "{who} after being added");
    }
}

#[test]
fn a_silence_outlasts_leaving_and_an_erasure() {
    let mut scene = Scene::new(Kind::Open, MemberRole::Member);
    scene.silence("me");
    scene.erase("me");
    assert!(scene.may_enter("me") && !scene.is_allowed("send"));
}

#[test]
fn viewers_and_former_members_report_what_they_could_see() {
    let report = |scene: &mut Scene, who, cseq| {
        scene.cell.apply(client(user(who), Report::new(scene.id, Cseq::new(cseq), ReportReason::Spam)))
    };
    assert_eq!(report(&mut Scene::new(Kind::Open, MemberRole::Member), "stranger", 1), Reply::Done);
    let mut scene = Scene::new(Kind::Small, MemberRole::Member);
    scene.members(MemberChange::Remove, "other", None);
    scene.cell.send_to_group(scene.id, "me", "later");
    assert_eq!(report(&mut scene, "stranger", 1), rejected(Rejection::NoSuchConversation));
    assert_eq!(report(&mut scene, "other", 1), Reply::Done);
    assert_eq!(report(&mut scene, "other", 2), rejected(Rejection::NoSuchMessage));
}

#[test]
fn a_deletion_reaches_those_who_could_read_the_message_before_the_history_was_closed() {
    let mut scene = Scene::new(Kind::Small, MemberRole::Member);
    scene.members(MemberChange::Add, "early", None);
    scene.members(MemberChange::Add, "late", None);
    // The next owner of this ID has seen nothing.
    scene.erase("late");
    scene.set(RulesChange { history: Some(GroupHistory::Join), ..RulesChange::default() });
    scene.members(MemberChange::Add, "late", None);
    let since = HistoryPage::Since(scene.cell.state.describe(scene.id).unwrap().unwrap().eseq);
    let lengths = |scene: &Scene| ["early", "late"].map(|who| scene.cell.mailbox(who).len());
    let [early, late] = lengths(&scene);
    assert!(scene.is_allowed("del"));
    assert_eq!(lengths(&scene), [early + 1, late]);
    let changed =
        |who| scene.cell.state.history(&user(who), scene.id, since, 10, 10_000).unwrap().unwrap().messages.len();
    assert_eq!(["early", "late"].map(changed), [1, 0]);
}

#[test]
fn a_conversation_keeps_its_messages_for_its_own_time() {
    for (keep_days, left) in [(0, 16), (40, 0)] {
        let mut scene = Scene::new(Kind::Direct, MemberRole::Member);
        (1..16).for_each(|_| drop(scene.cell.send_to_group(scene.id, "me", "more")));
        scene.set(RulesChange { keep_days: Some(keep_days), ..RulesChange::default() });
        scene.cell.wait(41 * DAY);
        scene.cell.sweep();
        assert_eq!(scene.cell.page("me", "other", HistoryPage::Newest, 100).messages.len(), left);
    }
}

//! What members see of the backend's commands, at the conversation's home and elsewhere.

use super::retention::{age, mailbox, short};
use super::*;
use crate::cell::stored::Setting;
use crate::mailboxes::row::outbox::OutboxKey;
use crate::mailboxes::summary::ConversationSummary;
use crate::messages::row::message::MessageBlockKey;
use crate::messages::view::HistoryPage;
use crate::record::*;
use crate::state::key::RowKey;

/// Each cell is the home of two of them.
const FOUR: [&str; 4] = ["alice", "bob", "carol", "dave"];

struct Fixture {
    two: TwoCells,
    id: ConversationId,
    mids: u128,
}

fn upgraded() -> TwoCells {
    let mut two = short();
    for cell in &mut two.cells {
        assert_eq!(cell.apply(Activate { level: Level::NEWEST }), Reply::Done);
    }
    two
}

fn creation(others: usize) -> MakeGroup {
    let users = FOUR.map(user).into_iter().chain((0..others).map(|n| user(&format!("m{n}")))).collect();
    let (mid, name, key) = (MessageId::from_u128(1), "order".to_owned(), Some("order-1".to_owned()));
    let (history, data) = (GroupHistory::Join, Some(body("1")));
    MakeGroup { key, data, ..MakeGroup::new(mid, name, history, users) }
}

impl Fixture {
    fn new(creation: MakeGroup) -> Self {
        Self::owned_by(None, creation)
    }

    fn owned_by(owner: Option<UserId>, creation: MakeGroup) -> Self {
        let mut fixture = Self { two: upgraded(), id: creation.conversation(None), mids: 1 << 32 };
        assert_eq!(
            fixture.apply(Change::new(Actor::Backend(owner), creation)),
            Reply::Created { conversation: fixture.id }
        );
        fixture
    }

    fn home(&mut self) -> &mut TestCell {
        self.two.home(self.id.home())
    }

    fn apply(&mut self, command: impl Into<Command>) -> Reply {
        self.home().apply(command)
    }

    fn mid(&mut self) -> MessageId {
        self.mids += 1;
        MessageId::from_u128(self.mids)
    }

    fn send(&mut self, text: &str) -> Reply {
        self.two.send_to_group(self.id, "alice", text)
    }

    fn set_data(&mut self, data: DataChange) {
        let update = Update { data, ..Update::new(self.id, self.mid()) };
        assert_eq!(self.apply(backend(update)), Reply::Done);
    }

    fn change(&mut self, change: MemberChange, name: &str, role: Option<MemberRole>) -> Reply {
        let change = Membership { mid: Some(self.mid()), role, ..members(name, self.id, change, &[name]) };
        self.apply(Change { actor: Actor::Backend(None), ..change.into() })
    }

    fn delete(&mut self, mid: u128) -> Reply {
        self.apply(backend(DeleteGroup::new(self.id, MessageId::from_u128(mid))))
    }

    fn listed(&mut self, name: &str) -> Option<ConversationSummary> {
        self.two.deliver(1);
        let page = self.two.home(user(name).placement()).state.conversations(&user(name), None, 1, usize::MAX);
        page.unwrap().unwrap().conversations.pop()
    }

    fn assert_all_see(&mut self, data: Option<&str>) {
        for name in FOUR {
            assert_eq!(self.listed(name).unwrap().labels.data, data.map(body), "{name}");
        }
    }
}

#[test]
fn a_key_names_one_group_for_ever() {
    let mut fixture = Fixture::new(creation(0));
    let again = MakeGroup { mid: MessageId::from_u128(2), ..creation(0) };
    assert_eq!(fixture.apply(backend(again.clone())), Reply::Created { conversation: fixture.id });
    for other in [backend(MakeGroup { data: None, ..creation(0) }), backend_for(user("bob"), creation(0))] {
        assert!(matches!(fixture.apply(other), Reply::Rejected(Rejection::Conflict(_))));
    }
    assert_eq!(
        [7, 7, 8].map(|mid| fixture.delete(mid)),
        [Reply::Done, Reply::Done, rejected(Rejection::NoSuchConversation)]
    );
    assert!(matches!(fixture.apply(backend(again)), Reply::Rejected(Rejection::Conflict(_))));
}

#[test]
fn members_see_the_data_and_its_changes_in_groups_of_any_size() {
    for others in [0, 260] {
        let mut fixture = Fixture::new(creation(others));
        // The first round of heads then begins after later events.
        (0..2).for_each(|_| drop(fixture.send("early")));
        fixture.assert_all_see(Some("1"));
        for name in FOUR {
            let first = mailbox(&mut fixture.two, name).remove(0);
            assert!(first.starts_with("group order") && first.ends_with("with Some(1)"), "{name}: {first}");
        }
        fixture.set_data(DataChange::Set(body("2")));
        fixture.send("later");
        fixture.assert_all_see(Some("2"));
        for change in [MemberChange::Remove, MemberChange::Add] {
            FOUR.iter().for_each(|name| assert_eq!(fixture.change(change, name, None), Reply::Done));
        }
        fixture.assert_all_see(Some("2"));
        fixture.set_data(DataChange::Remove);
        fixture.assert_all_see(None);
    }
}

#[test]
fn the_data_does_not_travel_with_every_message() {
    for others in [0, 260] {
        let mut fixture = Fixture::new(creation(others));
        fixture.two.deliver(0);
        fixture.send("hello");
        let conversation = fixture.id;
        fixture.apply(BroadcastHead { conversation });
        let (_, batch) = pending_batch(&fixture.home().state);
        assert!(!batch.records.is_empty());
        for record in batch.records {
            if let crate::record::DeliveryKind::Events { introduction, .. } = record.kind {
                assert_eq!((introduction.data(), introduction.details()), (None, None));
            }
        }
    }
}

#[test]
fn changes_are_by_the_owner_or_else_by_the_affected_user() {
    let mut fixture = Fixture::new(MakeGroup { users: Vec::new(), data: None, ..creation(0) });
    let id = fixture.id;
    fixture.change(MemberChange::Add, "alice", None);
    assert_eq!(fixture.home().state.group_owner(id).unwrap(), Ok(None), "the first member does not inherit the group");
    fixture.change(MemberChange::Add, "bob", None);
    fixture.change(MemberChange::Role, "bob", Some(MemberRole::Owner));
    fixture.change(MemberChange::Add, "carol", None);
    assert_eq!(fixture.change(MemberChange::Remove, "bob", None), rejected(Rejection::RoleForbids));
    assert_eq!(fixture.change(MemberChange::Role, "bob", Some(MemberRole::Member)), rejected(Rejection::RoleForbids));
    fixture.change(MemberChange::Role, "carol", Some(MemberRole::Owner));
    fixture.two.deliver(1);
    let expected = ["Add alice by alice", "Add bob by bob", "Role bob by bob", "Add carol by bob", "Role carol by bob"];
    assert_eq!(mailbox(&mut fixture.two, "alice")[1..6], expected);
    let roles: BTreeMap<_, _> =
        fixture.home().state.all_members(id, None, 9).unwrap().unwrap().items.into_iter().collect();
    assert_eq!(roles.into_values().collect::<Vec<_>>(), [MemberRole::Member, MemberRole::Admin, MemberRole::Owner]);
}

#[test]
fn a_deleted_group_leaves_every_list_and_mailbox() {
    for grows in [false, true] {
        let mut fixture = Fixture::owned_by(Some(user("alice")), creation(0));
        fixture.send("secret");
        fixture.change(MemberChange::Remove, "bob", None);
        fixture.change(MemberChange::Remove, "carol", None);
        (0..if grows { 260 } else { 0 }).for_each(|n| drop(fixture.change(MemberChange::Add, &format!("m{n}"), None)));
        fixture.two.deliver(0);
        fixture.send("secret on its way");
        assert_eq!(fixture.delete(7), Reply::Done);
        assert_eq!(fixture.send("late"), rejected(Rejection::NoSuchConversation));
        for name in FOUR {
            assert_eq!(fixture.listed(name), None, "{name}");
            let mailbox = mailbox(&mut fixture.two, name);
            assert!(!mailbox.iter().any(|entry| entry.contains("secret")), "{name}: {mailbox:?}");
            let removal = format!("Remove {name} by alice");
            assert_eq!((mailbox.iter().filter(|it| **it == removal).count(), mailbox.last()), (1, Some(&removal)));
        }
        let id = fixture.id;
        let history = fixture.home().state.history(&user("dave"), id, HistoryPage::Since(Eseq::ZERO), 9, 9).unwrap();
        assert_eq!(history, Err(Rejection::NoSuchConversation));
        age(&mut fixture.two);
    }
}

#[test]
fn a_deletion_takes_bounded_steps_and_continues_in_another_cell() {
    let mut fixture = Fixture::new(creation(1_100));
    let id = fixture.id;
    let send = |cell: &mut TestCell| Sending { to: Recipient::Conversation(id), ..cell.message("alice", "bob", "x") };
    let sends = (0..4_200).map(|_| Command::from(send(fixture.home()))).collect();
    fixture.home().try_apply(sends).unwrap();
    fixture.delete(7);
    fixture.apply(BroadcastHead { conversation: id });
    let has_body = |fixture: &mut Fixture, cseq| {
        let block = fixture.home().state.tables.messages.get(&MessageBlockKey::of(id, Cseq::new(cseq))).unwrap();
        block.unwrap().get(Cseq::new(cseq)).unwrap().body.is_some()
    };
    assert_eq!([1, 4_200].map(|cseq| has_body(&mut fixture, cseq)), [false, true]);
    let from = usize::from(!fixture.two.cells[0].state.tables.owns(id.home()));
    assert_eq!(fixture.two.move_range(&halves()[from], from, |_| {}), Reply::Installed);
    fixture.two.forget_all(from);
    assert_eq!(FOUR.map(|name| fixture.listed(name)), [None, None, None, None]);
    assert!(!has_body(&mut fixture, 4_200));
    assert_eq!(fixture.delete(7), Reply::Done);
}

#[test]
fn a_report_reaches_no_member_and_is_stored_once() {
    for others in [0, 260] {
        let mut fixture = Fixture::new(creation(others));
        fixture.send("spam");
        fixture.two.deliver(0);
        let before = FOUR.map(|name| mailbox(&mut fixture.two, name));
        let (id, reason) = (fixture.id, ReportReason::Spam);
        let report = |by, cseq| client(user(by), Report::new(id, Cseq::new(cseq), reason));
        assert_eq!([report("bob", 1), report("bob", 1)].map(|it| fixture.apply(it)), [Reply::Done, Reply::Done]);
        assert_eq!(fixture.apply(report("bob", 2)), rejected(Rejection::NoSuchMessage));
        assert_eq!(fixture.apply(report("erin", 1)), rejected(Rejection::NoSuchConversation));
        assert_eq!(fixture.home().state.describe(id).unwrap().unwrap().eseq, Eseq::new(3));
        fixture.two.deliver(1);
        assert_eq!(FOUR.map(|name| mailbox(&mut fixture.two, name)), before);
        fixture.send("next");
        assert_eq!(FOUR.map(|name| fixture.listed(name).unwrap().head.get()), [2; 4]);
    }
}

#[test]
fn a_system_message_from_an_outsider_makes_no_third_member() {
    let (mut two, id) = (upgraded(), direct("alice", "bob"));
    let home = two.home(id.home());
    let notice = Sending { to: Recipient::Conversation(id), ..home.message("shop", "bob", "paid") };
    let system = notice.clone().by_system();
    assert_eq!(home.apply(system.clone()), rejected(Rejection::NoSuchConversation));
    home.apply(backend(OpenDirect::new((user("bob"), user("alice")))));
    assert_eq!((home.messages("alice", "bob").len(), home.state.backlog_len()), (0, 0));
    assert_eq!(sent(1), home.apply(system.clone()));
    assert_eq!(sent_again(1), home.apply(system));
    assert_eq!(home.apply(notice.clone().by_backend()), rejected(Rejection::NoSuchConversation));
    assert_eq!(home.state.describe(id).unwrap().unwrap().users, Some(vec![user("alice"), user("bob")]));
    let outsider = OutboxKey { conversation: id, member: user("shop").key() }.to_bytes();
    assert_eq!(home.state.tables.outboxes.layers.has(outsider.as_slice()).unwrap(), Some(false));
    assert_eq!(Command::from(pending_batch(&home.state).1).level(), Level::SERVER_API);
    two.deliver(1);
    for name in ["alice", "bob"] {
        assert_eq!(mailbox(&mut two, name)[1..], ["message 1 paid"]);
        two.home(user(name).placement()).ack(name, "phone", 2);
    }
    // A delivery receipt for the non-member would stay in the backlog forever.
    two.deliver(0);

    let home = two.home(id.home());
    for mid in (100..170).map(MessageId::from_u128) {
        home.apply(Sending { mid, ..notice.clone() }.by_system());
    }
    let entries = |cell: &TestCell| cell.state.tables.conversations.get(&id).unwrap().unwrap().entries;
    assert_eq!(home.set(Setting::DedupeKeepEntries(64)), Reply::Done);
    home.sweep();
    assert_eq!(entries(home), 64);
    age(&mut two);
    assert_eq!(entries(two.home(id.home())), 0);
}

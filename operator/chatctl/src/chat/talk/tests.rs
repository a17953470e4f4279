//! Tests of the lines that the user sees.

use std::time::Duration;

use cell_client::{Conversation, MemberChange, MemberRole, Message, Timestamp, Update, to_body};

use super::*;

impl Talk {
    /// Only the client can construct most updates, so the tests convert events.
    fn event(&mut self, event: Update) -> Vec<Do> {
        self.heard(event.into())
    }
}

fn user(name: &str) -> UserId {
    name.parse().unwrap()
}

fn conversation() -> ConversationId {
    ConversationId::direct(&user("alice"), &user("bob"))
}

fn alice_with_bob() -> Talk {
    Talk::new(user("alice"), Some(user("bob")))
}

fn message(from: &str, cseq: u64, text: &str) -> Message {
    Message::new(conversation(), Cseq::new(cseq), user(from), Timestamp::from_millis(0), Some(to_body(text).unwrap()))
        .with(|it| it.mid = Some(MessageId::from_u128(u128::from(cseq))))
}

fn sent(talk: &mut Talk, number: u64, text: &str) -> Vec<Do> {
    let mid = MessageId::from_u128(u128::from(number));
    talk.in_outbox(mid, conversation(), text.to_owned());
    let (cseq, ts) = (Cseq::new(number), Timestamp::from_millis(0));
    talk.sent(mid, Sent { mid, conversation: conversation(), cseq, ts })
}

fn printed(wants: Vec<Do>) -> Vec<String> {
    let line = |want| match want {
        Do::Print(line) => Some(line),
        Do::Complain(why) => Some(format!("! {why}")),
        _ => None,
    };
    wants.into_iter().filter_map(line).collect()
}

#[test]
fn a_plain_line_goes_to_the_one_talked_to() {
    let mut talk = Talk::new(user("alice"), None);
    assert_eq!(printed(talk.typed("hello")), ["! no conversation selected: use /to USER or /group NAME"]);
    assert_eq!(printed(talk.typed("/to bob")), ["talking to bob"]);
    assert_eq!(talk.typed(" hello there "), [Do::Send { to: user("bob").into(), text: "hello there".into() }]);
    assert_eq!(talk.prompt(), "bob> ");
}

#[test]
fn commands_are_never_sent_as_text() {
    let mut talk = alice_with_bob();
    assert_eq!(talk.typed("/quit"), [Do::Quit]);
    assert_eq!(talk.typed("/list"), [Do::ShowList]);
    assert_eq!(talk.typed("/history"), [Do::ShowHistory { conversation: conversation() }]);
    assert!(printed(talk.typed("/qiut"))[0].starts_with("! unknown command /qiut"));
    assert!(talk.typed("   ").is_empty());
}

#[test]
fn an_own_message_is_ticked_when_sent_delivered_and_read_once_each() {
    let mut talk = alice_with_bob();
    assert_eq!(printed(sent(&mut talk, 1, "hi")), ["  ✓ hi"]);
    let delivered = |upto| Update::Delivered { conversation: conversation(), user: user("bob"), upto: Cseq::new(upto) };
    assert_eq!(printed(talk.event(delivered(1))), ["  ✓✓ hi"]);
    assert!(talk.event(delivered(1)).is_empty());
    let read = Update::Read { conversation: conversation(), user: user("bob"), upto: Cseq::new(1) };
    assert_eq!(printed(talk.event(read.clone())), ["  ✓✓ (read) hi"]);
    assert!(talk.event(delivered(1)).is_empty() && talk.event(read).is_empty());
}

#[test]
fn ticks_that_overtake_the_answer_are_shown_after_it() {
    let mut talk = alice_with_bob();
    let mid = MessageId::from_u128(7);
    talk.in_outbox(mid, conversation(), "hi".to_owned());
    let (conversation, upto) = (conversation(), Cseq::new(1));
    assert!(talk.event(Update::Delivered { conversation, user: user("bob"), upto }).is_empty());
    assert!(talk.event(Update::Read { conversation, user: user("bob"), upto }).is_empty());
    let answer = Sent { mid, conversation, cseq: upto, ts: Timestamp::from_millis(0) };
    assert_eq!(printed(talk.sent(mid, answer)), ["  ✓ hi", "  ✓✓ hi", "  ✓✓ (read) hi"]);
    assert_eq!(printed(sent(&mut talk, 2, "again")), ["  ✓ again"]);
}

#[test]
fn ones_own_reading_ticks_nothing() {
    let mut talk = alice_with_bob();
    sent(&mut talk, 1, "hi");
    let own = Update::Read { conversation: conversation(), user: user("alice"), upto: Cseq::new(1) };
    assert!(talk.event(own).is_empty());
}

#[test]
fn what_the_peer_says_is_shown_and_read() {
    let mut talk = alice_with_bob();
    let wants = talk.event(Update::Message(message("bob", 4, "hello")));
    assert_eq!(
        wants,
        [Do::Print("bob: hello".into()), Do::MarkRead { conversation: conversation(), upto: Cseq::new(4) }]
    );
}

#[test]
fn what_somebody_else_says_is_shown_and_read_only_when_turned_to() {
    let mut talk = Talk::new(user("alice"), Some(user("carol")));
    assert_eq!(talk.event(Update::Message(message("bob", 4, "hello"))), [Do::Print("bob: hello".into())]);
    assert!(talk.typed("/to bob").contains(&Do::MarkRead { conversation: conversation(), upto: Cseq::new(4) }));
}

#[test]
fn what_was_typed_here_is_not_shown_again_and_what_another_device_sent_is() {
    let mut talk = alice_with_bob();
    sent(&mut talk, 1, "hi");
    assert!(talk.event(Update::Message(message("alice", 1, "hi"))).is_empty());
    talk.in_outbox(MessageId::from_u128(2), conversation(), "before its answer".into());
    assert!(talk.event(Update::Message(message("alice", 2, "before its answer"))).is_empty());
    assert_eq!(printed(talk.event(Update::Message(message("alice", 3, "phone")))), ["alice: phone"]);
}

#[test]
fn what_was_typed_here_is_not_shown_again_however_late_it_comes_back() {
    let mut talk = alice_with_bob();
    (1..=FOLLOWED_MAX as u64 + 1).for_each(|number| drop(sent(&mut talk, number, "hi")));
    assert_eq!(printed(talk.event(Update::Message(message("alice", 1, "hi")))), [""; 0]);
}

/// A large group sends the whole message again for each reaction to it.
#[test]
fn an_edit_is_shown_once_however_often_its_message_changes_otherwise() {
    let mut talk = alice_with_bob();
    let revised = |rev| message("bob", 7, "new").with(|it| it.rev = rev);
    talk.event(Update::Message(revised(1)));
    let lines = [1, 2, 2, 3].map(|rev| printed(talk.event(Update::Changed(revised(rev)))).len());
    assert_eq!(lines, [0, 1, 0, 1]);
}

fn reset_to(why: WhyFresh, (conversations, next): (Vec<Conversation>, Option<String>)) -> Update {
    Update::Reset { why, at: Default::default(), conversations, next, shown_to: Default::default() }
}

fn two_unread_from_bob() -> (Vec<Conversation>, Option<String>) {
    (
        vec![Conversation::new(conversation()).with(|it| {
            it.with = Some(user("bob"));
            it.head = Cseq::new(2);
            it.last = vec![message("bob", 1, "one"), message("bob", 2, "two")];
        })],
        None,
    )
}

#[test]
fn what_was_said_to_be_unread_is_shown_when_one_turns_there() {
    let mut talk = Talk::new(user("alice"), None);
    let reset = reset_to(WhyFresh::New, two_unread_from_bob());
    assert_eq!(printed(talk.event(reset)), ["2 unread from bob: /to bob"]);
    let conversation = conversation();
    let wants = [Do::ShowHistory { conversation }, Do::MarkRead { conversation, upto: Cseq::new(2) }];
    assert_eq!(talk.typed("/to bob")[1..], wants);
    assert_eq!(talk.typed("/to bob")[1..], wants[1..]);
}

#[test]
fn a_reset_shows_nothing_twice() {
    let mut talk = alice_with_bob();
    let reset = |why| reset_to(why, two_unread_from_bob());
    assert_eq!(printed(talk.event(reset(WhyFresh::New))), ["bob: one", "bob: two"]);
    assert!(talk.event(reset(WhyFresh::New)).is_empty());
    assert!(talk.event(reset(WhyFresh::Trimmed)).is_empty());
}

#[test]
fn numbers_that_are_given_again_after_a_recovery_are_new_messages() {
    let mut talk = alice_with_bob();
    talk.event(Update::Message(message("bob", 1, "lost")));
    sent(&mut talk, 2, "lost, too");
    let snapshot = (Vec::new(), None);
    talk.event(reset_to(WhyFresh::Epoch, snapshot));
    assert_eq!(printed(talk.event(Update::Message(message("bob", 1, "anew")))), ["bob: anew"]);
    let read = Update::Read { conversation: conversation(), user: user("bob"), upto: Cseq::new(2) };
    assert_eq!(talk.event(read), [], "nobody has read what was lost");
}

#[test]
fn a_strangers_group_takes_neither_the_number_nor_the_name_of_another() {
    let mut talk = Talk::new(user("alice"), None);
    let strange = |mid, name| view(ConversationId::group(&user("mallory"), MessageId::from_u128(mid)), name, 0);
    talk.listed(&[view(team(), "team", 0), strange(1, "1")]);
    talk.typed("/group 1");
    assert_eq!(talk.here(), Some(team()));

    let mut talk = Talk::new(user("alice"), None);
    let (conversations, next) = (vec![strange(2, "team").into()], Some("more".to_owned()));
    let snapshot = (conversations, next);
    talk.event(reset_to(WhyFresh::New, snapshot));
    assert_eq!(talk.typed("/group team"), [Do::LookForGroup { name: "team".into() }]);
    assert_eq!(printed(talk.looked_for("team", &[strange(2, "team")])), ["talking to [team]"]);
}

#[test]
fn a_group_that_the_snapshot_leaves_out_has_its_name() {
    let mut talk = Talk::new(user("alice"), None);
    let (conversations, next) = (Vec::new(), Some("more".to_owned()));
    let snapshot = (conversations, next);
    assert_eq!(talk.event(reset_to(WhyFresh::New, snapshot)), [Do::LearnNames]);
    assert_eq!(talk.named(&[view(team(), "team", 0)]), []);
    let said = message("bob", 1, "hi").with(|it| it.conversation = team());
    assert_eq!(printed(talk.event(Update::Message(said))), ["[team] bob: hi"]);
}

#[test]
fn a_lost_connection_is_said_once_and_so_is_its_return() {
    let mut talk = alice_with_bob();
    let lost = || Update::Reconnecting { after: Duration::ZERO, why: "refused".into() };
    assert_eq!(printed(talk.event(Update::Live)), ["connected"]);
    assert_eq!(printed(talk.event(lost())), ["reconnecting… (refused)"]);
    assert!(talk.event(lost()).is_empty());
    assert_eq!(printed(talk.event(Update::Live)), ["connected again"]);
}

fn team() -> ConversationId {
    ConversationId::group(&user("alice"), MessageId::from_u128(1))
}

fn view(group: ConversationId, name: &str, head: u64) -> Conversation {
    Conversation::from(Conversation::new(group).with(|it| {
        it.name = Some(name.into());
        it.members = Some(3);
        it.head = Cseq::new(head);
    }))
}

fn in_team(from: &str, cseq: u64, text: &str) -> Update {
    Update::Message(message(from, cseq, text).with(|it| it.conversation = team()))
}

/// Alice, with her group selected.
fn alice_in_team() -> Talk {
    let mut talk = Talk::new(user("alice"), None);
    assert_eq!(printed(talk.made(team(), "team".into())), ["talking to [team]"]);
    talk
}

fn changed(who: &str, change: MemberChange, by: &str) -> Update {
    let (conversation, role, ts) = (team(), Some(MemberRole::Admin), Timestamp::from_millis(0));
    Update::Member { conversation, user: user(who), change, role, by: user(by), ts }
}

#[test]
fn a_message_without_an_answer_holds_up_only_its_own_conversation() {
    let mut talk = alice_in_team();
    talk.in_outbox(MessageId::from_u128(1), conversation(), "hi".into());
    assert_eq!([Some(team()), Some(conversation()), None].map(|to| talk.is_all_sent(to)), [true, false, false]);
}

#[test]
fn a_group_that_a_whole_snapshot_lacks_gives_up_its_name() {
    let mut talk = alice_in_team();
    let other = view(ConversationId::group(&user("bob"), MessageId::from_u128(2)), "team", 0);
    let (id, conversations) = (other.id, vec![other.into()]);
    let snapshot = (conversations, None);
    talk.event(reset_to(WhyFresh::Trimmed, snapshot));
    assert_eq!(talk.find_group("team"), Ok(id));
}

#[test]
fn a_group_is_made_and_plain_lines_go_there() {
    let mut talk = Talk::new(user("alice"), None);
    let users = vec![user("bob"), user("carol")];
    assert_eq!(talk.typed("/make team bob  carol"), [Do::MakeGroup { name: "team".into(), users }]);
    assert_eq!(printed(talk.typed("/make")), ["! a group needs a name: /make NAME USER…"]);
    let mut talk = alice_in_team();
    assert_eq!(talk.prompt(), "[team]> ");
    assert_eq!(talk.typed("hello"), [Do::Send { to: team().into(), text: "hello".into() }]);
}

#[test]
fn a_line_of_a_group_names_it_and_is_read_by_who_is_turned_to_it() {
    let mut talk = alice_in_team();
    let read = |upto| Do::MarkRead { conversation: team(), upto: Cseq::new(upto) };
    assert_eq!(talk.event(in_team("bob", 1, "hi")), [Do::Print("[team] bob: hi".into()), read(1)]);
    talk.typed("/to bob");
    assert_eq!(talk.event(in_team("carol", 2, "ho")), [Do::Print("[team] carol: ho".into())]);
    assert!(talk.typed("/group team").contains(&read(2)));
}

#[test]
fn one_turns_to_a_group_by_its_name_or_its_number_in_the_list() {
    let mut talk = Talk::new(user("alice"), None);
    let second = ConversationId::group(&user("bob"), MessageId::from_u128(2));
    assert_eq!(talk.typed("/group team"), [Do::LookForGroup { name: "team".into() }]);
    assert_eq!(printed(talk.looked_for("team", &[])), ["! no group is called \"team\": /list shows names and numbers"]);
    assert_eq!(printed(talk.looked_for("team", &[view(team(), "team", 0)])), ["talking to [team]"]);
    let list = talk.listed(&[view(team(), "the team", 2), view(second, "7", 0)]);
    assert_eq!(printed(list), ["— 2 conversations —", "1 [the team] (2 unread)  ", "2 [7] (0 unread)  "]);
    for (typed, group) in [("the team", team()), ("1", team()), ("2", second), ("7", second)] {
        talk.typed(&format!("/group {typed}"));
        assert_eq!(talk.here(), Some(group), "{typed}");
    }
    talk.listed(&[view(team(), "team", 2), view(second, "team", 0)]);
    assert!(printed(talk.looked_for("team", &[]))[0].starts_with("! several groups are called team"));
    assert!(printed(talk.looked_for("3", &[]))[0].starts_with("! no group is called"));
}

#[test]
fn what_changes_a_group_needs_one_to_be_turned_to_it() {
    let mut talk = alice_in_team();
    let (group, users) = (team(), vec![user("dave")]);
    assert_eq!(talk.typed("/invite dave"), [Do::AddMembers { group, users: users.clone() }]);
    assert_eq!(talk.typed("/remove dave"), [Do::RemoveMembers { group, users }]);
    assert_eq!(talk.typed("/members"), [Do::ShowMembers { group }]);
    assert_eq!(talk.typed("/leave"), [Do::LeaveGroup { group }]);
    assert_eq!(talk.typed("/history"), [Do::ShowHistory { conversation: group }]);
    assert_eq!(printed(talk.typed("/invite")), ["! specify at least one user"]);
    talk.typed("/to bob");
    for command in ["/invite dave", "/remove dave", "/members", "/leave"] {
        assert_eq!(printed(talk.typed(command)), ["! no group selected: use /group NAME"]);
    }
}

#[test]
fn changes_of_members_are_lines() {
    let mut talk = alice_in_team();
    for (event, line) in [
        (changed("dave", MemberChange::Add, "alice"), "[team] alice added dave"),
        (changed("dave", MemberChange::Role, "alice"), "[team] alice changed the role of dave to admin"),
        (changed("carol", MemberChange::Remove, "dave"), "[team] dave removed carol"),
        (changed("bob", MemberChange::Leave, "bob"), "[team] bob left"),
    ] {
        assert_eq!(printed(talk.event(event)), [line]);
    }
}

#[test]
fn leaving_is_said_once_and_nothing_more_is_said_there() {
    let mut talk = alice_in_team();
    assert_eq!(printed(talk.left(team())), ["you left [team]"]);
    assert!(talk.event(changed("alice", MemberChange::Leave, "alice")).is_empty());
    assert_eq!(printed(talk.typed("hello")), ["! no conversation selected: use /to USER or /group NAME"]);

    let mut talk = alice_in_team();
    assert_eq!(printed(talk.event(changed("alice", MemberChange::Remove, "bob"))), ["[team] bob removed alice"]);
    assert_eq!(talk.prompt(), "> ");
}

#[test]
fn who_comes_into_a_group_is_told_and_sees_what_is_unread_there() {
    let mut talk = Talk::new(user("dave"), None);
    let invited = Update::Conversation(view(team(), "team", 0).into());
    assert_eq!(printed(talk.event(invited.clone())), ["you are in [team]: /group team"]);
    assert!(talk.event(invited).is_empty());
    let snapshot = (vec![view(team(), "team", 2).into()], None);
    let reset = reset_to(WhyFresh::New, snapshot);
    assert_eq!(printed(talk.event(reset)), ["2 unread in [team]: /group team"]);
}

#[test]
fn what_is_decided_for_oneself_is_asked_for_and_shown_when_it_is_so() {
    let mut talk = alice_with_bob();
    assert_eq!(talk.typed("/block dave"), [Do::Block { user: user("dave"), on: true }]);
    assert_eq!(talk.typed("/unblock dave"), [Do::Block { user: user("dave"), on: false }]);
    assert_eq!(talk.typed("/hide 3"), [Do::Hide { conversation: conversation(), cseq: Cseq::new(3) }]);
    assert_eq!(printed(talk.typed("/hide that")), ["! expected a message number: /history shows the numbers"]);
    let blocked = Update::Blocked { user: user("dave"), on: true };
    assert_eq!(printed(talk.event(blocked)), ["  ~ dave is blocked"]);
    let hidden = Update::Hidden { conversation: conversation(), cseq: Cseq::new(3) };
    assert_eq!(printed(talk.event(hidden)), ["  ~ message 3: (deleted)"]);
}

#[test]
fn what_a_snapshot_does_not_show_of_the_group_one_is_turned_to_is_counted() {
    let mut talk = alice_in_team();
    let conversations = vec![view(team(), "team", 2).into()];
    let snapshot = (conversations, None);
    let reset = reset_to(WhyFresh::Trimmed, snapshot);
    assert_eq!(printed(talk.event(reset)), ["2 unread in [team]: /group team"]);
}

#[test]
fn the_last_messages_of_a_big_group_name_it_after_one_has_gone() {
    let mut talk = alice_in_team();
    talk.event(changed("alice", MemberChange::Remove, "bob"));
    assert_eq!(printed(talk.event(in_team("bob", 1, "bye"))), ["[team] bob: bye"]);
    assert!(talk.find_group("team").is_err());
}

#[test]
fn a_message_that_is_refused_is_told_of_once() {
    let (mut talk, mid) = (alice_in_team(), MessageId::from_u128(1));
    let failed = || Update::SendFailed { mid, to: team().into(), why: cell_client::SendFailure::TooLarge };
    talk.in_outbox(mid, conversation(), "hi".into());
    assert_eq!(talk.not_sent(mid, "no").len(), 1);
    assert!(talk.event(failed()).is_empty());
    assert_eq!(alice_in_team().event(failed()).len(), 1, "one of an earlier run has no other way");
}

fn renamed(name: &str, by: Option<&str>) -> Update {
    Update::Notice(Notice::Rename { conv: team(), name: name.into(), by: by.map(user), ts: Timestamp::from_millis(0) })
}

#[test]
fn a_rename_is_printed_and_the_chat_uses_the_new_name() {
    let mut talk = alice_in_team();
    assert_eq!(printed(talk.heard(renamed("crew", Some("bob")))), ["[team] bob renamed the group to crew"]);
    assert_eq!(talk.prompt(), "[crew]> ");
    assert_eq!(printed(talk.event(in_team("bob", 1, "hi"))), ["[crew] bob: hi"]);
    assert_eq!((talk.find_group("crew"), talk.find_group("team").ok()), (Ok(team()), None));
    assert_eq!(printed(talk.heard(renamed("a\x1bb", None))), ["[crew] the group was renamed to a b"]);
    assert!(talk.heard(renamed("a\x1bb", None)).is_empty());
}

#[test]
fn a_late_rename_does_not_bring_back_a_group_that_the_user_has_left() {
    let mut talk = alice_in_team();
    talk.left(team());
    talk.heard(renamed("crew", None));
    assert!(talk.find_group("crew").is_err());
}

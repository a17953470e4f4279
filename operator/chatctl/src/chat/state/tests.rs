//! Tests of the lines that the user sees.

use std::time::Duration;

use cell_client::{Conversation, MemberChange, MemberRole, Message, Timestamp, Update, to_body};

use super::*;

impl ChatState {
    /// Only the client can construct most updates, so the tests convert events.
    fn event(&mut self, event: Update) -> Vec<Effect> {
        self.on_update(event)
    }
}

fn user(name: &str) -> UserId {
    name.parse().unwrap()
}

fn conversation() -> ConversationId {
    ConversationId::direct(&user("alice"), &user("bob"))
}

fn alice_with_bob() -> ChatState {
    ChatState::new(user("alice"), Some(user("bob")))
}

fn message(from: &str, cseq: u64, text: &str) -> Message {
    Message::new(conversation(), Cseq::new(cseq), user(from), Timestamp::from_millis(0), Some(to_body(text).unwrap()))
        .with(|it| it.mid = Some(MessageId::from_u128(u128::from(cseq))))
}

fn sent(chat: &mut ChatState, number: u64, text: &str) -> Vec<Effect> {
    let mid = MessageId::from_u128(u128::from(number));
    chat.on_queued(mid, conversation(), text.to_owned());
    let (cseq, ts) = (Cseq::new(number), Timestamp::from_millis(0));
    chat.on_sent(mid, Sent { mid, conversation: conversation(), cseq, ts })
}

fn printed(effects: Vec<Effect>) -> Vec<String> {
    let line = |effect| match effect {
        Effect::Print(line) => Some(line),
        Effect::Error(why) => Some(format!("! {why}")),
        _ => None,
    };
    effects.into_iter().filter_map(line).collect()
}

#[test]
fn a_plain_line_goes_to_the_selected_peer() {
    let mut chat = ChatState::new(user("alice"), None);
    assert_eq!(printed(chat.on_line("hello")), ["! no conversation selected: use /to USER or /group NAME"]);
    assert_eq!(printed(chat.on_line("/to bob")), ["talking to bob"]);
    assert_eq!(chat.on_line(" hello there "), [Effect::Send { to: user("bob").into(), text: "hello there".into() }]);
    assert_eq!(chat.prompt(), "bob> ");
}

#[test]
fn commands_are_never_sent_as_text() {
    let mut chat = alice_with_bob();
    assert_eq!(chat.on_line("/quit"), [Effect::Quit]);
    assert_eq!(chat.on_line("/list"), [Effect::ShowList]);
    assert_eq!(chat.on_line("/history"), [Effect::ShowHistory { conversation: conversation() }]);
    assert!(printed(chat.on_line("/qiut"))[0].starts_with("! unknown command /qiut"));
    assert!(chat.on_line("   ").is_empty());
}

#[test]
fn an_own_message_is_ticked_when_sent_delivered_and_read_once_each() {
    let mut chat = alice_with_bob();
    assert_eq!(printed(sent(&mut chat, 1, "hi")), ["  ✓ hi"]);
    let delivered = |upto| Update::Delivered { conversation: conversation(), user: user("bob"), upto: Cseq::new(upto) };
    assert_eq!(printed(chat.event(delivered(1))), ["  ✓✓ hi"]);
    assert!(chat.event(delivered(1)).is_empty());
    let read = Update::Read { conversation: conversation(), user: user("bob"), upto: Cseq::new(1) };
    assert_eq!(printed(chat.event(read.clone())), ["  ✓✓ (read) hi"]);
    assert!(chat.event(delivered(1)).is_empty() && chat.event(read).is_empty());
}

#[test]
fn receipts_that_overtake_the_acknowledgement_are_shown_after_it() {
    let mut chat = alice_with_bob();
    let mid = MessageId::from_u128(7);
    chat.on_queued(mid, conversation(), "hi".to_owned());
    let (conversation, upto) = (conversation(), Cseq::new(1));
    assert!(chat.event(Update::Delivered { conversation, user: user("bob"), upto }).is_empty());
    assert!(chat.event(Update::Read { conversation, user: user("bob"), upto }).is_empty());
    let answer = Sent { mid, conversation, cseq: upto, ts: Timestamp::from_millis(0) };
    assert_eq!(printed(chat.on_sent(mid, answer)), ["  ✓ hi", "  ✓✓ hi", "  ✓✓ (read) hi"]);
    assert_eq!(printed(sent(&mut chat, 2, "again")), ["  ✓ again"]);
}

#[test]
fn own_read_receipts_are_ignored() {
    let mut chat = alice_with_bob();
    sent(&mut chat, 1, "hi");
    let own = Update::Read { conversation: conversation(), user: user("alice"), upto: Cseq::new(1) };
    assert!(chat.event(own).is_empty());
}

#[test]
fn a_message_from_the_peer_is_shown_and_marked_read() {
    let mut chat = alice_with_bob();
    let effects = chat.event(Update::Message(message("bob", 4, "hello")));
    assert_eq!(
        effects,
        [Effect::Print("bob: hello".into()), Effect::MarkRead { conversation: conversation(), upto: Cseq::new(4) }]
    );
}

#[test]
fn a_message_from_another_user_is_marked_read_only_once_selected() {
    let mut chat = ChatState::new(user("alice"), Some(user("carol")));
    assert_eq!(chat.event(Update::Message(message("bob", 4, "hello"))), [Effect::Print("bob: hello".into())]);
    assert!(chat.on_line("/to bob").contains(&Effect::MarkRead { conversation: conversation(), upto: Cseq::new(4) }));
}

#[test]
fn own_messages_are_echoed_only_from_other_devices() {
    let mut chat = alice_with_bob();
    sent(&mut chat, 1, "hi");
    assert!(chat.event(Update::Message(message("alice", 1, "hi"))).is_empty());
    chat.on_queued(MessageId::from_u128(2), conversation(), "before its answer".into());
    assert!(chat.event(Update::Message(message("alice", 2, "before its answer"))).is_empty());
    assert_eq!(printed(chat.event(Update::Message(message("alice", 3, "phone")))), ["alice: phone"]);
}

#[test]
fn a_late_echo_of_a_typed_message_is_not_shown() {
    let mut chat = alice_with_bob();
    (1..=TRACKED_MAX as u64 + 1).for_each(|number| drop(sent(&mut chat, number, "hi")));
    assert_eq!(printed(chat.event(Update::Message(message("alice", 1, "hi")))), [""; 0]);
}

/// A large group sends the whole message again for each reaction to it.
#[test]
fn an_edit_is_shown_once_however_often_its_message_changes_otherwise() {
    let mut chat = alice_with_bob();
    let revised = |rev| message("bob", 7, "new").with(|it| it.rev = rev);
    chat.event(Update::Message(revised(1)));
    let lines = [1, 2, 2, 3].map(|rev| printed(chat.event(Update::Changed(revised(rev)))).len());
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
fn unread_messages_are_shown_when_their_conversation_is_selected() {
    let mut chat = ChatState::new(user("alice"), None);
    let reset = reset_to(WhyFresh::New, two_unread_from_bob());
    assert_eq!(printed(chat.event(reset)), ["2 unread from bob: /to bob"]);
    let conversation = conversation();
    let effects = [Effect::ShowHistory { conversation }, Effect::MarkRead { conversation, upto: Cseq::new(2) }];
    assert_eq!(chat.on_line("/to bob")[1..], effects);
    assert_eq!(chat.on_line("/to bob")[1..], effects[1..]);
}

#[test]
fn a_reset_shows_nothing_twice() {
    let mut chat = alice_with_bob();
    let reset = |why| reset_to(why, two_unread_from_bob());
    assert_eq!(printed(chat.event(reset(WhyFresh::New))), ["bob: one", "bob: two"]);
    assert!(chat.event(reset(WhyFresh::New)).is_empty());
    assert!(chat.event(reset(WhyFresh::Trimmed)).is_empty());
}

#[test]
fn numbers_reused_after_a_recovery_are_new_messages() {
    let mut chat = alice_with_bob();
    chat.event(Update::Message(message("bob", 1, "lost")));
    sent(&mut chat, 2, "lost, too");
    let snapshot = (Vec::new(), None);
    chat.event(reset_to(WhyFresh::Epoch, snapshot));
    assert_eq!(printed(chat.event(Update::Message(message("bob", 1, "anew")))), ["bob: anew"]);
    let read = Update::Read { conversation: conversation(), user: user("bob"), upto: Cseq::new(2) };
    assert_eq!(chat.event(read), [], "nobody has read what was lost");
}

#[test]
fn a_strangers_group_takes_neither_the_number_nor_the_name_of_another() {
    let mut chat = ChatState::new(user("alice"), None);
    let strange = |mid, name| view(ConversationId::group(&user("mallory"), MessageId::from_u128(mid)), name, 0);
    chat.on_list(&[view(team(), "team", 0), strange(1, "1")]);
    chat.on_line("/group 1");
    assert_eq!(chat.selected(), Some(team()));

    let mut chat = ChatState::new(user("alice"), None);
    let (conversations, next) = (vec![strange(2, "team")], Some("more".to_owned()));
    let snapshot = (conversations, next);
    chat.event(reset_to(WhyFresh::New, snapshot));
    assert_eq!(chat.on_line("/group team"), [Effect::FindGroup { name: "team".into() }]);
    assert_eq!(printed(chat.on_group_lookup("team", &[strange(2, "team")])), ["talking to [team]"]);
}

#[test]
fn a_group_that_the_snapshot_leaves_out_has_its_name() {
    let mut chat = ChatState::new(user("alice"), None);
    let (conversations, next) = (Vec::new(), Some("more".to_owned()));
    let snapshot = (conversations, next);
    assert_eq!(chat.event(reset_to(WhyFresh::New, snapshot)), [Effect::LoadGroupNames]);
    assert_eq!(chat.on_names(&[view(team(), "team", 0)]), []);
    let posted = message("bob", 1, "hi").with(|it| it.conversation = team());
    assert_eq!(printed(chat.event(Update::Message(posted))), ["[team] bob: hi"]);
}

#[test]
fn a_disconnect_and_a_reconnect_are_each_reported_once() {
    let mut chat = alice_with_bob();
    let lost = || Update::Reconnecting { after: Duration::ZERO, why: "refused".into() };
    assert_eq!(printed(chat.event(Update::Live)), ["connected"]);
    assert_eq!(printed(chat.event(lost())), ["reconnecting… (refused)"]);
    assert!(chat.event(lost()).is_empty());
    assert_eq!(printed(chat.event(Update::Live)), ["connected again"]);
}

fn team() -> ConversationId {
    ConversationId::group(&user("alice"), MessageId::from_u128(1))
}

fn view(group: ConversationId, name: &str, head: u64) -> Conversation {
    Conversation::new(group).with(|it| {
        it.name = Some(name.into());
        it.members = Some(3);
        it.head = Cseq::new(head);
    })
}

fn in_team(from: &str, cseq: u64, text: &str) -> Update {
    Update::Message(message(from, cseq, text).with(|it| it.conversation = team()))
}

/// Alice, with her group selected.
fn alice_in_team() -> ChatState {
    let mut chat = ChatState::new(user("alice"), None);
    assert_eq!(printed(chat.on_created(team(), "team".into())), ["talking to [team]"]);
    chat
}

fn changed(who: &str, change: MemberChange, by: &str) -> Update {
    let (conversation, role, ts) = (team(), Some(MemberRole::Admin), Timestamp::from_millis(0));
    Update::Member { conversation, user: user(who), change, role, by: user(by), ts }
}

#[test]
fn an_unacknowledged_message_delays_only_its_own_conversation() {
    let mut chat = alice_in_team();
    chat.on_queued(MessageId::from_u128(1), conversation(), "hi".into());
    assert_eq!([Some(team()), Some(conversation()), None].map(|to| chat.is_all_sent(to)), [true, false, false]);
}

#[test]
fn a_group_missing_from_a_complete_snapshot_releases_its_name() {
    let mut chat = alice_in_team();
    let other = view(ConversationId::group(&user("bob"), MessageId::from_u128(2)), "team", 0);
    let (id, conversations) = (other.id, vec![other]);
    let snapshot = (conversations, None);
    chat.event(reset_to(WhyFresh::Trimmed, snapshot));
    assert_eq!(chat.find_group("team"), Ok(id));
}

#[test]
fn a_created_group_is_selected() {
    let mut chat = ChatState::new(user("alice"), None);
    let users = vec![user("bob"), user("carol")];
    assert_eq!(chat.on_line("/make team bob  carol"), [Effect::CreateGroup { name: "team".into(), users }]);
    assert_eq!(printed(chat.on_line("/make")), ["! a group needs a name: /make NAME USER…"]);
    let mut chat = alice_in_team();
    assert_eq!(chat.prompt(), "[team]> ");
    assert_eq!(chat.on_line("hello"), [Effect::Send { to: team().into(), text: "hello".into() }]);
}

#[test]
fn a_group_message_names_its_group_and_is_marked_read_if_selected() {
    let mut chat = alice_in_team();
    let read = |upto| Effect::MarkRead { conversation: team(), upto: Cseq::new(upto) };
    assert_eq!(chat.event(in_team("bob", 1, "hi")), [Effect::Print("[team] bob: hi".into()), read(1)]);
    chat.on_line("/to bob");
    assert_eq!(chat.event(in_team("carol", 2, "ho")), [Effect::Print("[team] carol: ho".into())]);
    assert!(chat.on_line("/group team").contains(&read(2)));
}

#[test]
fn a_group_is_selected_by_name_or_list_number() {
    let mut chat = ChatState::new(user("alice"), None);
    let second = ConversationId::group(&user("bob"), MessageId::from_u128(2));
    assert_eq!(chat.on_line("/group team"), [Effect::FindGroup { name: "team".into() }]);
    assert_eq!(
        printed(chat.on_group_lookup("team", &[])),
        ["! no group is called \"team\": /list shows names and numbers"]
    );
    assert_eq!(printed(chat.on_group_lookup("team", &[view(team(), "team", 0)])), ["talking to [team]"]);
    let list = chat.on_list(&[view(team(), "the team", 2), view(second, "7", 0)]);
    assert_eq!(printed(list), ["— 2 conversations —", "1 [the team] (2 unread)  ", "2 [7] (0 unread)  "]);
    for (typed, group) in [("the team", team()), ("1", team()), ("2", second), ("7", second)] {
        chat.on_line(&format!("/group {typed}"));
        assert_eq!(chat.selected(), Some(group), "{typed}");
    }
    chat.on_list(&[view(team(), "team", 2), view(second, "team", 0)]);
    assert!(printed(chat.on_group_lookup("team", &[]))[0].starts_with("! several groups are called team"));
    assert!(printed(chat.on_group_lookup("3", &[]))[0].starts_with("! no group is called"));
}

#[test]
fn group_commands_need_a_selected_group() {
    let mut chat = alice_in_team();
    let (group, users) = (team(), vec![user("dave")]);
    assert_eq!(chat.on_line("/invite dave"), [Effect::AddMembers { group, users: users.clone() }]);
    assert_eq!(chat.on_line("/remove dave"), [Effect::RemoveMembers { group, users }]);
    assert_eq!(chat.on_line("/members"), [Effect::ShowMembers { group }]);
    assert_eq!(chat.on_line("/leave"), [Effect::LeaveGroup { group }]);
    assert_eq!(chat.on_line("/history"), [Effect::ShowHistory { conversation: group }]);
    assert_eq!(printed(chat.on_line("/invite")), ["! specify at least one user"]);
    chat.on_line("/to bob");
    for command in ["/invite dave", "/remove dave", "/members", "/leave"] {
        assert_eq!(printed(chat.on_line(command)), ["! no group selected: use /group NAME"]);
    }
}

#[test]
fn membership_changes_are_printed() {
    let mut chat = alice_in_team();
    for (event, line) in [
        (changed("dave", MemberChange::Add, "alice"), "[team] alice added dave"),
        (changed("dave", MemberChange::Role, "alice"), "[team] alice changed the role of dave to admin"),
        (changed("carol", MemberChange::Remove, "dave"), "[team] dave removed carol"),
        (changed("bob", MemberChange::Leave, "bob"), "[team] bob left"),
    ] {
        assert_eq!(printed(chat.event(event)), [line]);
    }
}

#[test]
fn leaving_is_reported_once_and_clears_the_selection() {
    let mut chat = alice_in_team();
    assert_eq!(printed(chat.on_left(team())), ["you left [team]"]);
    assert!(chat.event(changed("alice", MemberChange::Leave, "alice")).is_empty());
    assert_eq!(printed(chat.on_line("hello")), ["! no conversation selected: use /to USER or /group NAME"]);

    let mut chat = alice_in_team();
    assert_eq!(printed(chat.event(changed("alice", MemberChange::Remove, "bob"))), ["[team] bob removed alice"]);
    assert_eq!(chat.prompt(), "> ");
}

#[test]
fn a_new_member_is_notified_and_sees_the_unread_count() {
    let mut chat = ChatState::new(user("dave"), None);
    let invited = Update::Conversation(view(team(), "team", 0));
    assert_eq!(printed(chat.event(invited.clone())), ["you are in [team]: /group team"]);
    assert!(chat.event(invited).is_empty());
    let snapshot = (vec![view(team(), "team", 2)], None);
    let reset = reset_to(WhyFresh::New, snapshot);
    assert_eq!(printed(chat.event(reset)), ["2 unread in [team]: /group team"]);
}

#[test]
fn user_settings_are_requested_and_shown_once_applied() {
    let mut chat = alice_with_bob();
    assert_eq!(chat.on_line("/block dave"), [Effect::Block { user: user("dave"), on: true }]);
    assert_eq!(chat.on_line("/unblock dave"), [Effect::Block { user: user("dave"), on: false }]);
    assert_eq!(chat.on_line("/hide 3"), [Effect::Hide { conversation: conversation(), cseq: Cseq::new(3) }]);
    assert_eq!(printed(chat.on_line("/hide that")), ["! expected a message number: /history shows the numbers"]);
    let blocked = Update::Blocked { user: user("dave"), on: true };
    assert_eq!(printed(chat.event(blocked)), ["  ~ dave is blocked"]);
    let hidden = Update::Hidden { conversation: conversation(), cseq: Cseq::new(3) };
    assert_eq!(printed(chat.event(hidden)), ["  ~ message 3: (deleted)"]);
}

#[test]
fn unread_messages_missing_from_a_snapshot_of_the_selected_group_are_counted() {
    let mut chat = alice_in_team();
    let conversations = vec![view(team(), "team", 2)];
    let snapshot = (conversations, None);
    let reset = reset_to(WhyFresh::Trimmed, snapshot);
    assert_eq!(printed(chat.event(reset)), ["2 unread in [team]: /group team"]);
}

#[test]
fn the_last_messages_of_a_large_group_name_it_after_leaving() {
    let mut chat = alice_in_team();
    chat.event(changed("alice", MemberChange::Remove, "bob"));
    assert_eq!(printed(chat.event(in_team("bob", 1, "bye"))), ["[team] bob: bye"]);
    assert!(chat.find_group("team").is_err());
}

#[test]
fn a_refused_message_is_reported_once() {
    let (mut chat, mid) = (alice_in_team(), MessageId::from_u128(1));
    let failed = || Update::SendFailed { mid, to: team().into(), why: cell_client::SendFailure::TooLarge };
    chat.on_queued(mid, conversation(), "hi".into());
    assert_eq!(chat.on_send_failed(mid, "no").len(), 1);
    assert!(chat.event(failed()).is_empty());
    assert_eq!(alice_in_team().event(failed()).len(), 1, "one of an earlier run has no other way");
}

fn renamed(name: &str, by: Option<&str>) -> Update {
    Update::Notice(Notice::Rename { conv: team(), name: name.into(), by: by.map(user), ts: Timestamp::from_millis(0) })
}

#[test]
fn a_rename_is_printed_and_the_chat_uses_the_new_name() {
    let mut chat = alice_in_team();
    assert_eq!(printed(chat.on_update(renamed("crew", Some("bob")))), ["[team] bob renamed the group to crew"]);
    assert_eq!(chat.prompt(), "[crew]> ");
    assert_eq!(printed(chat.event(in_team("bob", 1, "hi"))), ["[crew] bob: hi"]);
    assert_eq!((chat.find_group("crew"), chat.find_group("team").ok()), (Ok(team()), None));
    assert_eq!(printed(chat.on_update(renamed("a\x1bb", None))), ["[crew] the group was renamed to a b"]);
    assert!(chat.on_update(renamed("a\x1bb", None)).is_empty());
}

#[test]
fn a_late_rename_does_not_bring_back_a_group_that_the_user_has_left() {
    let mut chat = alice_in_team();
    chat.on_left(team());
    chat.on_update(renamed("crew", None));
    assert!(chat.find_group("crew").is_err());
}

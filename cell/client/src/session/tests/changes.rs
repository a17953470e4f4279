//! Tests of the order between a conversation's changes and its messages.

use cell_types::{MemberRole, Ttl};

use super::*;

fn team() -> ConversationId {
    ConversationId::group(&user("alice"), MessageId::from_u128(1))
}

fn send_to_team(rig: &mut Rig, request: RequestId) {
    rig.input(Input::Send { request, to: team().into(), body: to_body("among us").unwrap(), re: None });
}

fn add(rig: &mut Rig, request: RequestId, member: &str) {
    let (mid, users) = (MessageId::from_u128(request.into()), vec![user(member)]);
    rig.input(Input::Query { request, command: Command::AddMembers { mid, conversation: Ok(team()), users } });
}

fn remove(rig: &mut Rig, request: RequestId) {
    let (mid, users) = (MessageId::from_u128(request.into()), vec![user("eve")]);
    rig.input(Input::Query { request, command: Command::RemoveMembers { mid, conversation: Ok(team()), users } });
}

/// Responds to all commands, round by round, until the session sends no more. Returns the commands of each round.
fn rounds(rig: &mut Rig) -> Vec<String> {
    let mut rounds = Vec::new();
    loop {
        let mut round = Vec::new();
        for frame in std::mem::take(&mut rig.frames) {
            let ClientMessage::Command { id, command } = frame.message else { continue };
            round.extend(format!("{command:?}").split(' ').next().map(str::to_owned));
            match command {
                Command::Send { .. } => rig.ok(id, 1),
                _ => rig.server([ServerFrame::Answer { id, answer: Answer::Done }]),
            }
        }
        if round.is_empty() {
            return rounds;
        }
        rounds.push(round.join(" "));
    }
}

#[test]
fn an_added_member_gets_only_later_messages() {
    let mut rig = Rig::live(9);
    send_to_team(&mut rig, 1);
    add(&mut rig, 2, "eve");
    send_to_team(&mut rig, 3);
    rig.send(4, "bob");
    remove(&mut rig, 5);
    assert_eq!(rounds(&mut rig), ["Send Send", "AddMembers", "RemoveMembers Send"]);
}

#[test]
fn a_removal_waits_for_no_message_and_later_ones_wait_for_it_on_every_connection() {
    let mut rig = Rig::live(9);
    send_to_team(&mut rig, 1);
    remove(&mut rig, 2);
    send_to_team(&mut rig, 3);
    rig.close(None);
    rig.clear();
    rig.connect();
    rig.server([welcome("k1", None), live(9)]);
    assert_eq!(rounds(&mut rig), ["RemoveMembers Send", "Send"]);
}

#[test]
fn a_removal_does_not_wait_for_others_to_be_added() {
    let mut rig = Rig::live(9);
    send_to_team(&mut rig, 1);
    add(&mut rig, 2, "carol");
    remove(&mut rig, 3);
    assert_eq!(rounds(&mut rig), ["Send RemoveMembers", "AddMembers"]);
}

#[test]
fn a_timer_counts_for_the_messages_after_it_however_they_name_their_conversation() {
    let mut rig = Rig::live(9);
    let timer = |request, ttl| Input::Query {
        request,
        command: Command::SetTimer { conversation: Ok(conversation("bob")), ttl, mid: None },
    };
    rig.input(timer(1, Some(Ttl::try_from(60_000).unwrap())));
    rig.send(2, "bob");
    rig.input(timer(3, None));
    rig.send(4, "bob");
    assert_eq!(rounds(&mut rig), ["SetTimer", "Send", "SetTimer", "Send"]);
}

#[test]
fn messages_are_sent_after_a_refused_change_and_nothing_waits_for_a_leave() {
    let mut rig = Rig::live(9);
    add(&mut rig, 1, "eve");
    rig.input(Input::Query { request: 2, command: Command::Leave { mid: None, conversation: Ok(team()) } });
    send_to_team(&mut rig, 3);
    rig.clear();
    rig.refuse(1, ErrorCode::NotFound, None);
    assert_eq!(rounds(&mut rig), ["Send", "Leave"]);
}

#[test]
fn leaving_waits_for_what_was_sent_to_the_group() {
    let mut rig = Rig::live(9);
    rig.close(None);
    send_to_team(&mut rig, 1);
    rig.input(Input::Query { request: 2, command: Command::Leave { mid: None, conversation: Ok(team()) } });
    rig.connect();
    rig.server([welcome("k1", None)]);
    rig.server([live(9)]);
    assert_eq!(rounds(&mut rig), ["Send", "Leave"]);
}

#[test]
fn pins_renames_and_clears_keep_their_place_among_sends() {
    let (conversation, mid, cseq) = (Ok(team()), MessageId::from_u128(2), Cseq::new(1));
    for (command, name) in [
        (Command::Pin { conversation, cseq, on: true, mid: None }, "Pin"),
        (Command::Rename { mid, conversation, name: "crew".into() }, "Rename"),
        (Command::Clear { conversation, upto: cseq }, "Clear"),
    ] {
        let mut rig = Rig::live(9);
        send_to_team(&mut rig, 1);
        rig.input(Input::Query { request: 2, command });
        send_to_team(&mut rig, 3);
        assert_eq!(rounds(&mut rig), ["Send", name, "Send"]);
    }
}

#[test]
fn a_deletion_and_a_query_neither_wait_for_sends_nor_delay_them() {
    let (mut rig, conversation) = (Rig::live(9), Ok(team()));
    send_to_team(&mut rig, 1);
    rig.input(Input::Query { request: 2, command: Command::Delete { conversation, cseq: Cseq::new(1) } });
    rig.input(Input::Query { request: 3, command: Command::Pins { conversation } });
    send_to_team(&mut rig, 4);
    assert_eq!(rounds(&mut rig), ["Send Delete Pins Send"]);
}

#[test]
fn an_owner_leaves_only_after_the_transfer_of_ownership() {
    let (mut rig, conversation) = (Rig::live(9), Ok(team()));
    add(&mut rig, 1, "eve");
    let command = Command::ChangeRole { mid: None, conversation, user: user("eve"), role: MemberRole::Owner };
    rig.input(Input::Query { request: 2, command });
    rig.input(Input::Query { request: 3, command: Command::Leave { mid: None, conversation } });
    assert_eq!(rounds(&mut rig), ["AddMembers", "ChangeRole", "Leave"]);
}

#[test]
fn a_change_above_the_feature_level_fails_with_the_reason_and_is_not_retried() {
    let mut rig = Rig::live(9);
    let command = Command::Pin { conversation: Ok(team()), cseq: Cseq::new(1), on: true, mid: None };
    rig.input(Input::Query { request: 1, command });
    send_to_team(&mut rig, 2);
    rig.clear();
    let message = "pin needs feature level 2";
    let frame = ErrorFrame::new(Some(1), ErrorCode::Unavailable, None, message.into());
    rig.server([ServerFrame::Error(frame)]);
    let [(1, Err(error))] = &rig.answers[..] else { panic!("{:?}", rig.answers) };
    let refusal = error.refusal().unwrap();
    assert_eq!((refusal.name.as_str(), refusal.message.as_str(), refusal.retry_after), ("unavailable", message, None));
    assert_eq!(rounds(&mut rig), ["Send"]);
    rig.close(None);
    rig.connect();
    rig.server([welcome("k1", None), live(9)]);
    assert_eq!(rounds(&mut rig), [""; 0]);
}

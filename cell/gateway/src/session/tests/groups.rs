//! Group commands: their routing, their order, and which ones the gateway answers itself.

use cell_protocol::MemberView;
use cell_types::{GroupHistory, MemberRole, MessageId};

use super::*;

fn mid(number: u128) -> MessageId {
    MessageId::from_u128(number)
}

/// The group that alice creates with her first `mid`.
fn group() -> ConversationId {
    ConversationId::group(&user("alice"), mid(1))
}

fn forwarded(fixture: &mut Fixture, mut command: Value) -> Vec<(PlacementKey, HomeCommand)> {
    command["id"] = json!(5);
    fixture.text(&command.to_string());
    let commands = fixture.home_messages().into_iter().filter_map(|(to, message)| match message {
        ToHome::Command { command, .. } => Some((to, command)),
        _ => None,
    });
    commands.collect()
}

#[test]
fn every_command_of_a_group_goes_to_the_groups_home() {
    let (conv, conversation) = (group().to_string(), group());
    let users = vec![user("bob"), user("carol")];
    for (command, expected) in [
        (
            json!({"t": "mk", "mid": mid(1).to_string(), "name": "team", "users": ["bob", "carol"]}),
            HomeCommand::Client(cell_protocol::Command::MakeGroup {
                mid: mid(1),
                name: "team".into(),
                users: users.clone(),
                history: GroupHistory::Join,
            }),
        ),
        (
            json!({"t": "add", "mid": mid(2).to_string(), "conv": conv, "users": ["bob", "carol"]}),
            HomeCommand::Client(cell_protocol::Command::AddMembers {
                conversation: Ok(conversation),
                mid: mid(2),
                users: users.clone(),
            }),
        ),
        (
            json!({"t": "remove", "mid": mid(3).to_string(), "conv": conv, "users": ["bob", "carol"]}),
            HomeCommand::Client(cell_protocol::Command::RemoveMembers {
                conversation: Ok(conversation),
                mid: mid(3),
                users,
            }),
        ),
        (
            json!({"t": "leave", "conv": conv}),
            HomeCommand::Client(cell_protocol::Command::Leave { conversation: Ok(conversation), mid: None }),
        ),
        (
            json!({"t": "leave", "mid": mid(4).to_string(), "conv": conv}),
            HomeCommand::Client(cell_protocol::Command::Leave { conversation: Ok(conversation), mid: Some(mid(4)) }),
        ),
        (
            json!({"t": "role", "conv": conv, "user": "bob", "role": "admin"}),
            HomeCommand::Client(cell_protocol::Command::ChangeRole {
                conversation: Ok(conversation),
                mid: None,
                user: user("bob"),
                role: MemberRole::Admin,
            }),
        ),
        (
            json!({"t": "role", "mid": mid(5).to_string(), "conv": conv, "user": "bob", "role": "admin"}),
            HomeCommand::Client(cell_protocol::Command::ChangeRole {
                conversation: Ok(conversation),
                mid: Some(mid(5)),
                user: user("bob"),
                role: MemberRole::Admin,
            }),
        ),
        (
            json!({"t": "members", "conv": conv}),
            HomeCommand::Client(cell_protocol::Command::Members { conversation: Ok(conversation), cursor: None }),
        ),
        (
            json!({"t": "members", "conv": conv, "cursor": "256"}),
            HomeCommand::Client(cell_protocol::Command::Members {
                conversation: Ok(conversation),
                cursor: Some("256".into()),
            }),
        ),
        (
            json!({"t": "receipts", "conv": conv, "cseq": 9, "cursor": "7"}),
            HomeCommand::Client(cell_protocol::Command::Receipts {
                conversation: Ok(conversation),
                cseq: Cseq::new(9),
                cursor: Some("7".into()),
            }),
        ),
    ] {
        let mut fixture = Fixture::live_at(0);
        assert_eq!(forwarded(&mut fixture, command.clone()), [(group().home(), expected)], "{command}");
    }
}

#[test]
fn invalid_group_commands_are_answered_by_the_gateway() {
    let conv = group().to_string();
    let many: Vec<String> = (0..257).map(|n| format!("u{n}")).collect();
    for (command, name) in [
        (json!({"t": "mk", "mid": mid(1).to_string(), "name": "team", "users": many}), "too_large"),
        (json!({"t": "add", "mid": mid(1).to_string(), "conv": conv, "users": many}), "too_large"),
        (json!({"t": "mk", "mid": mid(1).to_string(), "name": "", "users": []}), "bad_request"),
        (json!({"t": "leave", "conv": "no-such"}), "not_found"),
        (json!({"t": "members", "conv": conv, "cursor": "the next"}), "bad_request"),
        (json!({"t": "receipts", "conv": conv, "cseq": 1, "cursor": "-1"}), "bad_request"),
    ] {
        let mut fixture = Fixture::live_at(0);
        assert_eq!(forwarded(&mut fixture, command), []);
        assert_eq!(fixture.frames(), [format!("err 5 {name}")]);
        fixture.assert_open();
    }
}

#[test]
fn the_answers_of_a_groups_home_are_passed_on() {
    let conv = group().to_string();
    let members = vec![MemberView { user: user("alice"), role: MemberRole::Owner }];
    for (command, answer, expected) in [
        (
            json!({"t": "mk", "mid": mid(1).to_string(), "name": "team", "users": []}),
            Answer::Made { conversation: group() },
            json!({"t": "ok", "id": 5, "conv": conv}),
        ),
        (
            json!({"t": "members", "conv": conv}),
            Answer::Members { conversation: group(), members, next: Some("1".into()) },
            json!({"t": "members", "id": 5, "conv": conv, "members": [{"user": "alice", "role": "owner"}], "next": "1"}),
        ),
    ] {
        let mut fixture = Fixture::live_at(0);
        forwarded(&mut fixture, command);
        fixture.home(FromHome::Response { session: ID, request: RequestId(1), result: Ok(answer) });
        assert_eq!(fixture.raw_frames(), [expected]);
    }
}

fn leave(id: u32) -> String {
    json!({"t": "leave", "id": id, "conv": group().to_string()}).to_string()
}

fn members(id: u32) -> String {
    json!({"t": "members", "id": id, "conv": group().to_string()}).to_string()
}

fn send_to_group(id: u32) -> String {
    json!({"t": "send", "id": id, "to": {"conv": group().to_string()}, "mid": mid(id.into()).to_string(), "body": id})
        .to_string()
}

#[test]
fn lists_of_members_are_pages_of_which_two_are_asked_for_at_a_time() {
    let mut fixture = Fixture::live_at(0);
    fixture.text(&[members(1), history(2), members(3), leave(4)].join("\n"));
    assert_eq!(fixture.requests(), [1, 2, 4]);
    fixture.home(done(1));
    assert_eq!(fixture.requests(), [3]);
}

#[test]
fn a_change_of_a_group_keeps_its_place_among_the_sends_to_it() {
    let mut fixture = Fixture::live_at(0);
    fixture.text(&leave(1));
    fixture.home_messages();
    fixture.home(failed(1, ErrorCode::Unavailable, true));
    fixture.text(&[send_to_group(2), members(3)].join("\n"));
    assert_eq!(fixture.requests(), [3], "only a page overtakes it");
    fixture.advance(100);
    assert_eq!(fixture.requests(), [1]);
    fixture.home(done(1));
    assert_eq!(fixture.requests(), [2]);
}

#[test]
fn a_leave_keeps_its_id_however_often_it_is_sent_and_the_next_has_another() {
    let mut fixture = Fixture::live_at(0);
    fixture.text(&leave(1));
    fixture.home(failed(1, ErrorCode::Unavailable, true));
    fixture.advance(100);
    fixture.reset(&[group().home()]);
    fixture.home(done(1));
    fixture.text(&leave(1));
    let names = fixture.home_messages().into_iter().filter_map(|(_, message)| match message {
        ToHome::Command { trace, .. } => Some(trace.as_mid()),
        _ => None,
    });
    assert_eq!(names.collect::<Vec<_>>(), [1, 1, 1, 2].map(|request| mid((7 << 64) | request)));
}

#[test]
fn a_change_is_never_in_flight_together_with_sends_or_another_change() {
    let mut fixture = Fixture::live_at(0);
    fixture
        .text(&[send_to_group(1), send_to_group(2), leave(3), leave(4), send_to_group(5), send_to_group(6)].join("\n"));
    let turns: [&[u64]; 4] = [&[1, 2], &[3], &[4], &[5, 6]];
    for turn in turns {
        assert_eq!(fixture.requests(), turn);
        turn.iter().for_each(|request| fixture.home(done(*request)));
    }
}

#[test]
fn a_send_that_waited_for_a_change_is_dispatched_when_that_times_out() {
    let mut fixture = Fixture::live_at(0);
    fixture.text(&leave(1));
    fixture.advance(5_000);
    fixture.text(&send_to_group(2));
    assert_eq!(fixture.requests(), [1]);
    fixture.advance(5_000);
    assert_eq!((fixture.frames(), fixture.requests()), (vec!["err 1 unavailable".to_owned()], vec![2]));
}

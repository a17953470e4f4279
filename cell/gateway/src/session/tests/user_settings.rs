//! User settings, which are decided by either the conversation's home or the user's own.

use cell_protocol::PageMore;

use super::*;

fn forwarded(fixture: &mut Fixture) -> Vec<(PlacementKey, HomeCommand)> {
    let forwarded = fixture.home_messages().into_iter().filter_map(|(to, message)| match message {
        ToHome::Command { command, .. } => Some((to, command)),
        _ => None,
    });
    forwarded.collect()
}

#[test]
fn each_command_goes_to_the_home_that_decides_it() {
    let (conv, conversation) = (with_bob().to_string(), with_bob());
    let block = |on| HomeCommand::Client(cell_protocol::Command::Block { user: user("bob"), on, mid: None });
    for (mut command, home, expected) in [
        (json!({"t": "block", "user": "bob"}), conversation.home(), block(true)),
        (json!({"t": "unblock", "user": "bob"}), conversation.home(), block(false)),
        (
            json!({"t": "hide", "conv": conv, "cseq": 9}),
            conversation.home(),
            HomeCommand::Client(cell_protocol::Command::Hide { conversation: Ok(conversation), cseq: Cseq::new(9) }),
        ),
        (
            json!({"t": "set", "conv": conv, "mute_until": START.as_millis()}),
            key("alice"),
            HomeCommand::Client(cell_protocol::Command::Arrange {
                conversation: Ok(conversation),
                mute_until: Some(START),
                archived: None,
                marked: None,
                mid: None,
                notify: None,
            }),
        ),
    ] {
        let mut fixture = Fixture::live_at(0);
        command["id"] = json!(5);
        fixture.text(&command.to_string());
        assert_eq!(forwarded(&mut fixture), [(home, expected)], "{command}");
    }
}

#[test]
fn only_the_conversations_home_can_reject_a_set_from_a_non_member() {
    let conversation = ConversationId::group(&user("alice"), cell_types::MessageId::from_u128(1));
    for is_member in [true, false] {
        let mut fixture = Fixture::live_at(0);
        fixture.text(&json!({"t": "set", "id": 5, "conv": conversation.to_string(), "archived": true}).to_string());
        let set = forwarded(&mut fixture);
        fixture.home(failed(1, ErrorCode::NotFound, false));
        let probe = [(
            conversation.home(),
            HomeCommand::Client(cell_protocol::Command::History {
                conversation: Ok(conversation),
                page: cell_protocol::Page::Newest,
                limit: Some(1),
            }),
        )];
        assert_eq!(forwarded(&mut fixture), probe);
        fixture.reset(&[conversation.home()]);
        assert_eq!(forwarded(&mut fixture), probe, "it may be lost");
        fixture.home(failed(1, ErrorCode::NotFound, false));
        assert!(fixture.frames().is_empty(), "that answers a repeat of the `set`");
        let wire_id = 1 | 1 << 63;
        if is_member {
            let page =
                Answer::Page { conversation, messages: Vec::new(), more: PageMore::OneWay(false), notices: Vec::new() };
            fixture.home(FromHome::Response { session: ID, request: RequestId(wire_id), result: Ok(page) });
            fixture.advance(100);
            assert_eq!(forwarded(&mut fixture), set);
            fixture.home(done(1));
        } else {
            fixture.home(failed(wire_id, ErrorCode::NotFound, false));
        }
        assert_eq!(fixture.frames(), [if is_member { "ok 5" } else { "err 5 not_found" }]);
    }
}

#[test]
fn a_send_or_a_change_waits_only_for_a_set_of_its_own_conversation() {
    let group = ConversationId::group(&user("alice"), cell_types::MessageId::from_u128(1));
    assert_eq!(with_bob().home(), key("alice"), "else the send would not wait anyway");
    assert_ne!(group.home(), key("alice"));
    let delete = json!({"t": "del", "id": 6, "conv": with_bob().to_string(), "cseq": 1}).to_string();
    let later = [send(6, "bob"), delete, json!({"t": "block", "id": 6, "user": "bob"}).to_string()];
    let cases = later.iter().flat_map(|later| [(later, group, vec![2]), (later, with_bob(), vec![])]);
    for (later, conversation, sent) in cases {
        let mut fixture = Fixture::live_at(0);
        fixture.text(&json!({"t": "set", "id": 5, "conv": conversation.to_string(), "archived": true}).to_string());
        fixture.home(failed(1, ErrorCode::NotFound, false));
        assert_eq!(fixture.requests(), [1, 1 | 1 << 63], "the conversation's home is asked, and says nothing");
        fixture.text(later);
        assert_eq!(fixture.requests(), sent, "{later}");
    }
}

#[test]
fn a_read_and_a_mark_of_one_conversation_wait_for_each_other() {
    let group = ConversationId::group(&user("alice"), cell_types::MessageId::from_u128(1)).to_string();
    let mark = |id| json!({"t": "set", "id": id, "conv": group, "marked": true});
    let read = |id, conv: &str| json!({"t": "read", "id": id, "conv": conv, "upto": 1});
    let other = ConversationId::group(&user("alice"), cell_types::MessageId::from_u128(2)).to_string();
    for (first, second, waits) in
        [(mark(5), read(6, &group), true), (read(5, &group), mark(6), true), (mark(5), read(6, &other), false)]
    {
        let mut fixture = Fixture::live_at(0);
        fixture.text(&first.to_string());
        fixture.text(&second.to_string());
        assert_eq!(fixture.requests(), if waits { vec![1] } else { vec![1, 2] }, "{first}");
        fixture.home(failed(1, ErrorCode::BadRequest, false));
        assert_eq!(fixture.requests(), if waits { vec![2] } else { vec![] }, "{first}");
    }
}

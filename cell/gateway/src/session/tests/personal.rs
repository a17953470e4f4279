//! User settings, which are decided by either the conversation's home or the user's own.

use cell_protocol::PageMore;

use super::*;

fn asked(rig: &mut Rig) -> Vec<(PlacementKey, HomeCommand)> {
    let asked = rig.home_messages().into_iter().filter_map(|(to, message)| match message {
        ToHome::Command { command, .. } => Some((to, command)),
        _ => None,
    });
    asked.collect()
}

#[test]
fn each_command_goes_to_the_home_that_has_to_know() {
    let (conv, conversation) = (with_bob().to_string(), with_bob());
    let block = |on| HomeCommand::Client(cell_protocol::Command::Block { user: user("bob"), on });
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
            }),
        ),
    ] {
        let mut rig = Rig::live_at(0);
        command["id"] = json!(5);
        rig.text(&command.to_string());
        assert_eq!(asked(&mut rig), [(home, expected)], "{command}");
    }
}

#[test]
fn only_a_conversations_home_can_say_that_who_sets_it_is_no_member() {
    let conversation = ConversationId::group(&user("alice"), cell_types::MessageId::from_u128(1));
    for is_member in [true, false] {
        let mut rig = Rig::live_at(0);
        rig.text(&json!({"t": "set", "id": 5, "conv": conversation.to_string(), "archived": true}).to_string());
        let set = asked(&mut rig);
        rig.home(failed(1, ErrorCode::NotFound, false));
        let question = [(
            conversation.home(),
            HomeCommand::Client(cell_protocol::Command::History {
                conversation: Ok(conversation),
                page: cell_protocol::Page::Newest,
                limit: Some(1),
            }),
        )];
        assert_eq!(asked(&mut rig), question);
        rig.reset(&[conversation.home()]);
        assert_eq!(asked(&mut rig), question, "it may be lost");
        rig.home(failed(1, ErrorCode::NotFound, false));
        assert!(rig.frames().is_empty(), "that answers a repeat of the `set`");
        let asked_as = 1 | 1 << 63;
        if is_member {
            let page = Answer::Page { conversation, messages: Vec::new(), more: PageMore::OneWay(false) };
            rig.home(FromHome::Answered { session: ID, request: RequestId(asked_as), result: Ok(page) });
            rig.pass(100);
            assert_eq!(asked(&mut rig), set);
            rig.home(done(1));
        } else {
            rig.home(failed(asked_as, ErrorCode::NotFound, false));
        }
        assert_eq!(rig.frames(), [if is_member { "ok 5" } else { "err 5 not_found" }]);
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
        let mut rig = Rig::live_at(0);
        rig.text(&json!({"t": "set", "id": 5, "conv": conversation.to_string(), "archived": true}).to_string());
        rig.home(failed(1, ErrorCode::NotFound, false));
        assert_eq!(rig.requests(), [1, 1 | 1 << 63], "the conversation's home is asked, and says nothing");
        rig.text(later);
        assert_eq!(rig.requests(), sent, "{later}");
    }
}

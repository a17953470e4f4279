//! Golden vectors of the commands and rows behind users' views. Once level 7 is released, no line of `golden_views.txt` changes.

use cell_types::*;

use super::golden::Lines;
use crate::Command;
use crate::record::*;
use crate::store::key::hex;
use crate::tests::test_cell::*;

#[test]
fn stored_formats_of_views_match_their_golden_vectors() {
    let (mut cell, mut lines) = (TestCell::at_newest_level(), Lines::default());
    let (alice, mid, tags) = (user("alice"), MessageId::from_u128(7), Some(vec!["sales".parse().unwrap()]));
    let create = CreateGroup {
        mid,
        name: "team".to_owned(),
        history: GroupHistory::All,
        users: vec![user("bob")],
        owner: Some(alice.clone()),
        key: Some("k".to_owned()),
        data: Some(body("1")),
        left_out: Vec::new(),
    };
    let (conversation, cseq) = (create.conversation(), Cseq::new(1));
    let send = |number, re| SendMessage {
        sender: user("bob"),
        to: Recipient::Conversation(conversation),
        mid: MessageId::from_u128(number),
        body: body(r#"{"mentions":["alice"]}"#),
        after: None,
        re,
    };
    let identified = |write| Command::from(Identified { mid: Some(mid), write });
    let arrange = Arrange { user: alice.clone(), conversation, mute_until: None, archived: Some(true) };
    let commands: [Command; 8] = [
        BackendCommand::CreateGroupWith(create, Attributes { tags, rules: Default::default() }).into(),
        Post::new(send(1, None)).into(),
        identified(Write::ReadAll(ReadAll { user: alice.clone(), tag: None })),
        Post::new(send(u128::from(START.as_millis()) << 80 | 7 << 76, Some(cseq))).into(),
        identified(Write::Pin(Pin { by: alice, conversation, cseq, on: true })),
        identified(Write::Arrange(arrange, Marks { marked: Some(true), notify: Some(Notify::None) })),
        Command::SweepDue(vec![vec![7; 25].into()]),
        Command::Hide(Hide { by: user("bob"), conversation, cseq }),
    ];
    for command in commands {
        assert!(!matches!(cell.apply(command.clone()), crate::Reply::Rejected(_)), "{command:?}");
        let level = if matches!(command, Command::Hide(_)) { Level::INITIAL } else { Level::VIEWS };
        lines.command(command, level);
    }
    cell.checkpoint();
    let (rows, _) = cell.state.range_reader().rows(KeyRange::ALL, &[], usize::MAX).unwrap();
    lines.0.extend(rows.iter().map(|(key, value)| format!("row {}: {}", hex(key), hex(value.as_ref().unwrap()))));

    let expected: Vec<_> = include_str!("golden_views.txt").lines().collect();
    assert!(lines.0 == expected, "stored formats changed:\n{}", lines.0.join("\n"));
}

//! Golden vectors of what feature level 5 stores about conversations. An existing line of `golden_backend.txt` never changes.

use cell_types::*;

use super::golden::Lines;
use crate::Command;
use crate::record::*;
use crate::row::*;
use crate::stored::{Lineage, MailboxKind, Message, MessageFlags};
use crate::tests::test_cell::{START, body, members, user};

const MID: MessageId = MessageId::from_u128(1);
const CSEQ: Cseq = Cseq::new(5);
const ESEQ: Eseq = Eseq::new(6);

#[test]
fn stored_formats_of_the_backend_match_their_golden_vectors() {
    let (mut lines, id) = (Lines::default(), ConversationId::group_with_key("order-1"));
    commands(id).into_iter().chain(deliveries(id)).for_each(|command| lines.command(command, Level::SERVER_API));
    rows(&mut lines, id);
    let expected: Vec<_> = include_str!("golden_backend.txt").lines().collect();
    assert!(lines.0 == expected, "stored formats changed:\n{}", lines.0.join("\n"));
}

fn commands(conversation: ConversationId) -> Vec<Command> {
    let (alice, users, name, history) = (user("alice"), vec![user("bob")], "trip".to_owned(), GroupHistory::All);
    let to = Recipient::Conversation(conversation);
    let send = SendMessage { sender: alice.clone(), to, mid: MID, body: body("1"), after: None, re: None };
    let (add, change) = (members("alice", conversation, MemberChange::Add, &["bob"]), AmendKind::Delete);
    let make = MakeGroup { creator: alice.clone(), mid: MID, name: name.clone(), history, users: users.clone() };
    let edit = AmendKind::Edit { mid: MID, body: body("2") };
    let moderated = [
        (Screened::Send(send.clone()), Verdict::Allow),
        (
            Screened::Edit(Amend { by: alice.clone(), conversation, cseq: CSEQ, change: edit }),
            Verdict::Replace(body("3")),
        ),
        (Screened::MakeGroup(make, users.clone()), Verdict::Refuse),
        (Screened::Add(add.clone(), users.clone()), Verdict::Refuse),
    ];
    let moderated = moderated.map(|(command, verdict)| Moderated { command, verdict, may_start_direct: true }.into());
    let reports = [ReportReason::Spam, ReportReason::Abuse, ReportReason::Other]
        .map(|reason| Report { by: alice.clone(), conversation, cseq: CSEQ, reason }.into());
    let updates = [DataChange::Keep, DataChange::Remove, DataChange::Set(body("1"))].map(|data| {
        BackendCommand::UpdateGroup(UpdateGroup { conversation, mid: MID, name: Some(name.clone()), data })
    });
    let (owner, key, data, left_out) =
        (Some(alice.clone()), Some("order-1".into()), Some(body("1")), vec![user("eve")]);
    let create = CreateGroup { mid: MID, name, history, users: users.clone(), owner, key, data, left_out };
    let others = [
        BackendCommand::Send(send.clone()),
        BackendCommand::SendSystem(send),
        BackendCommand::OpenDirect(alice.clone(), user("bob")),
        BackendCommand::CreateGroup(create),
        BackendCommand::DeleteGroup { conversation, mid: MID },
        BackendCommand::ChangeMembers(add, users.clone()),
        BackendCommand::Amend { conversation, cseq: CSEQ, user: Some(alice), change },
        BackendCommand::Pin { conversation, cseq: CSEQ, on: true },
        BackendCommand::Restrict { conversation, frozen: true, silenced: users },
    ];
    moderated.into_iter().chain(reports).chain(updates.into_iter().chain(others).map(Command::from)).collect()
}

fn deliveries(conversation: ConversationId) -> [Command; 3] {
    let message = Message {
        cseq: CSEQ,
        eseq: ESEQ,
        sender: user("shop"),
        mid: Some(MID),
        ts: START,
        body: Some(body("1")),
        flags: MessageFlags { system: true, ..MessageFlags::default() },
        revision: 0,
        re: None,
        reactions: Vec::new(),
        exp: None,
    };
    let group = MailboxKind::Group { conversation, name: "trip".into(), members: 2, head: CSEQ, ttl: None };
    let with_data = MailboxKind::WithData { group: Box::new(group.clone()), data: Some(body("1")) };
    [
        (group.clone(), MailboxKind::Message { conversation, message }),
        (group, MailboxKind::GroupDeleted { conversation, by: Some(user("alice")), ts: START }),
        (with_data, MailboxKind::blank(conversation)),
    ]
    .map(|(introduction, content)| {
        let kind = DeliveryKind::Events { introduction, prev: Eseq::new(5), events: vec![(ESEQ, 0)] };
        let record = DeliveryRecord { conversation, lineage: Lineage::FIRST, to: user("bob"), kind };
        ApplyDeliveries { contents: vec![content], records: vec![record] }.into()
    })
}

fn rows(lines: &mut Lines, id: ConversationId) {
    let (data, first) = (Some(body("1")), Conversation::of_group(Lineage::FIRST));
    lines.row(id, Conversation { imported: CSEQ, is_opened: true, data_changed: ESEQ, ..first.clone() });
    lines.row(id, Conversation { is_restricted: true, ..first.clone() });
    lines.row(id, Conversation { is_deleted: true, ..first });
    let details = GroupDetails {
        key: Some("order-1".into()),
        data: data.clone(),
        is_data_pending: true,
        first_name: Some("trip".into()),
        deletion: Some(Deletion { mid: MID, eseq: ESEQ, purged: CSEQ }),
        large_after: Cseq::ZERO,
        tags: Vec::new(),
        uncounted: Default::default(),
        rules: Default::default(),
        streamed: Default::default(),
    };
    lines.row(GroupDetailsKey(id), details);
    lines.row(GroupUpdateKey { conversation: id, eseq: ESEQ }, GroupUpdate { name: "trip".into(), data: data.clone() });
    lines.row(RestrictionsKey(id), Restrictions { frozen: true, silenced: vec![user("bob")] });
    let view = GroupView { data, ..GroupView::new("trip".into(), 2) };
    lines.row(GroupViewKey { user: user("bob").key(), conversation: id }, view);
    let reported = Event::Reported { cseq: CSEQ, by: 1, reason: ReportReason::Abuse };
    let events = vec![reported, Event::Updated, Event::Deleted { by: Some(user("alice")), ts: START }];
    lines.row(EventBlockKey::of(id, ESEQ), EventBlock { events, has_runs: false });
}

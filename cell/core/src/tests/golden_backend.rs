//! Golden vectors of what feature level 5 stores about conversations. An existing line of `golden_backend.txt` never changes.

use cell_types::*;

use super::golden::Lines;
use crate::Command;
use crate::groups::row::group::{GroupView, GroupViewKey};
use crate::groups::row::group_details::{Deletion, GroupDetails, GroupDetailsKey, GroupUpdate, GroupUpdateKey};
use crate::mailboxes::stored::{Lineage, MailboxKind, Message};
use crate::messages::extras::MessageFlags;
use crate::messages::row::conversation::Conversation;
use crate::messages::row::event::{Event, EventBlock, EventBlockKey};
use crate::messages::row::restrictions::{Restrictions, RestrictionsKey};
use crate::record::*;
use crate::tests::test_cell::{START, body, user};

const MID: MessageId = MessageId::from_u128(1);
const CSEQ: Cseq = Cseq::new(5);
const ESEQ: Eseq = Eseq::new(6);

#[test]
fn stored_formats_of_the_backend_match_their_golden_vectors() {
    let (mut lines, id) = (Lines::default(), ConversationId::group_with_key("order-1"));
    deliveries(id).into_iter().for_each(|command| lines.command(command, Level::SERVER_API));
    rows(&mut lines, id);
    super::golden::assert_golden(&lines.0, include_str!("golden_backend.txt"));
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

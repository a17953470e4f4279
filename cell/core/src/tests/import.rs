//! Batches for the tests of imports, and the golden vectors of their commands. An existing line of `golden_import.txt` never changes.

use std::ops::Range;
use std::time::Duration;

use cell_types::*;

use crate::Reply;
use crate::mailboxes::stored::{Lineage, MailboxKind};
use crate::record::*;
use crate::tests::test_cell::*;

/// The messages with these indexes, of a history that began ten days before the test.
pub(crate) fn imported_into(conversation: ConversationId, from: &str, indexes: Range<u64>) -> Import {
    let message = |index: u64| ImportedMessage {
        sender: user(from),
        ts: START.minus(10 * DAY).plus(Duration::from_secs(index)),
        body: body(&format!("old {index}")),
        re: None,
        reactions: Vec::new(),
    };
    Import::new(conversation, None, Cseq::new(indexes.start), indexes.map(message).collect())
}

/// The same for a direct conversation.
pub(crate) fn batch(from: &str, to: &str, indexes: Range<u64>) -> Import {
    Import { users: Some((user(from), user(to))), ..imported_into(direct(from, to), from, indexes) }
}

pub(crate) fn appended(head: u64) -> Reply {
    Reply::Import(ImportOutcome::Appended { head: Cseq::new(head) })
}

#[test]
fn the_commands_of_imports_match_their_golden_vectors() {
    let mut import = batch("alice", "bob", 1..2);
    (import.messages[0].re, import.messages[0].reactions) =
        (Some(Cseq::new(1)), vec![(user("bob"), "👍".parse().unwrap())]);
    let (conversation, cseq, eseq) = (import.conversation, Cseq::new(2), Eseq::new(3));
    let introduction = MailboxKind::Conversation { conversation, with: user("alice") };
    let imported = Some(ImportedPrefix { upto: cseq, is_ordered: true });
    let kind = DeliveryKind::events(introduction, Eseq::new(1), vec![(eseq, 0)], None, imported);
    let records = vec![DeliveryRecord { conversation, lineage: Lineage::FIRST, to: user("bob"), kind }];
    let deliveries = ApplyDeliveries { contents: vec![MailboxKind::Head { conversation, cseq, eseq }], records };
    let mut lines = super::golden::Lines::default();
    lines.command(deliveries.into(), Level::SERVER_API);
    let golden: Vec<_> = include_str!("golden_import.txt").lines().collect();
    assert_eq!(super::golden::stored_command(golden[0]), Some(import.into()));
    assert!(lines.0[0].ends_with(golden[1]), "stored formats changed:\n{}", lines.0[0]);
}

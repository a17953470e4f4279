//! The work for a group grows linearly with its members, also when the page cache is smaller than the group.

use std::sync::atomic::Ordering;

use cell_types::{ConversationId, Cseq, Eseq, MemberChange};
use redb::Database;

use super::test_cell::*;
use crate::record::*;
use crate::{Reply, State};

fn broadcast_to_all(cell: &mut TestCell, conversation: ConversationId) {
    while cell.state.backlog_len() > 0 {
        assert_eq!(cell.apply(BroadcastHead { conversation }), Reply::Done);
        cell.wait(std::time::Duration::from_secs(1));
    }
}

/// The bytes read for a message, its deletion and a membership change, each until all members are notified.
fn bytes_read(mut cell: TestCell, size: usize) -> usize {
    let group = cell.group_of(size);
    broadcast_to_all(&mut cell, group);
    cell.checkpoint();
    cell.state = State::open(Memory::default().database()).unwrap();
    let database = Database::builder().set_cache_size(0).create_with_backend(cell.memory.clone()).unwrap();
    cell.state = State::open(database).unwrap();
    cell.memory.1.store(0, Ordering::Relaxed);

    assert!(matches!(cell.send_to_group(group, "alice", "hello"), Reply::Sent { .. }));
    broadcast_to_all(&mut cell, group);
    let delete = client(user("alice"), Amend::new(group, Cseq::new(1), AmendKind::Delete));
    assert_eq!(cell.apply(delete), Reply::Amended { revision: 1 });
    assert_eq!(cell.apply(members("alice", group, MemberChange::Add, &["newcomer"])), Reply::Done);
    broadcast_to_all(&mut cell, group);
    cell.memory.1.load(Ordering::Relaxed)
}

#[test]
fn eight_times_the_members_cost_about_eight_times_the_reads() {
    for cell in [TestCell::new, TestCell::at_newest_level] {
        let (small, large) = (bytes_read(cell(), 1_000), bytes_read(cell(), 8_000));
        assert!(large < 10 * small, "{small} bytes for 1,000 members, {large} for 8,000");
    }
}

/// The `cseq` of the messages that these readers get along with the newest head.
fn tail(cell: &TestCell, group: ConversationId, readers: &[&str]) -> Vec<u64> {
    let readers: Vec<_> = readers.iter().map(|reader| user(reader).key()).collect();
    let newest = cell.state.tables.conversations.get(&group).unwrap().unwrap().eseq;
    let messages = cell.state.tail(group, &readers, Eseq::ZERO, newest).unwrap().unwrap();
    messages.iter().map(|message| message.cseq.get()).collect()
}

#[test]
fn a_tail_has_only_the_newest_messages_and_only_for_members() {
    let mut cell = TestCell::at_newest_level();
    let group = cell.group_of(300);
    cell.send_to_group(group, "alice", "one");
    cell.send_to_group(group, "alice", "two");
    assert_eq!(tail(&cell, group, &["u1", "u2"]), [1, 2]);
    assert!(tail(&cell, group, &["u1", "stranger"]).is_empty());

    cell.apply(members("alice", group, MemberChange::Remove, &["u2"]));
    cell.send_to_group(group, "alice", "three");
    assert_eq!(tail(&cell, group, &["u1"]), [3], "it begins after the last event of another kind");
    assert!(tail(&cell, group, &["u2"]).is_empty());

    cell.send_to_group(group, "alice", &"x".repeat(8 << 10));
    assert!(tail(&cell, group, &["u1"]).is_empty(), "a long message is fetched");
}

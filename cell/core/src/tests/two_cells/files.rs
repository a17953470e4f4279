//! Attachments move with their conversation, and only its owner deletes their bytes.

use super::*;
use crate::record::*;
use crate::tests::files::to;

#[test]
fn attached_unattached_and_discarded_files_move_with_their_conversation() {
    let (mut two, id) = (TwoCells::new(), direct("alice", "bob"));
    for cell in &mut two.cells {
        assert_eq!(cell.apply(Activate { level: Level::ATTACHMENTS }), Reply::Done);
    }
    let from = two.cells.iter().position(|cell| cell.state.owns(id.home())).unwrap();
    let [deleted, attached] = [(); 2].map(|()| two.cells[from].share("alice", to("bob")));
    let unattached = two.cells[from].upload("alice", to("bob"));

    let during_the_copy = |two: &mut TwoCells| {
        two.cells[from].apply(client(user("alice"), Amend::new(id, Cseq::new(1), AmendKind::Delete)));
    };
    assert_eq!(two.move_range(&halves()[from], from, during_the_copy), Reply::Installed);

    assert_eq!(two.cells[from].discarded(), []);
    assert_eq!(two.cells[from].state.file(id, attached, START).unwrap(), Err(Rejection::NotOwner));
    two.forget_all(from);
    assert_eq!(two.cells[from].state.tables.uploading.len() + two.cells[from].state.tables.discarded_index.len(), 0);
    let target = &mut two.cells[1 - from];
    target.checkpoint();
    target.crash_and_replay();
    assert_eq!([deleted, attached, unattached].map(|file| target.has_file(id, file)), [false, true, true]);
    assert_eq!(target.discarded(), [deleted]);
    assert!(target.state.tables.uploading.has(&crate::files::row::Uploading(user("alice").key(), id)));
}

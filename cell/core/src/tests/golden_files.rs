//! Golden vectors of attachments. An existing line of `golden_files.txt` never changes.

use std::fmt::Debug;

use cell_types::{Cseq, FileInfo, Level, MediaType};

use crate::record::{BackendCommand, FileCommand, Moderated, Requester, ReserveFile, Screened, Verdict};
use crate::row::{Discarded, DiscardedKey, File, FileKey, Held, Holder, HolderKey, MessageBlockKey, Uploading};
use crate::store::codec::{self, Row};
use crate::store::key::hex;
use crate::store::{IndexKey, RowKey};
use crate::tests::files::{content, reservation, to};
use crate::tests::import::batch;
use crate::tests::test_cell::{START, TestCell, user};
use crate::{Batch, Command};

fn record(command: impl Into<Command>) -> String {
    let batch = Batch { stamp: START, commands: vec![command.into()] };
    assert_eq!(batch.commands[0].level(), Level::ATTACHMENTS);
    assert_eq!(Batch::decode(&batch.encode()).unwrap(), batch);
    format!("record: {}", hex(&batch.encode()))
}

fn row<K: RowKey + Debug, R: Row + PartialEq + Debug>(typed: K, row: &R) -> String {
    let (key, mut value) = (typed.to_bytes(), Vec::new());
    assert_eq!(K::from_bytes(key.as_slice()), Some(typed));
    codec::encode(key.as_slice(), row, &mut value);
    assert_eq!(&codec::decode::<R>(key.as_slice(), &value).unwrap(), row);
    format!("{} row {key:?}: {}", R::NAME, hex(&value))
}

fn index<K: IndexKey + Debug>(key: &K) -> String {
    assert_eq!(K::read(&key.write()).as_ref(), Some(key));
    format!("index {}: {}", K::PREFIX.escape_ascii(), hex(&key.write()))
}

/// The hash of the first message that shares a file. Retries are compared with it.
fn hash_of_send() -> String {
    let (mut cell, reserve) = (TestCell::at_newest_level(), reservation("alice", to("bob"), 1));
    let (conversation, file, send) = (reserve.conversation(), reserve.file(), cell.message("alice", "bob", "look"));
    cell.apply(FileCommand::Reserve(reserve));
    cell.apply(FileCommand::Complete { conversation, file, content: content(1) });
    cell.apply(BackendCommand::SendFiles(send, vec![file]));
    let key = MessageBlockKey::of(conversation, Cseq::new(1));
    format!("hash: {}", hex(cell.state.tables.messages.get(&key).unwrap().unwrap().hash(Cseq::new(1)).unwrap()))
}

#[test]
fn stored_formats_of_attachments_match_their_golden_vectors() {
    let (reserve, send) = (reservation("alice", to("bob"), 1), TestCell::new().message("alice", "bob", "look"));
    let (id, file) = (reserve.conversation(), reserve.file());
    let info = FileInfo { name: reserve.name.clone(), size: 3, reserved_at: START, content: Some(content(1)) };
    let types = [MediaType::Other, MediaType::Png, MediaType::Jpeg, MediaType::Gif, MediaType::Webp];
    let moderated = Screened::SendFiles(send.clone(), vec![file]);
    let lines = [
        record(FileCommand::Reserve(reserve.clone())),
        record(FileCommand::Reserve(ReserveFile { by: Requester::Backend, ..reserve })),
        record(FileCommand::Complete { conversation: id, file, content: content(1) }),
        record(FileCommand::Import(batch("alice", "bob", 0..1), vec![vec![file]])),
        record(FileCommand::Forget(vec![(id, file)])),
        record(Moderated { command: moderated, verdict: Verdict::Allow, may_start_direct: true }),
        record(BackendCommand::SendFiles(send.clone(), vec![file])),
        record(BackendCommand::SendSystemFiles(send, vec![file])),
        row(
            FileKey(id, file),
            &File { uploader: user("alice"), info, message: Some(Cseq::new(2)), evidence: Default::default() },
        ),
        row(HolderKey::uploader(id, &user("alice")), &Held { files: vec![file] }),
        row(HolderKey(id, Holder::Block(2)), &Held { files: vec![file] }),
        row(DiscardedKey(id, file), &Discarded),
        index(&Uploading(user("alice").key(), id)),
        index(&DiscardedKey(id, file)),
        format!("media types: {}", hex(&postcard::to_vec(&types).unwrap())),
        hash_of_send(),
    ];
    let expected: Vec<_> = include_str!("golden_files.txt").lines().collect();
    assert!(lines == *expected, "stored formats changed:\n{}", lines.join("\n"));
}

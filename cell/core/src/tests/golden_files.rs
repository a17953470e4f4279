//! Golden vectors of attachments. An existing line of `golden_files.txt` never changes.

use std::fmt::Debug;

use cell_store::codec::{self, Row};
use cell_store::key::hex;
use cell_types::{Cseq, FileInfo, MediaType};

use crate::files::row::{Discarded, DiscardedKey, File, FileKey, Held, Holder, HolderKey, Uploading};
use crate::messages::row::message::MessageBlockKey;
use crate::record::*;
use crate::state::index::IndexKey;
use crate::state::key::RowKey;
use crate::tests::files::{content, reservation, to};
use crate::tests::test_cell::{START, Sending, TestCell, client, user};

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
    let (mut cell, reserve) = (TestCell::at_newest_level(), reservation(to("bob"), 1));
    let ((conversation, file), send) = (reserve.file(&user("alice")), cell.message("alice", "bob", "look"));
    cell.apply(client(user("alice"), reserve));
    cell.apply(Command::CompleteFile(Box::new(CompleteFile { conversation, file, content: content(1) })));
    cell.apply(Sending { files: vec![file], ..send }.by_backend());
    let key = MessageBlockKey::of(conversation, Cseq::new(1));
    format!("hash: {}", hex(cell.state.tables.messages.get(&key).unwrap().unwrap().hash(Cseq::new(1)).unwrap()))
}

#[test]
fn stored_formats_of_attachments_match_their_golden_vectors() {
    let reserve = reservation(to("bob"), 1);
    let (id, file) = reserve.file(&user("alice"));
    let info = FileInfo { name: reserve.name.clone(), size: 3, reserved_at: START, content: Some(content(1)) };
    let types = [MediaType::Other, MediaType::Png, MediaType::Jpeg, MediaType::Gif, MediaType::Webp];
    let lines = [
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
    super::golden::assert_golden(&lines, include_str!("golden_files.txt"));
}

//! Attachments: who can reserve, attach and see them, and that they follow their message.

use std::time::Duration;

use cell_types::file::{ATTACH_WITHIN, UNATTACHED_FILES_MAX};
use cell_types::*;

use crate::cell::stored::Setting;
use crate::record::*;
use crate::tests::import::{appended, batch};
use crate::tests::test_cell::*;
use crate::{Command, Rejection, Reply};

const RESERVED: Reply = Reply::Reserved { again: false };
const NO_FILE: Reply = Reply::Rejected(Rejection::NoSuchFile);

pub(crate) fn reservation(to: Recipient, request: u128) -> ReserveFile {
    ReserveFile::new(to, MessageId::from_u128(request), "cat.png".parse().unwrap(), 3)
}

pub(crate) fn content(byte: u8) -> FileContent {
    FileContent { upload: byte.into(), media_type: MediaType::Png, sha256: [byte; 32] }
}

pub(crate) fn to(id: &str) -> Recipient {
    Recipient::User(user(id))
}

fn with_files(send: Sending, files: &[FileId]) -> Command {
    Sending { files: files.to_vec(), ..send }.into()
}

impl TestCell {
    /// Reserves a file and records its upload.
    pub(crate) fn upload(&mut self, from: &str, to: Recipient) -> FileId {
        let reserve = reservation(to, self.state.applied_index().into());
        let (conversation, file) = reserve.file(&user(from));
        assert_eq!(self.apply(client(user(from), reserve)), RESERVED);
        assert_eq!(
            self.apply(Command::CompleteFile(Box::new(CompleteFile { conversation, file, content: content(1) }))),
            Reply::Done
        );
        file
    }

    fn send_files(&mut self, from: &str, to: Recipient, files: &[FileId]) -> Reply {
        let send = Sending { to, ..self.message(from, from, "look") };
        self.apply(with_files(send, files))
    }

    /// Uploads a file and sends it.
    pub(crate) fn share(&mut self, from: &str, to: Recipient) -> FileId {
        let file = self.upload(from, to.clone());
        assert!(matches!(self.send_files(from, to, &[file]), Reply::Sent { .. }));
        file
    }

    pub(crate) fn has_file(&self, id: ConversationId, file: FileId) -> bool {
        self.state.file(id, file, START).unwrap().is_ok()
    }

    fn shows_file(&self, to: &str, id: ConversationId, file: FileId) -> bool {
        self.state.visible_file(&user(to), id, file, START).unwrap().is_ok()
    }

    pub(crate) fn discarded(&self) -> Vec<FileId> {
        self.state.discarded_files(None, usize::MAX).into_iter().map(|(_, file)| file).collect()
    }

    /// Exactly these files wait for their deletion. Once they are forgotten, no row or index names them.
    fn expect_discarded(&mut self, id: ConversationId, files: &[FileId]) {
        let mut expected = files.to_vec();
        expected.sort_unstable();
        assert_eq!(self.discarded(), expected);
        assert!(files.iter().all(|file| !self.has_file(id, *file)));
        self.apply(Command::ForgetFiles(self.state.discarded_files(None, usize::MAX)));
        for (key, value) in self.dump() {
            let names = |file: &FileId| [&key, &value].iter().any(|it| it.windows(16).any(|it| it == file.to_bytes()));
            assert!(!files.iter().any(names), "{key:?}");
        }
    }
}

fn chat() -> (TestCell, ConversationId) {
    (TestCell::at_newest_level(), direct("alice", "bob"))
}

#[test]
fn only_the_uploader_sees_a_file_until_it_is_attached() {
    let (mut cell, id) = chat();
    let file = cell.upload("alice", to("bob"));
    let viewers = |cell: &TestCell| ["alice", "bob", "carol"].map(|viewer| cell.shows_file(viewer, id, file));
    assert_eq!(viewers(&cell), [true, false, false]);
    assert_eq!(cell.state.describe(id).unwrap(), Err(Rejection::NoSuchConversation));
    assert_eq!(cell.take_effects(), [""; 0]);
    assert_eq!(sent(1), cell.send_files("alice", to("bob"), &[file]));
    assert_eq!(viewers(&cell), [true, true, false]);
    cell.apply(client(user("bob"), Hide::new(id, Cseq::new(1))));
    assert_eq!(viewers(&cell), [true, false, false]);
}

#[test]
fn a_member_sees_the_files_of_the_messages_that_history_shows() {
    let mut cell = TestCell::at_newest_level();
    let (maker, mid, users) = (user("alice"), MessageId::from_u128(1), vec![user("bob")]);
    let id = ConversationId::group(&maker, mid);
    cell.apply(client(maker, MakeGroup::new(mid, "town".into(), GroupHistory::Join, users)));
    let early = cell.share("alice", Recipient::Conversation(id));
    cell.apply(members("alice", id, MemberChange::Add, &["carol"]));
    let late = cell.share("alice", Recipient::Conversation(id));
    cell.apply(members("alice", id, MemberChange::Remove, &["bob"]));
    let shown = |viewer| [early, late].map(|file| cell.shows_file(viewer, id, file));
    assert_eq!(["alice", "carol", "bob"].map(shown), [[true, true], [false, true], [false, false]]);
}

#[test]
fn a_reservation_needs_the_permission_to_send() {
    let (mut cell, id) = chat();
    let mut reserve =
        |actor, to, must_exist| cell.apply(Change { must_exist, ..Change::new(actor, reservation(to, 1)) });
    let (client_of, backend_for) = (|name| Actor::User(user(name)), |name| Actor::Backend(Some(user(name))));
    assert!(matches!(reserve(client_of("alice"), to("bob"), true), Reply::Rejected(Rejection::Denied(_))));
    assert_eq!(reserve(backend_for("alice"), to("bob"), false), RESERVED);
    assert!(matches!(
        reserve(client_of("bob"), Recipient::Conversation(id), true),
        Reply::Rejected(Rejection::Denied(_))
    ));
    assert_eq!(
        reserve(backend_for("eve"), Recipient::Conversation(id), false),
        rejected(Rejection::NoSuchConversation)
    );
    cell.apply(client(user("bob"), Block::new(user("alice"), true)));
    assert_eq!(cell.apply(client(user("alice"), reservation(to("bob"), 2))), rejected(Rejection::Blocked));
}

#[test]
fn a_repeated_reservation_names_the_same_file_until_that_is_gone() {
    let (mut cell, id) = chat();
    let first = reservation(to("bob"), 1);
    let again = |cell: &mut TestCell, size| cell.apply(client(user("alice"), ReserveFile { size, ..first.clone() }));
    assert_eq!(
        [3, 3, 4].map(|size| again(&mut cell, size)),
        [RESERVED, Reply::Reserved { again: true }, rejected(Rejection::MidReuse)]
    );
    cell.wait(ATTACH_WITHIN);
    assert!(matches!(again(&mut cell, 3), Reply::Rejected(Rejection::Conflict(_))));
    cell.sweep();
    assert!(matches!(again(&mut cell, 3), Reply::Rejected(Rejection::Conflict(_))));
    cell.expect_discarded(id, &[first.file(&user("alice")).1]);
    assert_eq!(again(&mut cell, 3), RESERVED);
}

#[test]
fn the_first_upload_counts() {
    let (mut cell, conversation) = chat();
    let file = cell.upload("alice", to("bob"));
    let mut complete =
        |file, content| cell.apply(Command::CompleteFile(Box::new(CompleteFile { conversation, file, content })));
    assert_eq!(complete(file, FileContent { upload: 9, ..content(1) }), Reply::Done);
    assert!(matches!(complete(file, content(2)), Reply::Rejected(Rejection::Conflict(_))));
    assert_eq!(complete(FileId::named("other"), content(1)), NO_FILE);
    assert_eq!(cell.state.file(conversation, file, START).unwrap().unwrap().content, Some(content(1)));
}

#[test]
fn a_user_has_32_unattached_files_per_conversation() {
    let (mut cell, _) = chat();
    let files: Vec<_> = (0..UNATTACHED_FILES_MAX).map(|_| cell.upload("alice", to("bob"))).collect();
    let one_more = |cell: &mut TestCell, request| cell.apply(client(user("alice"), reservation(to("bob"), request)));
    assert!(matches!(one_more(&mut cell, 1_000), Reply::Rejected(Rejection::LimitReached(_))));
    cell.upload("bob", to("alice"));
    cell.upload("alice", to("carol"));
    cell.send_files("alice", to("bob"), &files[..1]);
    assert_eq!(one_more(&mut cell, 1_000), RESERVED);
    assert!(matches!(one_more(&mut cell, 1_001), Reply::Rejected(Rejection::LimitReached(_))));
    cell.wait(ATTACH_WITHIN);
    assert_eq!(one_more(&mut cell, 1_001), RESERVED);
    assert_eq!(cell.discarded().len(), UNATTACHED_FILES_MAX);
}

#[test]
fn a_send_with_an_unusable_file_stores_nothing() {
    let (mut cell, id) = chat();
    let reserved = reservation(to("bob"), 1_000);
    cell.apply(client(user("alice"), reserved.clone()));
    let (attached, good) = (cell.share("alice", to("bob")), cell.upload("alice", to("bob")));
    let (bobs, elsewhere) = (cell.upload("bob", to("alice")), cell.upload("alice", to("carol")));
    for bad in [reserved.file(&user("alice")).1, attached, bobs, elsewhere, good, FileId::named("x")] {
        assert_eq!(cell.send_files("alice", to("bob"), &[good, bad]), NO_FILE);
    }
    assert!(!cell.shows_file("bob", id, good));
    assert_eq!(sent(2), cell.send_files("alice", to("bob"), &[good]));
}

#[test]
fn a_repeated_send_must_have_the_same_files() {
    let (mut cell, _) = chat();
    let (one, other) = (cell.upload("alice", to("bob")), cell.upload("alice", to("bob")));
    let send = cell.message("alice", "bob", "look");
    assert_eq!(sent(1), cell.apply(with_files(send.clone(), &[one])));
    assert_eq!(sent_again(1), cell.apply(with_files(send.clone(), &[one])));
    for repeat in [with_files(send.clone(), &[other]), with_files(send.clone(), &[one, other]), Command::from(send)] {
        assert_eq!(cell.apply(repeat), rejected(Rejection::MidReuse));
    }
}

#[test]
fn the_backend_can_send_to_the_conversation_that_a_reservation_named() {
    let (mut cell, id) = chat();
    let (one, other) = (cell.upload("alice", to("bob")), cell.upload("alice", to("bob")));
    let mut message = || Sending { to: Recipient::Conversation(id), ..cell.message("alice", "bob", "look") };
    let (first, second) = (message(), message());
    assert_eq!(sent(1), cell.apply(Sending { files: vec![one], ..first }.by_backend()));
    assert_eq!(sent(2), cell.apply(Sending { files: vec![other], ..second }.by_system()));
    assert!(cell.shows_file("bob", id, one) && cell.shows_file("bob", id, other));
}

#[test]
fn an_edit_keeps_the_files_and_a_deletion_discards_those_of_its_message_only() {
    let (mut cell, id) = chat();
    let (first, second) = (cell.share("alice", to("bob")), cell.share("alice", to("bob")));
    let amend = |change| client(user("alice"), Amend::new(id, Cseq::new(1), change));
    cell.apply(amend(AmendKind::Edit { mid: MessageId::from_u128(99), body: body("other") }));
    assert!(cell.has_file(id, first));
    cell.apply(amend(AmendKind::Delete));
    cell.expect_discarded(id, &[first]);
    assert!(cell.has_file(id, second));
}

#[test]
fn a_file_expires_with_its_message_by_the_readers_clock() {
    let (mut cell, id) = chat();
    let (kept, ttl) = (cell.share("alice", to("bob")), Duration::from_secs(5));
    cell.apply(client(user("alice"), SetTimer::new(id, Some(5_000.try_into().unwrap()))));
    let file = cell.share("alice", to("bob"));
    assert_eq!(cell.state.file(id, file, START.plus(ttl)).unwrap(), Err(Rejection::NoSuchFile));
    assert!(cell.has_file(id, file));
    cell.wait(ttl);
    cell.apply(Command::RemoveExpired);
    cell.expect_discarded(id, &[file]);
    assert!(cell.has_file(id, kept));
}

#[test]
fn retention_discards_the_files_of_full_and_of_partial_blocks() {
    let (mut cell, id) = chat();
    cell.set(Setting::DirectKeepMillis(40 * 86_400_000));
    let first = cell.share("alice", to("bob"));
    cell.send_many("alice", "bob", 20);
    let last = cell.share("bob", to("alice"));
    cell.wait(39 * DAY);
    cell.sweep();
    assert!(cell.has_file(id, first) && cell.discarded().is_empty());
    cell.wait(2 * DAY);
    cell.sweep();
    cell.expect_discarded(id, &[first, last]);
}

#[test]
fn an_unattached_file_expires_after_a_day() {
    let (mut cell, id) = chat();
    let old = cell.upload("alice", to("bob"));
    cell.wait(Duration::from_secs(1));
    let young = cell.upload("alice", to("bob"));
    cell.wait(ATTACH_WITHIN - Duration::from_secs(1));
    assert_eq!(cell.send_files("alice", to("bob"), &[old]), NO_FILE);
    cell.sweep();
    cell.expect_discarded(id, &[old]);
    assert_eq!(sent(1), cell.send_files("alice", to("bob"), &[young]));
}

#[test]
fn an_erasure_finds_unattached_files_in_conversations_without_messages() {
    let (mut cell, id) = chat();
    let (attached, unattached) = (cell.share("alice", to("bob")), cell.upload("alice", to("bob")));
    let (bobs, unknown) = (cell.share("bob", to("alice")), cell.upload("alice", to("carol")));
    cell.checkpoint();
    cell.replace_by_snapshot();
    let (found, _) = cell.state.undelivered(&user("alice"), key(0)).unwrap().unwrap();
    assert_eq!(found.len(), 2);
    for (conversation, files) in [(id, vec![attached, unattached]), (direct("alice", "carol"), vec![unknown])] {
        assert!(found.contains(&conversation));
        cell.apply(EraseConversation::new(user("alice"), conversation, Cseq::ZERO));
        cell.expect_discarded(conversation, &files);
    }
    assert_eq!(cell.state.undelivered(&user("alice"), key(0)).unwrap(), Ok((Vec::new(), None)));
    assert!(cell.has_file(id, bobs));
}

#[test]
fn deleting_a_group_removes_more_files_than_one_step_discards() {
    let mut cell = TestCell::at_newest_level();
    let id = cell.group_of(3);
    let mut files: Vec<_> = (0..300).map(|_| cell.share("alice", Recipient::Conversation(id))).collect();
    files.push(cell.upload("u1", Recipient::Conversation(id)));
    cell.apply(backend(DeleteGroup::new(id, MessageId::from_u128(1))));
    assert!(files.iter().all(|file| !cell.has_file(id, *file)));
    assert!(cell.discarded().len() < files.len());
    cell.apply(BroadcastHead { conversation: id });
    cell.expect_discarded(id, &files);
}

#[test]
fn an_import_binds_all_of_its_files_or_none() {
    let (mut cell, id) = chat();
    let (one, other) = (cell.upload("alice", to("bob")), cell.upload("alice", to("bob")));
    let import =
        |lists: [&[FileId]; 3]| Import { files: lists.map(<[_]>::to_vec).into(), ..batch("alice", "bob", 0..3) };
    assert_eq!(cell.apply(import([&[one], &[], &[one]])), NO_FILE);
    assert_eq!(cell.apply(import([&[one], &[], &[other]])), appended(3));
    let head = Cseq::new(3);
    assert_eq!(cell.apply(import([&[one], &[], &[other]])), Reply::Import(ImportOutcome::Repeated { head }));
    assert_eq!(cell.apply(import([&[one], &[], &[]])), Reply::Import(ImportOutcome::Misplaced { head }));
    let listed = cell.state.attached_files(id, &[Cseq::new(2), head]).unwrap();
    assert_eq!(listed.iter().map(|it| (it.file, it.message)).collect::<Vec<_>>(), [(other, Some(head))]);
}

#[test]
fn paging_lists_every_file_once() {
    let mut cell = TestCell::at_newest_level();
    let mut files = Vec::new();
    for (peer, count) in [("bob", 7), ("carol", 1), ("dave", 3)] {
        files.extend((0..count).map(|_| (direct("alice", peer), cell.share("alice", to(peer)))));
    }
    let (mut listed, mut next) = (Vec::new(), Some((ConversationId::FIRST, FileId::FIRST)));
    while let Some(from) = next {
        let page = cell.state.files_from(from, START).unwrap().unwrap();
        listed.extend(page.files.iter().map(|it| (it.conversation, it.file)));
        next = page.next;
    }
    files.sort_unstable();
    assert_eq!(listed, files);
}

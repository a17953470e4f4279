//! Entry points for the fuzz targets in `e2e/fuzz`. Each panics if a parser breaks its contract.

use cell_store::codec::{self, Row};
use cell_store::runs::chunk;

use crate::groups::row::group::{Group, GroupView, MemberEvent};
use crate::mailboxes::row::long_body::LongBody;
use crate::mailboxes::row::mailbox::MailboxBlock;
use crate::mailboxes::row::member::Member;
use crate::mailboxes::row::receipt::PendingReceipt;
use crate::messages::row::bucket::Bucket;
use crate::messages::row::conversation::Conversation;
use crate::messages::row::event::EventBlock;
use crate::messages::row::message::MessageBlock;
use crate::record::Batch;
use crate::state::snapshot::chunk::Chunk;
use crate::users::row::member_settings::{MemberSettings, SettingsView};
use crate::users::row::push::Pushes;
use crate::users::row::user::User;

/// The first byte chooses the kind of row. The rest gets a correct checksum, so that it reaches the parser.
pub fn row(input: &[u8]) {
    const KINDS: [fn(&[u8]); 20] = [
        reread::<Bucket>,
        reread::<MemberEvent>,
        reread::<Conversation>,
        reread::<EventBlock>,
        reread::<crate::cold::row::extent::Extent>,
        reread::<crate::cold::row::segment::Segment>,
        reread::<Group>,
        reread::<GroupView>,
        reread::<LongBody>,
        reread::<MailboxBlock>,
        reread::<PendingReceipt>,
        reread::<Member>,
        reread::<MessageBlock>,
        reread::<MemberSettings>,
        reread::<SettingsView>,
        reread::<Pushes>,
        reread::<User>,
        reread::<crate::cell::row::cell::Cell>,
        reread::<super::position::Position>,
        reread::<crate::ranges::transfer::Transfers>,
    ];
    if let Some((kind, bytes)) = input.split_first() {
        KINDS[usize::from(*kind) % KINDS.len()](bytes);
    }
}

/// Checks that a decoded row survives a round trip.
fn reread<R: Row + PartialEq>(bytes: &[u8]) {
    let mut bytes = bytes.to_vec();
    codec::append_checksum(b"key", &mut bytes);
    if let Ok(row) = codec::decode::<R>(b"key", &bytes) {
        codec::encode(b"key", &row, &mut bytes);
        assert!(codec::decode::<R>(b"key", &bytes).is_ok_and(|again| again == row), "a {} row changed", R::NAME);
    }
}

/// A chunk of a run, whose records must survive a round trip.
pub fn run_chunk(input: &[u8]) {
    let Ok(records) = chunk::records(input) else { return };
    let mut builder = chunk::Builder::default();
    records.iter().for_each(|(key, value)| builder.push(*key, *value));
    let (_, again) = builder.take(0).expect("a chunk has a record");
    assert!(chunk::records(&again).is_ok_and(|again| again == records), "a chunk changed");
}

/// A decrypted part of a segment: a frame, which must survive a round trip, or postings.
pub fn segment_part(input: &[u8]) {
    use crate::cold::frame::{self, Frame};

    let input = bytes::Bytes::copy_from_slice(input);
    let whole = |frame: Frame| {
        (0..frame.blocks.len() as u64).map(|block| frame.whole(block).map(Into::into)).collect::<Option<Vec<_>>>()
    };
    if let Some(blocks) = Frame::decode(0, &input).and_then(whole) {
        assert!(Frame::decode(0, &frame::encode(&blocks).into()).and_then(whole) == Some(blocks), "a frame changed");
    }
    if let Some(postings) = crate::cold::postings::Postings::decode(&input) {
        let [one, both] = [&["a"][..], &["a", "b"]].map(|terms| postings.candidates(terms.iter().copied()));
        assert!(both & !one == 0, "another term added candidates");
    }
}

/// The commands of a log entry, or a chunk of a snapshot.
pub fn commands(input: &[u8]) {
    drop(Chunk::decode(input));
    if let Ok(batch) = Batch::decode(input) {
        assert!(
            Batch::decode(&batch.encode(cell_types::Level::NEWEST)).is_ok_and(|again| again == batch),
            "a batch changed"
        );
    }
}

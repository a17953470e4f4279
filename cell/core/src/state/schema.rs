//! Tells the store which rows are worth compressing.

use cell_store::heap::Heap;
use cell_store::schema::{Limits, Schema, Shape};

use crate::mailboxes::row::long_body::LongBodyKey;
use crate::mailboxes::row::mailbox::{MailboxBlock, MailboxBlockKey};
use crate::messages::row::bucket::{Bucket, BucketKey};
use crate::messages::row::message::{MessageBlock, MessageBlockKey};
use crate::state::key::RowKey;
use crate::state::layout;

pub(crate) static SCHEMA: Schema = Schema {
    shape,
    entries: |kind, row, entries| entries.extend(layout::entries(kind, row)),
    limits: if cfg!(test) { Limits::TINY } else { Limits::PRODUCTION },
};

const _: () = assert!(Bucket::ENTRY_LEN == Shape::SERIES_ENTRY_LEN && Bucket::FINGERPRINT_LEN == Shape::SERIES_TAG_LEN);

fn shape(kind: u8, payload: &[u8]) -> Option<Shape> {
    let (heap, is_settled, hashes_len) = match kind {
        BucketKey::KIND => return Some(Shape::Series),
        LongBodyKey::KIND => (Heap::Mailboxes, true, 0),
        MailboxBlockKey::KIND => (Heap::Mailboxes, MailboxBlock::is_full(payload), 0),
        MessageBlockKey::KIND => match MessageBlock::outline(payload)? {
            outline if outline.has_mids => (Heap::Recent, outline.is_full, outline.hashes_len),
            outline => (Heap::History, true, outline.hashes_len),
        },
        _ => return None,
    };
    Some(Shape::Block { heap, is_settled, hashes_len })
}

//! A frame: consecutive full blocks with their fields in columns, which compress far better than rows.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use cell_store::Row;
use cell_store::codec::write_postcard;
use cell_types::{Body, Cseq, Eseq, MessageId, Reaction, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use crate::mailboxes::stored::Message;
use crate::messages::extras::MessageFlags;
use crate::messages::import_batch::ImportedMessage;
use crate::messages::row::message::{BodyHash, ERASED, MessageBlock};

const FORMAT: u8 = 1;

/// The most blocks in a frame.
pub(crate) const BLOCKS_MAX: usize = 16;

/// A frame ends with the block that brings it to this many bytes.
pub(super) const CONTENT_LEN: usize = 64 << 10;

/// Follows the format byte. The bodies follow it. Differences wrap around.
#[derive(Default, Serialize, Deserialize)]
struct Columns {
    users: Vec<UserId>,
    /// Indexes into `users`.
    senders: Vec<usize>,
    eseq_steps: Vec<u64>,
    ts_steps: Vec<u64>,
    /// Zero without a body, else one more than its length.
    body_lens: Vec<usize>,
    /// How many messages earlier the answered one is.
    replies: Vec<Option<u64>>,
    revisions: Vec<u32>,
    flags: Vec<MessageFlags>,
    expiries: Vec<Option<Timestamp>>,
    reactions: Vec<Vec<(usize, Reaction)>>,
    mids: Vec<Option<MessageId>>,
    hashes: Vec<Hash>,
    /// One list for each block.
    edits: Vec<Vec<(MessageId, u32)>>,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum Hash {
    Erased,
    /// It follows from the message. Storing it would add a third.
    OfImport,
    Stored(BodyHash),
}

/// Decoded blocks. Readers need no hash of an import, so only [`Self::whole`] computes those.
#[derive(Debug)]
pub(crate) struct Frame {
    pub(crate) first: u64,
    pub(crate) blocks: Vec<Arc<MessageBlock>>,
    is_hash_omitted: Vec<bool>,
}

pub(crate) fn encode(blocks: &[Arc<MessageBlock>]) -> Vec<u8> {
    let (mut columns, mut users, mut bodies) = (Columns::default(), BTreeMap::new(), Vec::new());
    let (mut eseq, mut ts) = (0_u64, 0_u64);
    for block in blocks {
        for (message, hash) in block.entries() {
            let mut index_of = |user: &UserId| {
                *users.entry(user.clone()).or_insert_with(|| {
                    columns.users.push(user.clone());
                    columns.users.len() - 1
                })
            };
            columns.senders.push(index_of(&message.sender));
            columns.reactions.push(message.reactions.iter().map(|(by, key)| (index_of(by), key.clone())).collect());
            columns.eseq_steps.push(message.eseq.get().wrapping_sub(eseq));
            columns.ts_steps.push(message.ts.as_millis().wrapping_sub(ts));
            (eseq, ts) = (message.eseq.get(), message.ts.as_millis());
            columns.body_lens.push(message.body.as_ref().map_or(0, |body| body.as_bytes().len() + 1));
            bodies.extend(message.body.as_ref().map(Body::as_bytes));
            columns.replies.push(message.re.map(|re| message.cseq.get().wrapping_sub(re.get())));
            columns.revisions.push(message.revision);
            columns.flags.push(message.flags.clone());
            columns.expiries.push(message.exp);
            columns.mids.push(message.mid);
            columns.hashes.push(match *hash {
                ERASED => Hash::Erased,
                hash if import_hash(message) == Some(hash) => Hash::OfImport,
                hash => Hash::Stored(hash),
            });
        }
        columns.edits.push(block.edits().to_vec());
    }
    let mut bytes = vec![FORMAT];
    write_postcard(&columns, &mut bytes);
    bodies.into_iter().for_each(|body| bytes.extend_from_slice(body));
    bytes
}

impl Frame {
    /// `first` is the number of its first block. `None` unless [`encode`] has made these bytes.
    pub(crate) fn decode(first: u64, bytes: &Bytes) -> Option<Self> {
        let (columns, bodies) = postcard::take_from_bytes::<Columns>(bytes.strip_prefix(&[FORMAT])?).ok()?;
        let Columns { users, senders, eseq_steps, ts_steps, body_lens, replies, revisions, flags, .. } = &columns;
        let (mut bodies, mut at, mut eseq, mut ts) = (bytes.slice_ref(bodies), 0, 0_u64, 0_u64);
        let mut blocks = Vec::new();
        for edits in columns.edits.get(..columns.edits.len().min(BLOCKS_MAX))? {
            let mut block = MessageBlock::with_edits(edits.clone());
            for _ in 0..MessageBlock::LEN {
                let cseq = first * MessageBlock::LEN + at as u64 + 1;
                (eseq, ts) = (eseq.wrapping_add(*eseq_steps.get(at)?), ts.wrapping_add(*ts_steps.get(at)?));
                let body = match body_lens.get(at)?.checked_sub(1) {
                    Some(len) => Some((len <= bodies.len()).then(|| Body::from_checked(bodies.split_to(len)))?),
                    None => None,
                };
                let reactions =
                    columns.reactions.get(at)?.iter().map(|(by, key)| Some((users.get(*by)?.clone(), key.clone())));
                let message = Message {
                    cseq: Cseq::new(cseq),
                    eseq: Eseq::new(eseq),
                    sender: users.get(*senders.get(at)?)?.clone(),
                    mid: *columns.mids.get(at)?,
                    ts: Timestamp::from_millis(ts),
                    body,
                    flags: flags.get(at)?.clone(),
                    revision: *revisions.get(at)?,
                    re: replies.get(at)?.map(|distance| Cseq::new(cseq.wrapping_sub(distance))),
                    reactions: reactions.collect::<Option<_>>()?,
                    exp: *columns.expiries.get(at)?,
                };
                block.push(
                    Arc::new(message),
                    if let Hash::Stored(hash) = columns.hashes.get(at)? { *hash } else { ERASED },
                );
                at += 1;
            }
            blocks.push(Arc::new(block));
        }
        let is_hash_omitted = columns.hashes.iter().map(|hash| *hash == Hash::OfImport).collect();
        (bodies.is_empty() && at == columns.hashes.len()).then_some(Self { first, blocks, is_hash_omitted })
    }

    pub(crate) fn get(&self, block: u64) -> Option<&Arc<MessageBlock>> {
        self.blocks.get(usize::try_from(block.checked_sub(self.first)?).ok()?)
    }

    /// The block exactly as it was sealed.
    pub(crate) fn whole(&self, block: u64) -> Option<MessageBlock> {
        let shown = self.get(block)?;
        let is_omitted = &self.is_hash_omitted[((block - self.first) * MessageBlock::LEN) as usize..];
        let mut whole = MessageBlock::with_edits(shown.edits().to_vec());
        for ((message, hash), is_omitted) in shown.entries().zip(is_omitted) {
            whole.push(Arc::clone(message), if *is_omitted { import_hash(message)? } else { *hash });
        }
        Some(whole)
    }

    /// Its approximate memory.
    pub(super) fn memory(&self) -> usize {
        self.blocks.iter().map(|block| block.decoded_len() + 256 * MessageBlock::LEN as usize).sum()
    }
}

/// The hash of a message that was imported without files and has not changed since.
fn import_hash(message: &Message) -> Option<BodyHash> {
    let body = message.body.clone().filter(|_| message.mid.is_none())?;
    let (sender, reactions) = (message.sender.clone(), message.reactions.clone());
    Some(ImportedMessage { sender, ts: message.ts, body, re: message.re, reactions }.hash(&[]))
}

//! The deduplication table of a conversation. It is exact, and uses linear hashing with one bucket per row.
//!
//! A bucket holds about 192 entries at any table size. When the table grows, the next bucket in turn is split, so no
//! insertion rewrites more than one bucket. An entry is small, because a busy conversation writes all its buckets at
//! every checkpoint. It only points to a message, whose row has the sender, the message ID, the time and the hash of
//! the original body. A message's row must therefore stay as long as its entry does.

use cell_types::{ConversationId, Cseq, Level, MessageId, UserId};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::Error;
use crate::row::{Bucket, BucketEntry, BucketKey, Conversation, MessageBlockKey, MessageRef};
use crate::store::Table;
use crate::tables::{Tables, expect_row};

/// Entries per bucket on average: 2.3 KB, so that most buckets fit a page.
const BUCKET_ENTRIES: u64 = 192;

/// An attacker who knows the hash can choose colliding IDs, each of which would make every later lookup read a message
/// block. Among ten million random IDs, a new one reaches this many collisions once in 10^12 times.
const COLLISIONS_MAX: usize = 4;

/// The same limit for the IDs of one bucket, which is searched and written whole: 200 KB. No bucket reaches a tenth of
/// it by chance.
const BUCKET_ENTRIES_MAX: usize = 16_384;

/// A sender with fewer entries in total cannot have filled a bucket, and is exempt from that limit.
const SENDER_ENTRIES_FEW: u64 = 1_024;

/// The limit for exempt senders, which over a hundred of them could reach together. At 1.6 MB, a move can still
/// transfer the bucket.
const BUCKET_ENTRIES_OF_ALL_MAX: usize = 8 * BUCKET_ENTRIES_MAX;

type Dedupe = Table<BucketKey, Bucket>;

/// The result of looking up a sender's message ID.
pub(crate) enum Lookup {
    /// It was sent within the window, as this message.
    Known(Cseq),
    New,
    /// The ID is new, but collides with too many others. It must not be inserted.
    Crowded,
}

/// Reads one bucket, and one message for each entry with the same fingerprint.
pub(crate) fn find(
    tables: &Tables,
    id: ConversationId,
    conversation: &Conversation,
    (sender, user): (usize, &UserId),
    mid: MessageId,
) -> Result<Lookup, Error> {
    let hash = fingerprint(id, sender, mid);
    let Some(bucket) = tables.dedupe.get(&bucket_key(id, conversation.buckets, hash))? else { return Ok(Lookup::New) };
    let (sender, mut collisions) = (&conversation.participants[sender], 0);
    for cseq in bucket.find(hash) {
        let block = expect_row(tables.messages.peek(&MessageBlockKey::of(id, cseq))?, "message")?;
        if is_sent_as(expect_row(block.message(cseq), "message")?, user, mid) {
            return Ok(Lookup::Known(cseq));
        }
        collisions += 1;
    }
    let len_max = if sender.entries < SENDER_ENTRIES_FEW { BUCKET_ENTRIES_OF_ALL_MAX } else { BUCKET_ENTRIES_MAX };
    Ok(if collisions >= COLLISIONS_MAX || bucket.len() >= len_max { Lookup::Crowded } else { Lookup::New })
}

/// Whether [`find`] would know this message because it is the conversation's newest. A send usually names that one as its predecessor,
/// and its block is about to be changed anyway.
pub(crate) fn is_newest(
    tables: &Tables,
    id: ConversationId,
    conversation: &Conversation,
    (sender, user): (usize, &UserId),
    mid: MessageId,
) -> Result<bool, Error> {
    let newest = conversation.head;
    if tables.level() < Level::ATTACHMENTS || newest <= conversation.participants[sender].forgotten {
        return Ok(false);
    }
    let block = tables.messages.peek(&MessageBlockKey::of(id, newest))?;
    let message = block.as_ref().and_then(|block| block.message(newest));
    Ok(message.is_some_and(|message| is_sent_as(message, user, mid)))
}

fn is_sent_as(message: MessageRef<'_>, sender: &UserId, mid: MessageId) -> bool {
    message.mid == Some(mid) && message.sender == sender.as_str()
}

/// Inserts a message that is not in the table yet.
pub(crate) fn insert(
    dedupe: &mut Dedupe,
    id: ConversationId,
    conversation: &mut Conversation,
    sender: usize,
    (mid, cseq): (MessageId, Cseq),
) -> Result<(), Error> {
    let hash = fingerprint(id, sender, mid);
    dedupe
        .get_mut_or(&bucket_key(id, conversation.buckets, hash), Bucket::default)?
        .push(BucketEntry { fingerprint: hash, cseq });
    conversation.entries += 1;
    conversation.participants[sender].entries += 1;
    if conversation.entries > u64::from(conversation.buckets) * BUCKET_ENTRIES && conversation.buckets < u32::MAX {
        split(dedupe, id, conversation)?;
    }
    Ok(())
}

/// Removes a message's entry. The number of buckets never decreases, but an empty bucket has no row.
pub(crate) fn forget(
    dedupe: &mut Dedupe,
    id: ConversationId,
    conversation: &mut Conversation,
    sender: usize,
    (mid, cseq): (MessageId, Cseq),
) -> Result<(), Error> {
    let hash = fingerprint(id, sender, mid);
    let key = bucket_key(id, conversation.buckets, hash);
    let Some(bucket) = dedupe.get_mut(&key)? else { return Ok(()) };
    if bucket.remove(BucketEntry { fingerprint: hash, cseq }) {
        conversation.entries -= 1;
        conversation.participants[sender].entries -= 1;
    }
    if bucket.is_empty() {
        dedupe.remove(&key);
    }
    Ok(())
}

/// Adds a bucket by splitting the next one in turn.
fn split(dedupe: &mut Dedupe, id: ConversationId, conversation: &mut Conversation) -> Result<(), Error> {
    let new = conversation.buckets;
    let old = new - (1 << new.ilog2());
    conversation.buckets += 1;
    let key = BucketKey { conversation: id, bucket: old };
    let Some(bucket) = dedupe.get_mut(&key)? else { return Ok(()) };
    let moved = bucket.split_off(|fingerprint| bucket_key(id, new + 1, fingerprint).bucket == new);
    if bucket.is_empty() {
        dedupe.remove(&key);
    }
    if !moved.is_empty() {
        dedupe.insert_new(BucketKey { conversation: id, bucket: new }, moved);
    }
    Ok(())
}

/// The bucket of an entry at this table size. It is chosen by as many low bits of the fingerprint as the size needs, or
/// by one bit fewer if that bucket does not exist yet.
fn bucket_key(conversation: ConversationId, buckets: u32, fingerprint: u32) -> BucketKey {
    let bits = u64::from(fingerprint);
    let level = buckets.ilog2();
    let (long, short) = (bits & ((2 << level) - 1), bits & ((1 << level) - 1));
    let bucket = if long < u64::from(buckets) { long } else { short };
    BucketKey { conversation, bucket: u32::try_from(bucket).expect("below the number of buckets") }
}

/// Depends on the conversation, so that IDs that collide in one conversation do not collide in another.
fn fingerprint(conversation: ConversationId, sender: usize, mid: MessageId) -> u32 {
    let seed = u64::from_be_bytes(crate::store::key::take(&conversation.to_bytes()[17..]));
    let mut key = [0; 24];
    key[..16].copy_from_slice(&mid.as_u128().to_be_bytes());
    key[16..].copy_from_slice(&(sender as u64).to_be_bytes());
    // The low half is as good as any.
    xxh3_64_with_seed(&key, seed) as u32
}

#[cfg(test)]
mod tests {
    use cell_types::{Eseq, Timestamp, UserId};
    use proptest::prelude::*;
    use std::sync::Arc;

    use super::*;
    use crate::record::SendMessage;
    use crate::row::MessageBlock;
    use crate::store::Disk;
    use crate::stored::Message;
    use crate::tests::test_cell::{Memory, TestCell, direct, sent, sent_again};
    use crate::{Command, Rejection, Reply};

    struct Known {
        id: ConversationId,
        conversation: Conversation,
        tables: Tables,
    }

    impl Known {
        fn new() -> Self {
            let (alice, bob): (UserId, UserId) = ("alice".parse().unwrap(), "bob".parse().unwrap());
            Self {
                id: ConversationId::direct(&alice, &bob),
                conversation: Conversation::direct(&alice, &bob, crate::stored::Lineage::FIRST),
                tables: Tables::open(Disk::open(Memory::default().database()).unwrap()).unwrap(),
            }
        }

        fn insert(&mut self, sender: usize, mid: u128) -> Cseq {
            let (mid, cseq) = (MessageId::from_u128(mid), self.conversation.head.next());
            self.conversation.head = cseq;
            let message = Message {
                cseq,
                eseq: Eseq::ZERO,
                sender: self.conversation.participants[sender].user.clone(),
                mid: Some(mid),
                ts: Timestamp::default(),
                body: None,
                revision: 0,
                re: None,
                flags: crate::stored::MessageFlags::default(),
                reactions: Vec::new(),
                exp: None,
            };
            let key = MessageBlockKey::of(self.id, cseq);
            self.tables.messages.get_mut_or(&key, MessageBlock::default).unwrap().push(Arc::new(message), [7; 16]);
            insert(&mut self.tables.dedupe, self.id, &mut self.conversation, sender, (mid, cseq)).unwrap();
            cseq
        }

        fn forget(&mut self, sender: usize, mid: u128, cseq: Cseq) {
            let sent = (MessageId::from_u128(mid), cseq);
            forget(&mut self.tables.dedupe, self.id, &mut self.conversation, sender, sent).unwrap();
        }

        fn look_up(&self, sender: usize, mid: u128) -> Lookup {
            let sender = (sender, &self.conversation.participants[sender].user);
            find(&self.tables, self.id, &self.conversation, sender, MessageId::from_u128(mid)).unwrap()
        }

        fn find(&self, sender: usize, mid: u128) -> Option<Cseq> {
            let Lookup::Known(cseq) = self.look_up(sender, mid) else { return None };
            Some(cseq)
        }

        fn bucket_lens(&self) -> Vec<usize> {
            let bucket = |bucket| self.tables.dedupe.get(&BucketKey { conversation: self.id, bucket }).unwrap();
            (0..self.conversation.buckets).map(|n| bucket(n).map_or(0, |bucket| bucket.len())).collect()
        }
    }

    #[test]
    fn buckets_stay_small_however_many_entries_there_are() {
        let mut known = Known::new();
        for n in 0..10_000_u128 {
            // Like the IDs of real clients, these have a time in the upper bits.
            known.insert(0, ((1_790_000_000_000 + n) << 80) | (n * 7));
        }
        let lens = known.bucket_lens();
        assert_eq!(lens.iter().sum::<usize>(), 10_000);
        assert!(known.conversation.buckets >= 50 && *lens.iter().max().unwrap() < 500, "{lens:?}");
    }

    #[test]
    fn deliberately_colliding_ids_are_refused_but_their_retries_are_not() {
        let mut cell = TestCell::new();
        let seed = u64::from_be_bytes(crate::store::key::take(&direct("alice", "bob").to_bytes()[17..]));
        // It cancels the second word of XXH3's secret, and with that a product that has the upper half in it.
        let lower = 0x1cad_21f7_2c81_017c_u64.wrapping_sub(seed).swap_bytes();
        let mut send = |from, to, upper: u128| {
            let mid = MessageId::from_u128(upper << 64 | u128::from(lower));
            let send = SendMessage { mid, ..cell.message(from, to, "hello") };
            cell.apply(Command::Send(send))
        };
        for cseq in 1..=4 {
            assert_eq!(sent(cseq), send("alice", "bob", cseq.into()));
        }
        assert!(matches!(send("alice", "bob", 5), Reply::Rejected(Rejection::LimitReached(_))));
        assert_eq!(sent_again(1), send("alice", "bob", 1));
        assert_eq!(sent(5), send("bob", "alice", 5));
    }

    #[test]
    fn only_the_sender_who_fills_a_bucket_is_refused() {
        let mut known = Known::new();
        let id = known.id;
        let of_first_bucket =
            |sender| (0..).filter(move |mid| fingerprint(id, sender, MessageId::from_u128(*mid)).is_multiple_of(128));
        let mut mids = of_first_bucket(0);
        for mid in mids.by_ref().take(BUCKET_ENTRIES_MAX) {
            known.insert(0, mid);
        }
        assert!(matches!(known.look_up(0, mids.next().unwrap()), Lookup::Crowded));
        assert!(matches!(known.look_up(1, of_first_bucket(1).next().unwrap()), Lookup::New));
    }

    #[test]
    fn many_senders_together_do_not_make_a_bucket_too_long_to_be_moved() {
        let mut known = Known::new();
        let key = BucketKey { conversation: known.id, bucket: 0 };
        let bucket = known.tables.dedupe.get_mut_or(&key, Bucket::default).unwrap();
        (1..=131_072)
            .for_each(|number| bucket.push(BucketEntry { fingerprint: number, cseq: Cseq::new(number.into()) }));
        assert!(matches!(known.look_up(0, 1), Lookup::Crowded));
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(48))]

        #[test]
        fn no_entry_is_ever_lost_and_none_comes_back(
            steps in proptest::collection::vec((0..4_u8, 0..2_usize, 0..1_000_u128), 1..2_000),
        ) {
            let mut known = Known::new();
            let mut model = std::collections::BTreeMap::new();
            for (step, sender, mid) in steps {
                if step == 0 {
                    if let Some(cseq) = model.remove(&(sender, mid)) {
                        known.forget(sender, mid, cseq);
                    }
                } else {
                    model.entry((sender, mid)).or_insert_with(|| known.insert(sender, mid));
                }
            }
            for sender in 0..2 {
                for mid in 0..1_000 {
                    prop_assert_eq!(known.find(sender, mid), model.get(&(sender, mid)).copied());
                }
            }
            prop_assert_eq!(known.conversation.entries, model.len() as u64);
            prop_assert_eq!(known.bucket_lens().iter().sum::<usize>(), model.len());
        }
    }
}

//! The deduplication table of a conversation. It is exact, and has one bucket of about 192 entries per row.
//!
//! IDs of version 7 go into buckets by their time, so a busy conversation changes only its newest one. All other IDs use linear
//! hashing: when the table grows, the next bucket in turn is split, so no insertion rewrites more than one bucket.
//!
//! An entry is small, because a busy conversation writes all its buckets at
//! every checkpoint. It only points to a message, whose row has the sender, the message ID, the time and the hash of
//! the original body. A message's row must therefore stay as long as its entry does.

use std::time::Duration;

use cell_store::Error;
use cell_types::{ConversationId, Cseq, Level, MessageId, Timestamp, UserId};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::messages::row::bucket::{Bucket, BucketEntry, BucketKey};
use crate::messages::row::conversation::Conversation;
use crate::messages::row::message::{MessageBlock, MessageBlockKey};
use crate::messages::row::message_ref::MessageRef;
use crate::state::table::Table;
use crate::state::tables::{Tables, expect_row};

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

/// A bucket by time grows to this many entries while its newest second lasts. Further IDs are hashed.
const TIMED_ENTRIES_MAX: usize = if cfg!(test) { 256 } else { 4_096 };

/// An ID from a clock that is further ahead is hashed, because no bucket could begin until its time.
const AHEAD_MAX: Duration = Duration::from_secs(10);

/// 2020 in Unix time. Buckets by time have the upper half of the numbers, which lasts until 2088.
const FIRST_SECOND: u64 = 1_577_836_800;
const SECONDS_MAX: u32 = 1 << 31;

type Dedupe = Table<BucketKey, Bucket>;

/// The result of looking up a sender's message ID.
pub(crate) enum Lookup {
    /// It was sent within the window, as this message.
    Known(Cseq),
    New,
    /// The ID is new, but collides with too many others. It must not be inserted.
    Crowded,
}

/// Reads at most two buckets, and one message for each entry with the same fingerprint.
pub(crate) fn find(
    tables: &Tables,
    id: ConversationId,
    conversation: &Conversation,
    (sender, user): (usize, &UserId),
    mid: MessageId,
) -> Result<Lookup, Error> {
    let (hash, mut collisions) = (fingerprint(id, sender, mid), 0);
    let timed = timed_key(&tables.dedupe, id, conversation, mid)?.filter(|_| conversation.timed.entries > 0);
    let hashed =
        (conversation.entries > conversation.timed.entries).then(|| bucket_key(id, conversation.buckets, hash));
    let is_exempt = conversation.participants[sender].entries < SENDER_ENTRIES_FEW;
    let (len_max, mut is_full) = (if is_exempt { BUCKET_ENTRIES_OF_ALL_MAX } else { BUCKET_ENTRIES_MAX }, false);
    for key in timed.into_iter().chain(hashed) {
        let Some(bucket) = tables.dedupe.get(&key)? else { continue };
        for cseq in bucket.find(hash) {
            let key = MessageBlockKey::of(id, cseq);
            let block = match tables.messages.peek(&key)? {
                Some(hot) => hot,
                None => cell_store::Peek::Decoded(expect_row(tables.block(key)?, "message")?),
            };
            if is_sent_as(expect_row(MessageBlock::peek(&block, cseq), "message")?, user, mid) {
                return Ok(Lookup::Known(cseq));
            }
            collisions += 1;
        }
        is_full |= bucket.len() >= len_max;
    }
    Ok(if collisions >= COLLISIONS_MAX || is_full { Lookup::Crowded } else { Lookup::New })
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
    let message = block.as_ref().and_then(|block| MessageBlock::peek(block, newest));
    Ok(message.is_some_and(|message| is_sent_as(message, user, mid)))
}

fn is_sent_as(message: MessageRef<'_>, sender: &UserId, mid: MessageId) -> bool {
    message.mid == Some(mid) && message.sender == sender.as_str()
}

/// For [`insert`]: log time, if this level has buckets by time.
pub(crate) fn clock(level: Level, now: Timestamp) -> Option<Timestamp> {
    (level >= Level::VIEWS).then_some(now)
}

/// Inserts a message that is not in the table yet.
pub(crate) fn insert(
    dedupe: &mut Dedupe,
    id: ConversationId,
    conversation: &mut Conversation,
    sender: usize,
    (mid, cseq): (MessageId, Cseq),
    clock: Option<Timestamp>,
) -> Result<(), Error> {
    let entry = BucketEntry { fingerprint: fingerprint(id, sender, mid), cseq };
    conversation.entries += 1;
    conversation.participants[sender].entries += 1;
    let is_plausible = clock.is_some_and(|now| mid.millis().is_some_and(|at| at <= now.plus(AHEAD_MAX).as_millis()));
    if is_plausible && insert_timed(dedupe, id, conversation, mid, entry)? {
        return Ok(());
    }
    dedupe.get_mut_or(&bucket_key(id, conversation.buckets, entry.fingerprint), Bucket::default)?.push(entry);
    let hashed = conversation.entries - conversation.timed.entries;
    if hashed > u64::from(conversation.buckets) * BUCKET_ENTRIES && conversation.buckets < SECONDS_MAX {
        split(dedupe, id, conversation)?;
    }
    Ok(())
}

/// False if no bucket for this time has room. A bucket begins only after the time of every entry, so none ever has to move.
fn insert_timed(
    dedupe: &mut Dedupe,
    id: ConversationId,
    conversation: &mut Conversation,
    mid: MessageId,
    entry: BucketEntry,
) -> Result<bool, Error> {
    let Some((second, key)) = second_of(mid).zip(timed_key(dedupe, id, conversation, mid)?) else { return Ok(false) };
    let (timed, len) = (&mut conversation.timed, dedupe.get(&key)?.map_or(0, |bucket| bucket.len()));
    if len as u64 >= BUCKET_ENTRIES && second > timed.latest {
        timed.start = second;
    } else if len >= TIMED_ENTRIES_MAX {
        return Ok(false);
    }
    let key = if second >= timed.start { key_of_second(id, timed.start) } else { key };
    (timed.entries, timed.latest) = (timed.entries + 1, timed.latest.max(second));
    dedupe.get_mut_or(&key, Bucket::default)?.push(entry);
    Ok(true)
}

/// The bucket for an ID's time: the last one that begins at or before it.
fn timed_key(
    dedupe: &Dedupe,
    id: ConversationId,
    conversation: &Conversation,
    mid: MessageId,
) -> Result<Option<BucketKey>, Error> {
    match second_of(mid) {
        None => Ok(None),
        Some(second) if second >= conversation.timed.start => Ok(Some(key_of_second(id, conversation.timed.start))),
        Some(second) => {
            let mut earlier = dedupe.range(key_of_second(id, second), key_of_second(id, 0))?;
            Ok(earlier.next().transpose()?.map(|(key, _)| key))
        }
    }
}

/// The bucket that the next message probably goes into.
pub(crate) fn newest_bucket(id: ConversationId, conversation: &Conversation) -> BucketKey {
    let is_hashed = conversation.entries > 2 * conversation.timed.entries && conversation.buckets == 1;
    if is_hashed { bucket_key(id, 1, 0) } else { key_of_second(id, conversation.timed.start) }
}

/// Later buckets sort first.
fn key_of_second(conversation: ConversationId, start: u32) -> BucketKey {
    BucketKey { conversation, bucket: u32::MAX - start }
}

fn second_of(mid: MessageId) -> Option<u32> {
    u32::try_from((mid.millis()? / 1_000).checked_sub(FIRST_SECOND)?).ok().filter(|second| *second < SECONDS_MAX)
}

/// Removes a message's entry. The number of buckets never decreases, but an empty bucket has no row.
pub(crate) fn forget(
    dedupe: &mut Dedupe,
    id: ConversationId,
    conversation: &mut Conversation,
    sender: usize,
    (mid, cseq): (MessageId, Cseq),
) -> Result<(), Error> {
    let entry = BucketEntry { fingerprint: fingerprint(id, sender, mid), cseq };
    let timed = if conversation.timed.entries > 0 { timed_key(dedupe, id, conversation, mid)? } else { None };
    for key in timed.into_iter().chain([bucket_key(id, conversation.buckets, entry.fingerprint)]) {
        let Some(bucket) = dedupe.get_mut(&key)? else { continue };
        if bucket.remove(entry) {
            if bucket.is_empty() {
                dedupe.remove(&key);
            }
            conversation.entries -= 1;
            conversation.participants[sender].entries -= 1;
            conversation.timed.entries -= u64::from(timed == Some(key));
            break;
        }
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
    let seed = u64::from_be_bytes(cell_store::key::take(&conversation.to_bytes()[17..]));
    let mut key = [0; 24];
    key[..16].copy_from_slice(&mid.as_u128().to_be_bytes());
    key[16..].copy_from_slice(&(sender as u64).to_be_bytes());
    // The low half is as good as any.
    xxh3_64_with_seed(&key, seed) as u32
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use cell_store::Disk;
    use cell_types::{Eseq, UserId};
    use proptest::prelude::*;

    use super::*;
    use crate::mailboxes::stored::Message;
    use crate::tests::changes::*;
    use crate::tests::test_cell::{Memory, START, TestCell, direct, sent, sent_again};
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
                conversation: Conversation::direct(&alice, &bob, crate::mailboxes::stored::Lineage::FIRST),
                tables: Tables::open(Disk::open(Memory::default().database(), &crate::state::schema::SCHEMA).unwrap())
                    .unwrap(),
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
                flags: crate::messages::extras::MessageFlags::default(),
                reactions: Vec::new(),
                exp: None,
            };
            let key = MessageBlockKey::of(self.id, cseq);
            self.tables.messages.get_mut_or(&key, MessageBlock::default).unwrap().push(Arc::new(message), [7; 16]);
            insert(&mut self.tables.dedupe, self.id, &mut self.conversation, sender, (mid, cseq), Some(START)).unwrap();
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
            // These differ mostly in the upper bits.
            known.insert(0, ((1_790_000_000_000 + n) << 80) | (n * 7));
        }
        let lens = known.bucket_lens();
        assert_eq!(lens.iter().sum::<usize>(), 10_000);
        assert!(known.conversation.buckets >= 50 && *lens.iter().max().unwrap() < 500, "{lens:?}");
    }

    fn version_7(millis: u64, number: u64) -> u128 {
        u128::from(millis) << 80 | 7 << 76 | u128::from(number)
    }

    #[test]
    fn ids_with_a_time_change_only_the_newest_bucket() {
        let mut known = Known::new();
        let mid = |n: u64| version_7(START.as_millis() - 3_600_000 + n * 100, n);
        (0..10_000).for_each(|n| _ = known.insert((n % 2) as usize, mid(n)));
        drop(known.tables.dedupe.layers.freeze());
        (10_000..10_100).for_each(|n| _ = known.insert(0, mid(n)));
        assert!(known.tables.dedupe.layers.rows_in_memory().0 <= 2);
        assert_eq!((known.find(1, mid(77)), known.find(0, mid(77))), (Some(Cseq::new(78)), None));
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(16))]

        /// Clocks are right, behind, far ahead or stuck, and whole buckets are forgotten.
        #[test]
        fn ids_are_found_exactly_whatever_their_times(
            bursts in prop::collection::vec((prop_oneof![4 => -40..12_i64, 1 => -9_000..9_000_i64], 1..300_u64, 0..400_usize), 1..12),
        ) {
            let (mut known, mut kept, mut forgotten) = (Known::new(), std::collections::VecDeque::new(), Vec::new());
            for (seconds, count, to_forget) in bursts {
                for n in 0..count {
                    let mid = version_7(START.as_millis().saturating_add_signed(seconds * 1_000) + n * (count % 30), known.conversation.head.get());
                    prop_assert!(matches!(known.look_up(0, mid), Lookup::New));
                    kept.push_back((mid, known.insert(0, mid)));
                }
                for (mid, cseq) in kept.drain(..to_forget.min(kept.len()) * (to_forget % 2)) {
                    known.forget(0, mid, cseq);
                    forgotten.push(mid);
                }
            }
            prop_assert!(kept.iter().all(|(mid, cseq)| known.find(0, *mid) == Some(*cseq)));
            prop_assert!(forgotten.iter().all(|mid| known.find(0, *mid).is_none()));
            kept.into_iter().for_each(|(mid, cseq)| known.forget(0, mid, cseq));
            prop_assert_eq!((known.conversation.entries, known.conversation.timed.entries), (0, 0));
            prop_assert_eq!(known.tables.dedupe.layers.rows_in_memory().0, 0);
        }
    }

    #[test]
    fn deliberately_colliding_ids_are_refused_but_their_retries_are_not() {
        let mut cell = TestCell::new();
        let seed = u64::from_be_bytes(cell_store::key::take(&direct("alice", "bob").to_bytes()[17..]));
        // It cancels the second word of XXH3's secret, and with that a product that has the upper half in it.
        let lower = 0x1cad_21f7_2c81_017c_u64.wrapping_sub(seed).swap_bytes();
        let mut send = |from, to, upper: u128| {
            let mid = MessageId::from_u128(upper << 64 | u128::from(lower));
            let send = Sending { mid, ..cell.message(from, to, "hello") };
            cell.apply(Command::from(send))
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
        known.conversation.entries = 131_072;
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

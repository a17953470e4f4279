//! Limits how fast a home accepts bodies: the rate of a conversation, the rate of one user's copies, and the user's
//! daily quota (ADR 0036).

use std::collections::HashMap;
use std::num::NonZeroU32;
use std::sync::{Arc, Mutex, MutexGuard, Weak};

use cell_core::INLINE_MEMBERS_MAX;
use cell_gateway::Rates;
use cell_protocol::Failure;
use cell_types::{ConversationId, Timestamp, UserKey};
use tokio::time::Instant;

use super::quota::DailyQuota;
use super::refusal::too_fast;

/// The limits per user and per conversation.
#[derive(Debug, Clone, Copy, Default)]
pub struct Limits {
    /// The most concurrent connections of one user. `None` means unlimited.
    pub user_connections_max: Option<NonZeroU32>,
    /// The most messages per second in one conversation. `None` means unlimited.
    pub conversation_rate: Option<NonZeroU32>,
    /// Short bodies count against a user's rate of copies too.
    pub counts_all_copies: bool,
    /// The most megabytes of one user's messages per day. `None` means unlimited.
    pub user_daily_mb: Option<NonZeroU32>,
}

/// The bytes of one body, summed over all mailboxes, that are free unless `userRate` is set: 1 KiB for 256 members, 64
/// KiB for four.
const COPIES_FREE: usize = 256 << 10;

/// Copies are counted in units of this many bytes.
const UNIT_BYTES: usize = 128;

/// The units of copies that one user may cause per second: 2 MB. A burst fits the largest body in the largest group
/// that keeps copies.
const COPIES_PER_S: NonZeroU32 = NonZeroU32::new(16_000).expect("it is not zero");

/// One leader's rate limits. Its successor starts from zero.
pub(super) struct Pacing {
    since: Instant,
    messages: Option<Rates<ConversationId>>,
    copies: Rates<UserKey>,
    free_bytes: usize,
    quota: Option<Mutex<DailyQuota>>,
    growing: Mutex<HashMap<ConversationId, Weak<GrowthGuard>>>,
}

/// A guard that is held while a command that creates a group or adds members is pending. The applied state does not
/// show the group's size for the next command.
pub(super) struct GrowthGuard;

/// The amounts that a command is charged.
#[derive(Debug, Clone, Copy)]
pub(super) struct Cost {
    /// The conversation whose message rate is charged.
    conversation: Option<ConversationId>,
    writer: UserKey,
    /// In [`UNIT_BYTES`].
    copies: u64,
    /// The bytes that count against the quota.
    bytes: u64,
    /// The cell's volume stores them.
    is_stored: bool,
}

impl Cost {
    /// The writer, and the bytes that the cell stores.
    pub(super) fn stored(self) -> Option<(cell_types::PlacementKey, u64)> {
        self.is_stored.then_some((self.writer.placement, self.bytes))
    }
}

impl Pacing {
    pub(super) fn new(limits: Limits) -> Self {
        Self {
            since: Instant::now(),
            messages: limits.conversation_rate.map(Rates::new),
            copies: Rates::new(COPIES_PER_S),
            free_bytes: if limits.counts_all_copies { 0 } else { COPIES_FREE },
            quota: limits.user_daily_mb.map(|mb| Mutex::new(DailyQuota::new(u64::from(mb.get()) * 1_000_000))),
            growing: Mutex::default(),
        }
    }

    /// Whether a body of this length counts for neither the user's rate nor the quota, in any conversation.
    pub(super) fn is_free(&self, len: usize) -> bool {
        self.quota.is_none() && len * INLINE_MEMBERS_MAX <= self.free_bytes
    }

    /// The cost of a body of `len` bytes that `mailboxes` mailboxes store.
    pub(super) fn cost(
        &self,
        writer: UserKey,
        conversation: Option<ConversationId>,
        len: usize,
        mailboxes: usize,
    ) -> Cost {
        let copies = (len * mailboxes).saturating_sub(self.free_bytes).div_ceil(UNIT_BYTES) as u64;
        Cost { conversation, writer, copies, bytes: (len * mailboxes.max(1)) as u64, is_stored: true }
    }

    /// The cost of bytes that a short command makes the cell store: evidence, or thawed history.
    pub(super) const fn cost_of_bytes(writer: UserKey, bytes: u64) -> Cost {
        Cost { conversation: None, writer, copies: bytes.div_ceil(UNIT_BYTES as u64), bytes, is_stored: true }
    }

    /// The cost of a file, which is stored once and counts only against the quota.
    pub(super) const fn cost_of_file(writer: UserKey, bytes: u64) -> Cost {
        Cost { conversation: None, writer, copies: 0, bytes, is_stored: false }
    }

    /// The cost of the backend's message, to which only the conversation's rate applies.
    pub(super) const fn cost_of_backend(conversation: ConversationId) -> Cost {
        Cost { conversation: Some(conversation), writer: UserKey::FIRST, copies: 0, bytes: 0, is_stored: false }
    }

    pub(super) fn counts_messages(&self) -> bool {
        self.messages.is_some()
    }

    pub(super) fn mark_growing(&self, group: ConversationId) -> Arc<GrowthGuard> {
        let mut growing = self.growing.lock().expect("no panic happens under this lock");
        if growing.len() == growing.capacity() {
            growing.retain(|_, guard| guard.strong_count() > 0);
        }
        let guard = growing.get(&group).and_then(Weak::upgrade).unwrap_or_else(|| Arc::new(GrowthGuard));
        growing.insert(group, Arc::downgrade(&guard));
        guard
    }

    pub(super) fn is_growing(&self, group: ConversationId) -> bool {
        let growing = self.growing.lock().expect("no panic happens under this lock");
        growing.get(&group).is_some_and(|guard| guard.strong_count() > 0)
    }

    /// Charges the cost.
    ///
    /// # Errors
    /// When a limit does not allow the cost yet. Nothing is charged then.
    pub(super) fn take(&self, cost: Cost, now: Timestamp) -> Result<(), Failure> {
        let now_ms = u64::try_from(self.since.elapsed().as_millis()).unwrap_or(u64::MAX);
        cost.conversation.map_or(Ok(()), |conversation| self.take_message(conversation))?;
        let undo = |copies| self.refund(Cost { copies, bytes: 0, ..cost });
        if cost.copies > 0 {
            self.copies.take_many(cost.writer, cost.copies, now_ms).map_err(|wait_ms| {
                undo(0);
                too_fast(
                    wait_ms,
                    "rate limit exceeded for message bytes, which are copied to every member; retry later",
                )
            })?;
        }
        let taken = self
            .quota()
            .filter(|_| cost.bytes > 0)
            .map_or(Ok(()), |mut quota| quota.take(cost.writer, cost.bytes, now));
        taken.map_err(|wait| {
            undo(cost.copies);
            let wait_ms = u64::try_from(wait.as_millis()).unwrap_or(u64::MAX);
            too_fast(
                wait_ms,
                "this user's daily quota of message and file bytes is used up; it is renewed at midnight UTC",
            )
        })
    }

    fn take_message(&self, conversation: ConversationId) -> Result<(), Failure> {
        let now_ms = u64::try_from(self.since.elapsed().as_millis()).unwrap_or(u64::MAX);
        let taken = self.messages.as_ref().map_or(Ok(()), |rates| rates.take(conversation, now_ms));
        taken.map_err(|wait_ms| too_fast(wait_ms, "message rate limit exceeded for this conversation; retry later"))
    }

    fn quota(&self) -> Option<MutexGuard<'_, DailyQuota>> {
        self.quota.as_ref().map(|quota| quota.lock().expect("no panic happens under this lock"))
    }

    /// Refunds the cost of a command that had no effect.
    pub(super) fn refund(&self, cost: Cost) {
        if let Some((rates, conversation)) = self.messages.as_ref().zip(cost.conversation) {
            rates.refund(&conversation, 1);
        }
        self.copies.refund(&cost.writer, cost.copies);
        if let Some(mut quota) = self.quota() {
            quota.refund(cost.writer, cost.bytes);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use cell_protocol::limits::BODY_LEN_MAX;
    use cell_types::UserId;

    use super::*;

    fn cost(pacing: &Pacing, writer: &str, len: usize, mailboxes: usize) -> Cost {
        let (writer, other): (UserId, UserId) = (writer.parse().unwrap(), "zoe".parse().unwrap());
        pacing.cost(writer.key(), Some(ConversationId::direct(&writer, &other)), len, mailboxes)
    }

    fn take(pacing: &Pacing, writer: &str, len: usize, mailboxes: usize) -> Result<(), Failure> {
        pacing.take(cost(pacing, writer, len, mailboxes), Timestamp::default())
    }

    #[tokio::test(start_paused = true)]
    async fn the_largest_bodies_come_one_at_a_time_and_hold_up_nothing_else() {
        let pacing = Pacing::new(Limits::default());
        let heavy = || take(&pacing, "alice", BODY_LEN_MAX, 256);
        heavy().unwrap();
        let wait_ms = heavy().unwrap_err().retry_ms.unwrap();
        assert_eq!(wait_ms, 5_999);
        take(&pacing, "bob", BODY_LEN_MAX, 256).unwrap();
        for (len, mailboxes) in [(1 << 10, 256), (BODY_LEN_MAX, 4)] {
            assert!((0..10_000).all(|_| take(&pacing, "alice", len, mailboxes).is_ok()));
        }
        tokio::time::advance(Duration::from_millis(wait_ms)).await;
        heavy().unwrap();
        pacing.refund(cost(&pacing, "alice", BODY_LEN_MAX, 256));
        heavy().unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn a_body_that_is_refused_is_no_message_of_its_conversation() {
        let pacing = Pacing::new(Limits { conversation_rate: NonZeroU32::new(1), ..Limits::default() });
        let taken = |len| (0..20).filter(|_| take(&pacing, "alice", len, 256).is_ok()).count();
        assert_eq!([BODY_LEN_MAX, 1].map(taken), [1, 9]);
    }

    #[tokio::test(start_paused = true)]
    async fn with_a_user_rate_the_copies_of_short_bodies_count_too() {
        let pacing = Pacing::new(Limits { counts_all_copies: true, ..Limits::default() });
        assert!(!pacing.is_free(1_000));
        assert_eq!((0..1_000).filter(|_| take(&pacing, "alice", 1_000, 256).is_ok()).count(), 80);
    }

    #[tokio::test(start_paused = true)]
    async fn the_quota_counts_every_copy() {
        let pacing = Pacing::new(Limits { user_daily_mb: NonZeroU32::new(1), ..Limits::default() });
        assert_eq!((0..100).filter(|_| take(&pacing, "alice", 1_000, 100).is_ok()).count(), 10);
        assert!(take(&pacing, "alice", 1, 2).unwrap_err().message.contains("daily quota"));
    }
}

//! Erases a user in all cells. It may be interrupted and run again at any time.
//!
//! The order is [`Erasure::lock_out`], then [`Erasure::erase_all`].

use std::time::Duration;

use cell_types::{ConversationId, Cseq, PlacementKey, UserId};
use tokio::time::{Instant, sleep};

use super::ErasedConversation;
use super::{BackupNote, ErasedPart, Leaders, Remainder, Undelivered, UserConversation, UserDetails, UserStep};

/// Within this time, a healthy cluster commits or abandons every request from the user or the backend: a request is
/// retried for 10 s, and a cell queues it for up to 5 s more. Later requests from the user's devices are fenced (ADR
/// 0055).
pub const LOCKOUT_DURATION: Duration = Duration::from_secs(20);

/// Much less than the 5 s for which a revocation also refuses new tokens.
const REVOKE_INTERVAL: Duration = Duration::from_secs(1);

/// The wait before each round, so that deliveries in flight can arrive.
const SETTLE_DELAY: Duration = Duration::from_secs(1);

/// A sender who keeps writing to the user creates conversations as fast as they are erased.
const ROUNDS_MAX: u32 = 5;

/// Conversations that are erased at once.
const CONCURRENT_MAX: usize = 64;
/// The pause after each part, so that the leader can serve other requests.
const PAUSE: Duration = Duration::from_millis(5);

pub struct Erasure<'a, L> {
    pub leaders: L,
    pub erased: Erased,
    user: &'a UserId,
    revocation_note: BackupNote,
    erasure_note: BackupNote,
}

/// How much has been erased.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Erased {
    pub conversations: u64,
    pub messages: u64,
    pub reactions: u64,
}

#[derive(Debug)]
pub enum ErasureOutcome<E> {
    /// An export would have no device and no conversation.
    Empty,
    /// Everything from before the last round is erased, but others have written to the user since.
    KeptArriving,
    /// Everything that the user's home cell knows is erased, but a cell that may have more did not respond.
    CellUnreachable(E),
}

impl<'a, L: Leaders> Erasure<'a, L> {
    pub fn new(user: &'a UserId, leaders: L) -> Self {
        let (revocation_note, erasure_note) = (BackupNote::Stored, BackupNote::Stored);
        Self { leaders, erased: Erased::default(), user, revocation_note, erasure_note }
    }

    /// Why a restore could undo this erasure or its revocation.
    pub fn missing_note(&self) -> Option<&str> {
        match (&self.erasure_note, &self.revocation_note) {
            (BackupNote::Missing(why), _) | (_, BackupNote::Missing(why)) => Some(why),
            (BackupNote::Stored, BackupNote::Stored) => None,
        }
    }

    /// Revokes the user's tokens, calls `revoked`, and waits until none of the user's commands is in flight. That takes
    /// [`LOCKOUT_DURATION`], less the time for which the user has `already` been locked out.
    ///
    /// Erasing must not start earlier, because a later round may miss a late write.
    pub async fn lock_out(
        &mut self,
        already: Duration,
        revoked: impl FnOnce() -> Result<(), L::Error>,
    ) -> Result<(), L::Error> {
        self.revocation_note = self.leaders.step(self.user, UserStep::Revoke).await?;
        let until = Instant::now() + LOCKOUT_DURATION.saturating_sub(already);
        revoked()?;
        while Instant::now() < until {
            sleep(REVOKE_INTERVAL).await;
            // Otherwise a client would return with a new token, and keep writing.
            self.revocation_note = self.leaders.step(self.user, UserStep::Revoke).await?;
        }
        Ok(())
    }

    /// Erases every conversation, and then the user's own rows. Calls `progress` from time to time.
    pub async fn erase_all(
        &mut self,
        mut progress: impl FnMut(Erased) -> Result<(), L::Error>,
    ) -> Result<ErasureOutcome<L::Error>, L::Error> {
        for _ in 0..ROUNDS_MAX {
            sleep(SETTLE_DELAY).await;
            // This comes first, so that the home cell knows of everything delivered in between. What the home cell
            // knows is erased even if another cell is down.
            let undelivered_result = self.erase_undelivered().await;
            let listed: Vec<_> =
                self.list_conversations().await?.iter().map(|entry| (entry.conversation, Cseq::ZERO)).collect();
            for batch in listed.chunks(16 * CONCURRENT_MAX) {
                self.erase_conversations(batch.to_vec(), |_| true).await?;
                progress(self.erased)?;
            }
            self.empty_mailbox().await?;
            if let Err(error) = undelivered_result {
                return Ok(ErasureOutcome::CellUnreachable(error));
            }
            let UserDetails { devices, conversations, .. } =
                self.leaders.step(self.user, UserStep::Describe { after: None }).await?;
            if devices.is_empty() && conversations.is_empty() {
                // After this wait the deletions have reached other users' mailboxes, and the call makes every cell
                // remove the bodies there.
                sleep(SETTLE_DELAY).await;
                return Ok(self
                    .erase_undelivered()
                    .await
                    .map_or_else(ErasureOutcome::CellUnreachable, |()| ErasureOutcome::Empty));
            }
        }
        Ok(ErasureOutcome::KeptArriving)
    }

    /// All conversations that the user's home cell knows.
    pub async fn list_conversations(&mut self) -> Result<Vec<UserConversation>, L::Error> {
        let (mut all, mut after) = (Vec::new(), None);
        loop {
            let UserDetails { conversations, next, .. } =
                self.leaders.step(self.user, UserStep::Describe { after }).await?;
            all.extend(conversations);
            after = next;
            if after.is_none() {
                return Ok(all);
            }
        }
    }

    /// Erases the messages after the given `cseq` in each conversation, and then the membership. The user's home cell
    /// then forgets the conversations for which `forgets` is true.
    pub async fn erase_conversations(
        &mut self,
        mut pending: Vec<(ConversationId, Cseq)>,
        forgets: impl Fn(&ErasedConversation) -> bool,
    ) -> Result<(), L::Error> {
        while !pending.is_empty() {
            let (parts, mut done) = (pending.split_off(pending.len().saturating_sub(CONCURRENT_MAX)), Vec::new());
            let steps = parts.iter().map(|&(of, after)| UserStep::EraseConversation { of, after }).collect();
            let responses = self.leaders.steps(self.user, steps).await?;
            for ((id, _), ErasedPart { messages, reactions, rest }) in parts.into_iter().zip(responses) {
                self.erased.messages += u64::from(messages);
                self.erased.reactions += u64::from(reactions);
                match rest {
                    Remainder::After(next) => pending.push((id, next)),
                    Remainder::Nothing(erased) => done.extend(Some(erased).filter(&forgets)),
                }
            }
            if !done.is_empty() {
                let forget = |&ErasedConversation { conversation, incarnation, eseq, cseq }| UserStep::Forget {
                    conversation,
                    incarnation,
                    eseq,
                    cseq,
                };
                self.leaders.steps::<BackupNote>(self.user, done.iter().map(forget).collect()).await?;
                self.erased.conversations += done.len() as u64;
            }
            sleep(PAUSE).await;
        }
        Ok(())
    }

    /// The last step. It also empties the profile, forgets the devices, and stores the note.
    pub async fn empty_mailbox(&mut self) -> Result<(), L::Error> {
        self.erasure_note = self.leaders.step(self.user, UserStep::EraseUser).await?;
        Ok(())
    }

    /// Erases the conversations that the user's home cell may not know yet.
    async fn erase_undelivered(&mut self) -> Result<(), L::Error> {
        let mut rest = Some(PlacementKey::new(0));
        while let Some(from) = rest {
            let Undelivered { conversations, next } =
                self.leaders.step(self.user, UserStep::Undelivered { from }).await?;
            self.erase_conversations(conversations.into_iter().map(|id| (id, Cseq::ZERO)).collect(), |_| true).await?;
            rest = next;
        }
        Ok(())
    }
}

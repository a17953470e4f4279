//! Mentions in muted groups, fetched from the groups' home cells.
//!
//! All members in this cell share one index per group, which is extended as the group continues. So a message is scanned once per cell,
//! and only a user who is mentioned causes a call of their own.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use cell_api::op::{ConversationOp, Request, SearchStep};
use cell_core::scan::{Mention, Mentions, ScanResult};
use cell_core::users::{MutedGroup, PushItem};
use cell_protocol::{ErrorCode, Failure, SearchFilter};
use cell_raft::Replica;
use cell_types::{ConversationId, UserId, UserKey};
use serde::de::DeserializeOwned;
use tokio::time::{Instant, timeout};

use super::plan::MESSAGE_AGE_MAX;
use crate::cluster::rpc::Router;

/// The most that a user's other notifications wait for one call.
const LOOKUP_WITHIN: Duration = Duration::from_secs(1);

/// A group is not queried for this long after a failure.
pub(super) const SKIPPED_FOR: Duration = Duration::from_secs(5);

/// The most cached groups and mentions, at about 150 bytes each. Beyond that, the cache is cleared.
const CACHED_MAX: usize = 100_000;

/// Messages that are searched for an earlier mention if the newest one was deleted or hidden.
const FALLBACK_WORK: u32 = 1_024;

/// The group's home cell did not respond.
#[derive(Debug, Clone)]
pub(super) struct Unknown;

pub(super) struct MentionFinder {
    replica: Replica,
    router: Arc<Router>,
    cache: Mutex<Cache>,
}

#[derive(Default)]
struct Cache {
    /// By conversation and incarnation. An index is locked during a call, so that concurrent lookups share its result.
    groups: BTreeMap<(ConversationId, u32), Arc<tokio::sync::Mutex<Index>>>,
    /// Groups and mentions that were added.
    size: usize,
}

#[derive(Default)]
struct Index {
    mentions: Mentions,
    skipped_until: Option<Instant>,
}

impl MentionFinder {
    pub(super) fn new(replica: Replica, router: Arc<Router>) -> Self {
        Self { replica, router, cache: Mutex::default() }
    }

    /// The user's newest mention in the group, if it is unread and some device does not have it.
    pub(super) async fn news(&self, user: &UserId, group: &MutedGroup) -> Result<Option<PushItem>, Unknown> {
        let (key, shared) = (user.key(), self.index(group));
        let indexed = self.newest(&mut *shared.lock().await, key, group).await?;
        let Some(indexed) = indexed.filter(|mention| self.as_news(key, group, *mention).is_some()) else {
            return Ok(None);
        };
        if shared.lock().await.is_skipped() {
            return Err(Unknown);
        }
        // Reads the message as the user currently sees it. It may have been edited, deleted or hidden since it was
        // indexed.
        let filter = SearchFilter { mentions: Some(user.clone()), ..SearchFilter::default() };
        let (user, newest, work) = (user.clone(), indexed.cseq, FALLBACK_WORK);
        let step = SearchStep::Messages { user, filter, newest, count: 1, bytes: 0, work };
        let result = self.query::<ScanResult>(group.conversation, step).await;
        let mut index = shared.lock().await;
        let message = result.inspect_err(|_| index.skip())?.messages.pop();
        let mention = message.as_ref().map(|message| Mention { cseq: message.cseq, ts: message.ts });
        if index.mentions.newest.get(&key) == Some(&indexed) {
            index.mentions.newest.remove(&key);
            index.mentions.newest.extend(mention.map(|mention| (key, mention)));
        }
        drop(index);
        Ok(mention.and_then(|mention| self.as_news(key, group, mention)).map(|news| PushItem { message, ..news }))
    }

    fn as_news(&self, user: UserKey, group: &MutedGroup, mention: Mention) -> Option<PushItem> {
        let is_recent = self.replica.time().since(mention.ts) < MESSAGE_AGE_MAX;
        is_recent.then(|| self.replica.query(|state| state.mention_push(user, group, mention)))??
    }

    /// Extends the index to the head that the user's mailbox knows.
    async fn newest(&self, index: &mut Index, user: UserKey, group: &MutedGroup) -> Result<Option<Mention>, Unknown> {
        if index.mentions.upto < group.head {
            if index.is_skipped() {
                return Err(Unknown);
            }
            let step =
                SearchStep::Mentions { after: index.mentions.upto, since: self.replica.time().minus(MESSAGE_AGE_MAX) };
            let Mentions { upto, newest } = self.query(group.conversation, step).await.inspect_err(|_| index.skip())?;
            let before = index.mentions.newest.len();
            index.mentions.newest.extend(newest);
            index.mentions.upto = upto.max(group.head);
            self.lock().size += index.mentions.newest.len() - before;
        }
        Ok(index.mentions.newest.get(&user).copied())
    }

    /// A group that was deleted, or that the user has left, has no mentions.
    async fn query<T: DeserializeOwned + Default>(&self, id: ConversationId, step: SearchStep) -> Result<T, Unknown> {
        let request = Request::Conversation(id, ConversationOp::SearchAs(step));
        match timeout(LOOKUP_WITHIN, async { self.router.call(id.home(), request).await?.unpack() }).await {
            Ok(Ok(response)) => Ok(response),
            Ok(Err(Failure { code: ErrorCode::NotFound, .. })) => Ok(T::default()),
            failed => {
                let error = failed.ok().and_then(Result::err);
                tracing::debug!(conv = %id, ?error, "failed to look for mentions in a muted group; retrying later");
                Err(Unknown)
            }
        }
    }

    fn index(&self, group: &MutedGroup) -> Arc<tokio::sync::Mutex<Index>> {
        let mut cache = self.lock();
        if cache.size >= CACHED_MAX {
            *cache = Cache::default();
        }
        let key = (group.conversation, group.incarnation);
        cache.size += usize::from(!cache.groups.contains_key(&key));
        cache.groups.entry(key).or_default().clone()
    }

    fn lock(&self) -> MutexGuard<'_, Cache> {
        self.cache.lock().expect("no panic happens under this lock")
    }
}

impl Index {
    fn is_skipped(&self) -> bool {
        self.skipped_until.is_some_and(|until| Instant::now() < until)
    }

    fn skip(&mut self) {
        self.skipped_until = Some(Instant::now() + SKIPPED_FOR);
    }
}

//! The messages that a user's mailbox lacks, fetched from their conversations' homes. The members of a large group share one lookup.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cell_api::op::{ConversationOp, Request};
use cell_core::mailboxes::Message;
use cell_core::messages::content::mentions;
use cell_core::users::PushItem;
use cell_protocol::{ErrorCode, Failure};
use cell_push::Notification;
use cell_raft::Replica;
use cell_types::{Body, Useq};
use cell_types::{ConversationId, Cseq};
use tokio::sync::OnceCell;
use tokio::time::{Instant, timeout};

use super::mentions::Unknown;
use crate::cluster::rpc::Router;

/// Shorter than [`super::plan::GRACE`], so a notification shows the message as it was after the entry that caused it.
const CACHED_FOR: Duration = Duration::from_secs(1);

/// The most cached messages, at up to 64 KiB each.
const CACHED_MAX: usize = 1_024;

/// The messages that are tried after the newest one has caused no notification.
const EARLIER_MAX: usize = 15;

const LOOKUP_WITHIN: Duration = Duration::from_secs(1);

type Found = Result<Option<Message>, Unknown>;
type Lookups = BTreeMap<(ConversationId, Cseq), Arc<OnceCell<Found>>>;

pub(super) struct Messages {
    router: Arc<Router>,
    /// All lookups began after this instant.
    cache: Mutex<(Instant, Lookups)>,
}

impl Messages {
    pub(super) fn new(router: Arc<Router>) -> Self {
        Self { router, cache: Mutex::new((Instant::now(), Lookups::new())) }
    }

    /// `None` if the message or its conversation is gone.
    async fn get(&self, id: ConversationId, cseq: Cseq) -> Found {
        let lookup = {
            let mut cache = self.cache.lock().expect("no panic happens under this lock");
            if cache.0.elapsed() >= CACHED_FOR || cache.1.len() >= CACHED_MAX {
                *cache = (Instant::now(), Lookups::new());
            }
            cache.1.entry((id, cseq)).or_default().clone()
        };
        lookup.get_or_init(|| self.fetch(id, cseq)).await.clone()
    }

    async fn fetch(&self, id: ConversationId, cseq: Cseq) -> Found {
        let request = Request::Conversation(id, ConversationOp::Stored(cseq));
        match timeout(LOOKUP_WITHIN, async { self.router.call(id.home(), request).await?.unpack() }).await {
            Ok(Ok(message)) => Ok(Some(message)),
            Ok(Err(Failure { code: ErrorCode::NotFound, .. })) => Ok(None),
            failed => {
                tracing::debug!(conv = %id, error = ?failed.ok().and_then(Result::err), "failed to fetch a message to push; will retry");
                Err(Unknown)
            }
        }
    }

    /// Fetches the message if the mailbox lacks it. False if it turns out to cause no notification. The device has been notified up to
    /// the entry `notified`.
    pub(super) async fn complete(
        &self,
        replica: &Replica,
        news: &mut PushItem,
        notified: Useq,
        notification: &mut Notification,
    ) -> Result<bool, Unknown> {
        if let Some(message) = &news.message {
            return Ok(message.flags.extras().is_pushed());
        }
        let known = news.heads.iter().filter(|(useq, _)| *useq <= notified).map(|(_, cseq)| cseq.get()).max();
        let earlier = (known.map_or(news.cseq.get(), |known| known + 1)..news.cseq.get()).rev().take(EARLIER_MAX);
        for cseq in [news.cseq].into_iter().chain(earlier.map(Cseq::new)) {
            let user = notification.user.as_str();
            let Some(message) = self.get(news.conversation, cseq).await? else { break };
            if message.sender.as_str() == user {
                break;
            }
            let is_for_user = |body: &Body| !news.needs_mention || mentions(body.as_bytes()).any(|it| it == user);
            if message.body.as_ref().is_some_and(is_for_user) && message.flags.extras().is_pushed() {
                (news.cseq, news.message) = (cseq, Some(message));
                if notification.text.is_some() {
                    super::plan::show_text(notification, news, replica.time());
                }
                return Ok(true);
            }
        }
        Ok(false)
    }
}

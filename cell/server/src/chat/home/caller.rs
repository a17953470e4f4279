//! The session that has sent a command, and the way back to it.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use cell_gateway::home::{FromHome, SessionId, TraceId};
use cell_protocol::limits::SERVER_FRAME_LEN_MAX;
use cell_protocol::{Answer, Failure};
use cell_types::{Timestamp, UserId};
use tokio::time::timeout;

use super::leader::Leader;
use super::reply_sink::ReplySink;

/// Bytes of the messages of one page. The frame around them must stay below the server's limit.
pub(super) const PAGE_BYTES_MAX: usize = SERVER_FRAME_LEN_MAX - (128 << 10);
/// The same for a page of history, which also has up to 256 notices.
pub(crate) const HISTORY_BYTES_MAX: usize = PAGE_BYTES_MAX - (128 << 10);

/// Well below the three seconds after which a gateway considers a silent cell to be down.
const WORKING_AFTER: Duration = Duration::from_secs(1);

/// Called once, with the result of a command.
pub(super) type Respond = Box<dyn FnOnce(Result<Answer, Failure>) + Send>;

#[derive(Clone)]
pub(super) struct Caller {
    pub(super) sink: Arc<dyn ReplySink>,
    pub(super) session: SessionId,
    pub(super) trace: TraceId,
    pub(super) user: UserId,
    /// When the token of a write was issued.
    pub(super) issued_at: Option<Timestamp>,
}

impl Caller {
    /// Awaits something outside this cell. If that takes long, it notifies the gateway, which would otherwise consider the cell down.
    pub(super) async fn with_keepalive<T>(&self, leader: &Leader, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        if let Ok(done) = timeout(WORKING_AFTER, &mut work).await {
            return done;
        }
        if leader.is_leader() && !leader.replica.status().borrow().is_cut_off {
            self.sink.push(FromHome::Working { session: self.session });
        }
        work.await
    }
}

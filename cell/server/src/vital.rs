//! Tasks that a process cannot do without: with one of them gone it would seem healthy, and deliver or move nothing any more.
//!
//! What serves one connection or one request is not vital: a bug that a client can provoke would end replica after replica.

use cell_raft::runtime::spawn_watched;
use tokio::sync::Notify;

static PANICKED: Notify = Notify::const_new();

/// Starts a task whose panic ends the process. It may return.
pub(crate) fn spawn(task: impl Future<Output = ()> + Send + 'static) -> tokio::task::JoinHandle<()> {
    spawn_watched(task, || PANICKED.notify_one())
}

/// Returns once such a task has panicked, also before this call. For one caller.
pub(crate) async fn panicked() {
    PANICKED.notified().await;
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_panic_is_told_and_a_return_is_not() {
        spawn(async {}).await.unwrap();
        assert_eq!(panicked().now_or_never(), None);
        spawn(async { panic!("a bug") }).await.unwrap_err();
        assert_eq!(panicked().now_or_never(), Some(()));
    }
}

//! Tasks that a process cannot do without. If one of them died, the process would seem healthy but stop delivering
//! messages or moving ranges.
//!
//! A task that serves one connection or one request is not vital, because a bug that a client can provoke would then
//! terminate one replica after another.

use cell_raft::runtime::spawn_watched;
use tokio::sync::Notify;

static PANICKED: Notify = Notify::const_new();

/// Starts a task whose panic terminates the process. The task may return normally.
pub(crate) fn spawn(task: impl Future<Output = ()> + Send + 'static) -> tokio::task::JoinHandle<()> {
    spawn_watched(task, || PANICKED.notify_one())
}

/// Returns once a vital task has panicked, even before this call. It supports only one caller.
pub(crate) async fn panicked() {
    PANICKED.notified().await;
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_panic_is_reported_and_a_return_is_not() {
        spawn(async {}).await.unwrap();
        assert_eq!(panicked().now_or_never(), None);
        spawn(async { panic!("a bug") }).await.unwrap_err();
        assert_eq!(panicked().now_or_never(), Some(()));
    }
}

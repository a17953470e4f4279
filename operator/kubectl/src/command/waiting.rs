//! Waits until the operator has carried out a request, and shows its status messages as progress.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::ensure;
use crds::ChatClusterObject;
use crds::status::Reason;
pub(super) use operator_commands::waiting::State;
use operator_commands::waiting::{Poll, Waiter};

use super::status::{condition, true_message, why_not_ready};
use crate::cluster_handle::ClusterHandle;

/// The operator's status is consistent, but it follows the cluster with a delay.
pub(super) const WAITER: Waiter =
    Waiter { program: "kubectl chat", confirmations: 1, blocked_max: Duration::from_secs(15) };

/// Waits for an operation that no block of the cluster stops.
pub(super) async fn wait(poll: impl AsyncFn() -> anyhow::Result<State>) -> anyhow::Result<ExitCode> {
    WAITER.wait(async || poll().await.map(Poll::from)).await
}

/// Like [`wait`], for an operation that makes no progress while the cluster is paused or blocked.
pub(super) async fn wait_unless_stuck(
    handle: &ClusterHandle,
    poll: impl AsyncFn(&ChatClusterObject) -> anyhow::Result<State>,
) -> anyhow::Result<ExitCode> {
    wait_unless_blocked(handle, async |cluster| {
        let state = poll(cluster).await?;
        if matches!(state, State::InProgress { .. }) {
            refuse_if_paused(cluster)?;
        }
        Ok(state)
    })
    .await
}

/// Like [`wait`], for a response that the operator also gives while the cluster is paused.
pub(super) async fn wait_unless_blocked(
    handle: &ClusterHandle,
    poll: impl AsyncFn(&ChatClusterObject) -> anyhow::Result<State>,
) -> anyhow::Result<ExitCode> {
    let poll = async || {
        let cluster = handle.cluster().await?;
        Ok(match (poll(&cluster).await?, why_stuck(&cluster)) {
            (State::InProgress { .. }, Some(blocked)) => {
                let why = format!("manual action required: {blocked}");
                Poll { block: Some(why.clone()), ..State::in_progress(why).into() }
            }
            (state, _) => state.into(),
        })
    };
    WAITER.wait(poll).await
}

/// The block that stops the operation, if any. Most blocks affect one cell or replica, while the others continue their
/// moves.
fn why_stuck(cluster: &ChatClusterObject) -> Option<&str> {
    let is_moving = reason(cluster, "Balanced") == Some(Reason::Moving);
    why_halted(cluster)
        .or(true_message(cluster, "Blocked").filter(|_| !is_moving && !is_for_volumes(cluster, "Blocked")))
}

/// Why the operator cannot reconcile the cluster at all. The status of moves is then outdated.
pub(super) fn why_halted(cluster: &ChatClusterObject) -> Option<&str> {
    let is_halting = reason(cluster, "Blocked").is_some_and(Reason::is_halting);
    true_message(cluster, "Blocked").filter(|_| is_halting)
}

/// Whether the condition is about volumes that cannot grow. Such a block delays nothing else, and is reported only if
/// there is no other.
fn is_for_volumes(cluster: &ChatClusterObject, kind: &str) -> bool {
    reason(cluster, kind) == Some(Reason::VolumesFixed)
}

fn reason(cluster: &ChatClusterObject, kind: &str) -> Option<Reason> {
    Reason::parse(&condition(cluster, kind)?.reason)
}

pub(super) fn refuse_if_paused(cluster: &ChatClusterObject) -> anyhow::Result<()> {
    ensure!(
        cluster.spec.paused != Some(true),
        "the ChatCluster is paused: set spec.paused to false to resume reconciliation"
    );
    ensure!(
        cluster.spec.hibernate != Some(true) || true_message(cluster, "Hibernated").is_none(),
        "the ChatCluster is hibernated: set spec.hibernate to false to wake it up"
    );
    Ok(())
}

/// Waits until the cluster matches its spec, except for the size of volumes: adding cells is the remedy if those cannot
/// grow.
pub(super) async fn wait_until_scaled(handle: &ClusterHandle, cells: u32) -> anyhow::Result<ExitCode> {
    wait_unless_stuck(handle, async |cluster| Ok(scaled(cluster, cells))).await
}

fn scaled(cluster: &ChatClusterObject, cells: u32) -> State {
    if cluster.spec.cells == Some(cells) {
        converged(cluster)
    } else {
        State::Failed(format!("another request changed spec.cells, which is no longer {cells}"))
    }
}

fn converged(cluster: &ChatClusterObject) -> State {
    if let Some(what) = true_message(cluster, "Progressing") {
        return State::in_progress(what.to_owned());
    }
    // A spec whose volume size cannot be reached never counts as observed.
    let cells = cluster.status.as_ref().and_then(|status| u32::try_from(status.cells?).ok());
    let lacks_only_size = is_for_volumes(cluster, "Ready") && cells.is_some() && cells == cluster.spec.cells;
    match why_not_ready(cluster) {
        None => State::Done(true_message(cluster, "Ready").unwrap_or_default().to_owned()),
        Some(why) if lacks_only_size => State::Done(format!("the cluster has the desired number of cells, but {why}")),
        Some(why) => State::in_progress(why.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::status::tests::cluster;

    #[test]
    fn a_block_elsewhere_does_not_end_the_wait_while_ranges_move() {
        let mut blocked = cluster(&[("Balanced", "False", "uneven"), ("Blocked", "True", "c7-0 cannot go on")]);
        assert_eq!(why_stuck(&blocked), Some("c7-0 cannot go on"));
        blocked.status.as_mut().unwrap().conditions[0].reason = "Moving".into();
        assert_eq!(why_stuck(&blocked), None);
        blocked.status.as_mut().unwrap().conditions[1].reason = "KeysUnusable".into();
        assert!(why_stuck(&blocked).is_some(), "that one is of the whole cluster");
    }

    #[test]
    fn a_scaling_that_another_request_has_changed_fails() {
        let mut ready = cluster(&[("Ready", "True", "as wished")]);
        ready.spec.cells = Some(1);
        assert_eq!(scaled(&ready, 1), converged(&ready));
        assert!(matches!(scaled(&ready, 4), State::Failed(_)));
    }

    #[test]
    fn volumes_that_cannot_grow_neither_end_a_scaling_nor_keep_it_from_being_done() {
        let mut tight = cluster(&[("Ready", "False", "no room"), ("Blocked", "True", "no room")]);
        (tight.spec.cells, tight.status.as_mut().unwrap().cells) = (Some(2), Some(2));
        assert_eq!((why_stuck(&tight), converged(&tight)), (Some("no room"), State::in_progress("no room".into())));
        tight
            .status
            .as_mut()
            .unwrap()
            .conditions
            .iter_mut()
            .for_each(|condition| condition.reason = "VolumesFixed".into());
        let done = State::Done("the cluster has the desired number of cells, but no room".into());
        assert_eq!((why_stuck(&tight), converged(&tight)), (None, done));
        tight.spec.cells = Some(3);
        assert_eq!(converged(&tight), State::in_progress("no room".into()));
    }
}

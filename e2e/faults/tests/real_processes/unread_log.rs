//! The reader of a replica's log stalls, as a container runtime with a full disk does.

use e2e_kit::{HEAL_LIMIT, StandaloneReplica, await_condition, metrics};

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_whose_log_is_not_read_continues_and_counts_dropped_lines() -> anyhow::Result<()> {
    let key = tempfile::NamedTempFile::new()?;
    std::fs::write(&key, "a key of thirty-two bytes at least")?;
    let (_unread, errors) = std::io::pipe()?;
    let flags = ["--log", "trace", "--heartbeat-ms", "10", "--token-key", &key.path().to_string_lossy()];
    let replica = StandaloneReplica::start_logging_to(Some(errors.into()), &flags).await?;
    for metric in ["chatcells_log_lines_dropped_total", r#"chatcells_raft_role{role="leader"}"#] {
        await_condition(metric, HEAL_LIMIT, async || match metrics::value(&replica.metrics, metric).await {
            Ok(1..) => Ok(()),
            other => Err(format!("{other:?}")),
        })
        .await?;
    }
    replica.finish();
    Ok(())
}

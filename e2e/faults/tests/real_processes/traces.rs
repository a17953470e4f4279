//! OpenTelemetry traces of commands, as a collector receives them from real replicas.

use std::time::Duration;

use cell_types::UserId;
use e2e_kit::collector::Collector;
use e2e_kit::{Chat, HEAL_LIMIT, LocalCluster, Options, await_condition};
use tokio::net::TcpListener;

/// Starts a cluster whose `spec.tracing` samples every command.
async fn traced(collector: &TcpListener, mut options: Options) -> anyhow::Result<LocalCluster> {
    let file = tempfile::NamedTempFile::new()?;
    let spec = format!("{{ tracing: {{ endpoint: 'http://{}', sampleRatio: 1 }} }}", collector.local_addr()?);
    let head = "apiVersion: chatcells.dev/v1alpha1\nkind: ChatCluster\nmetadata: { name: local }";
    std::fs::write(&file, format!("{head}\nspec: {spec}\n"))?;
    options.arguments = vec!["-f".to_owned(), file.path().display().to_string()];
    options.environment.push(("OTEL_BSP_SCHEDULE_DELAY", "100"));
    LocalCluster::start(options).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_send_through_a_follower_is_one_trace_from_the_gateway_to_the_commit() -> anyhow::Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let environment = vec![
        ("OTEL_EXPORTER_OTLP_HEADERS", "x-tenant=blue"),
        ("OTEL_RESOURCE_ATTRIBUTES", "deployment.environment.name=test"),
    ];
    let mut cluster = traced(&listener, Options { environment, ..Options::default() }).await?;
    let collector = Collector::start(listener);
    let (follower, leader) = (cluster.follower().await?, cluster.leader().await?);
    let (client, _updates) = cluster.connect(&"alice".parse()?, &follower).await?;

    client.send("robert".parse::<UserId>()?, "confidential").await?.await?;

    let [send, home, commit] = await_condition("the trace is complete", HEAL_LIMIT, async || {
        let traces = collector.traces();
        let complete = traces.iter().filter(|root| root.name == "send").find_map(|send| {
            let home = send.child("home")?;
            Some([send.clone(), home.clone(), home.child("commit")?.clone()])
        });
        complete.ok_or_else(|| format!("{traces:?}"))
    })
    .await?;
    for (span, replica) in [(&send, &follower), (&home, &leader), (&commit, &leader)] {
        assert!(span.get("service.instance.id").ends_with(&replica.name), "{span:?}");
        let attributes = ["service.name", "chatcells.outcome", "deployment.environment.name"].map(|key| span.get(key));
        assert_eq!(attributes, ["chatcells-cell", "ok", "test"]);
    }
    assert!(send.time.contains(commit.time.start()) && send.time.contains(commit.time.end()), "{send:?}");
    let dump = collector.dump();
    assert!(dump.contains(r#""x-tenant": "blue""#), "{dump}");
    // Every JSON Web Token begins with `eyJ`.
    for secret in ["confidential", "alice", "robert", "eyJ"] {
        assert!(!dump.contains(secret), "{secret} is in {dump}");
    }
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn chat_continues_while_the_collector_hangs_and_traces_resume_afterwards() -> anyhow::Result<()> {
    // The kernel accepts its connections, and nothing reads them yet.
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let environment = vec![("OTEL_BSP_MAX_QUEUE_SIZE", "30"), ("OTEL_EXPORTER_OTLP_TIMEOUT", "3000")];
    let mut cluster = traced(&listener, Options { replicas: 1, environment, ..Options::default() }).await?;
    let mut chat = Chat::start(&mut cluster).await?;

    // At the collector's pace of 30 spans in 3 s, these would take 150 s.
    chat.wait_acks(500, Duration::from_secs(30)).await?;
    cluster.wait_logged("failed to export traces").await?;

    let sent = chat.acked();
    let collector = Collector::start(listener);
    cluster.wait_logged("the collector accepts traces again").await?;
    let (kept, since) = (collector.traces().len() as u64, chat.acked() - sent);
    assert!(kept < sent / 2 + since, "{kept} traces arrived of {sent} commands during the outage, and {since} since");
    chat.finish().await.assert_clean();
    cluster.finish().await
}

//! `load group` on NATS: one publisher at a fixed rate, and the time until the last subscriber has each message.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use futures_util::{StreamExt, TryStreamExt, stream};
use serde::Serialize;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval_at, timeout};

use super::client::{Client, await_routes};
use super::stream::{Publisher, Received, Stream};
use super::{HANDSHAKES_MAX, WAIT_MAX};
use crate::check::Violations;
use crate::clock::{Clock, Nanos};
use crate::dataset::Dataset;
use crate::measure::{Histogram, Quantiles};

/// As in `load group`.
const WARM_UP: Duration = Duration::from_secs(2);
const BODY_LEN: usize = 150;

#[derive(Debug, Clone)]
pub struct Config {
    /// The WebSocket addresses of all servers.
    pub servers: Vec<SocketAddr>,
    pub run: String,
    /// The number of members besides the sender.
    pub members: u32,
    pub rate_per_s: f64,
    pub seconds: f64,
}

#[derive(Debug, Clone, Serialize)]
pub struct Report {
    pub members: u32,
    pub messages: u32,
    pub send_to_ack: Quantiles,
    pub send_to_last_member: Quantiles,
    pub violations: Violations,
}

/// Subscribes the members, publishes, and collects when each message arrived.
pub async fn run(config: &Config) -> anyhow::Result<Report> {
    let (clock, dataset) = (Clock::start(), Arc::new(Dataset::new(&config.run)));
    let stream = Stream::create(&config.servers, &config.run).await?;
    let (server, subject) = (|index: u32| config.servers[index as usize % config.servers.len()], stream.subject(0));
    let mut publisher = Publisher::connect(server(config.members), &stream, 0).await?;
    let subscribing = stream::iter(0..config.members).map(|member| Client::subscribe(server(member), &subject));
    let members: Vec<Client> = subscribing.buffered(HANDSHAKES_MAX).try_collect().await?;
    await_routes(&config.servers, &stream.name).await?;

    let messages = (config.rate_per_s * config.seconds).ceil() as u32;
    let mut listening: JoinSet<_> =
        members.into_iter().map(|member| listen(member, Arc::clone(&dataset), clock, messages)).collect();
    let mut ticks = interval_at(Instant::now() + WARM_UP, Duration::from_secs_f64(1.0 / config.rate_per_s));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (mut sent_at, mut to_ack) = (Vec::new(), Histogram::default());
    for _ in 0..messages {
        ticks.tick().await;
        let at = clock.now();
        publisher.publish(&dataset, BODY_LEN);
        while publisher.acked < publisher.sent {
            timeout(WAIT_MAX, publisher.exchange()).await.context("JetStream did not acknowledge a message")??;
        }
        to_ack.record_nanos(clock.now() - at);
        sent_at.push(at);
    }

    // The connections stay open until all have finished, so that closing them does not delay the last message.
    let (mut last_at, mut violations, mut finished) = (sent_at.clone(), Violations::default(), Vec::new());
    while let Some(member) = timeout(WAIT_MAX, listening.join_next()).await.context("a member missed a message")? {
        let MemberResult { client, arrivals, violations: seen } = member??;
        last_at.iter_mut().zip(arrivals).for_each(|(last, at)| *last = at.max(*last));
        violations.add(seen);
        finished.push(client);
    }
    stream.check_count(messages.into(), &mut violations).await?;
    let mut to_last = Histogram::default();
    sent_at.iter().zip(last_at).for_each(|(sent, last)| to_last.record_nanos(last - sent));
    Ok(Report {
        members: config.members,
        messages,
        send_to_ack: to_ack.quantiles(),
        send_to_last_member: to_last.quantiles(),
        violations,
    })
}

struct MemberResult {
    client: Client,
    arrivals: Vec<Nanos>,
    violations: Violations,
}

async fn listen(
    mut client: Client,
    dataset: Arc<Dataset>,
    clock: Clock,
    messages: u32,
) -> anyhow::Result<MemberResult> {
    let (mut received, mut arrivals, mut violations) = (Received::new(0, BODY_LEN), Vec::new(), Violations::default());
    while received.count < messages {
        client.exchange(|message| received.check(&dataset, message.payload, &mut violations)).await?;
        arrivals.resize(received.count as usize, clock.now());
    }
    Ok(MemberResult { client, arrivals, violations })
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{} members, {} messages", self.members, self.messages)?;
        for (name, q) in [("send to ack", &self.send_to_ack), ("send to the last member", &self.send_to_last_member)] {
            let Quantiles { p50_ms, p99_ms, max_ms, .. } = q;
            writeln!(f, "{name}, ms: p50 {p50_ms:.2}  p99 {p99_ms:.2}  max {max_ms:.2}")?;
        }
        write!(f, "{}", self.violations)
    }
}

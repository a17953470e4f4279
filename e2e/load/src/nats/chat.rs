//! `load chat` on NATS: in each pair, one user sends in a closed loop and the other receives.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU32};
use std::time::Duration;

use anyhow::Context;
use futures_util::{StreamExt, TryStreamExt, stream};
use serde::Serialize;
use tokio::sync::{Notify, oneshot};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use super::client::{Client, await_routes};
use super::protocol;
use super::stream::{Publisher, Received, Stream};
use super::{HANDSHAKES_MAX, WAIT_MAX};
use crate::check::Violations;
use crate::dataset::Dataset;
use crate::measure::own_cpu_ms;

#[derive(Debug, Clone)]
pub struct Config {
    /// The WebSocket addresses of all servers.
    pub servers: Vec<SocketAddr>,
    pub run: String,
    pub pairs: u32,
    /// Messages that are not yet both acknowledged and delivered.
    pub inflight: u32,
    /// Each recipient has a durable consumer, and acknowledges each message. Otherwise it has a plain subscription.
    pub is_durable: bool,
    pub body_len: usize,
    pub warmup: Duration,
    /// Follows the warm-up.
    pub measured: Duration,
}

#[derive(Debug, Clone, Serialize)]
pub struct Report {
    /// Messages that were both acknowledged and delivered in the measured time.
    pub done_per_s: f64,
    /// All messages from the start to the end.
    pub messages: u64,
    pub generator_cpu_us_per_message: f64,
    pub violations: Violations,
}

/// A run whose clients are connected.
#[derive(Debug)]
pub struct Run {
    config: Config,
    stream: Stream,
    pairs: Vec<(Publisher, Client)>,
}

/// What the tasks of a run share.
struct Shared {
    config: Config,
    dataset: Dataset,
    is_stopping: AtomicBool,
    progress: Vec<Progress>,
}

/// The progress of one pair.
#[derive(Default)]
struct Progress {
    acked: AtomicU32,
    delivered: AtomicU32,
    arrival: Notify,
}

impl Progress {
    fn done(&self) -> u32 {
        self.acked.load(Relaxed).min(self.delivered.load(Relaxed))
    }
}

impl Run {
    /// Creates the stream and spreads the connections over the servers, as `load chat` does.
    pub async fn connect(config: Config) -> anyhow::Result<Self> {
        let stream = Stream::create(&config.servers, &config.run).await?;
        let server = |index: u32| config.servers[index as usize % config.servers.len()];
        let connect = async |pair| {
            let publisher = Publisher::connect(server(pair), &stream, pair).await?;
            let subject = if config.is_durable { stream.delivery_subject(pair) } else { stream.subject(pair) };
            let recipient = Client::subscribe(server(pair + 1), &subject).await?;
            if config.is_durable {
                stream.create_consumer(pair).await?;
            }
            anyhow::Ok((publisher, recipient))
        };
        let pairs = stream::iter(0..config.pairs).map(connect).buffered(HANDSHAKES_MAX).try_collect().await?;
        await_routes(&config.servers, &stream.name).await?;
        Ok(Self { config, stream, pairs })
    }

    /// Sends, waits until everything has arrived, and checks the stream.
    pub async fn finish(self) -> anyhow::Result<Report> {
        let Self { config, stream, pairs } = self;
        let progress = pairs.iter().map(|_| Progress::default()).collect();
        let shared =
            Arc::new(Shared { dataset: Dataset::new(&config.run), config, is_stopping: false.into(), progress });
        let mut tasks = JoinSet::new();
        for (pair, (publisher, recipient)) in (0..).zip(pairs) {
            let (sent, all_sent) = oneshot::channel();
            tasks.spawn(send(Arc::clone(&shared), pair, publisher, sent));
            tasks.spawn(receive(Arc::clone(&shared), pair, recipient, all_sent));
        }
        sleep(shared.config.warmup).await;
        let (start, done_before, cpu_before) = (Instant::now(), shared.done(), own_cpu_ms());
        sleep(shared.config.measured).await;
        let (elapsed, done, cpu_ms) = (start.elapsed(), shared.done() - done_before, own_cpu_ms() - cpu_before);
        shared.is_stopping.store(true, Relaxed);

        let mut violations = Violations::default();
        let late = "NATS did not acknowledge and deliver every message";
        while let Some(task) = timeout(WAIT_MAX, tasks.join_next()).await.context(late)? {
            violations.add(task??);
        }
        stream.check_count(shared.done(), &mut violations).await?;
        Ok(Report {
            done_per_s: done as f64 / elapsed.as_secs_f64(),
            messages: shared.done(),
            generator_cpu_us_per_message: cpu_ms as f64 * 1000.0 / done.max(1) as f64,
            violations,
        })
    }
}

impl Shared {
    fn done(&self) -> u64 {
        self.progress.iter().map(|pair| u64::from(pair.done())).sum()
    }
}

/// Reports the number of its messages once all are acknowledged.
async fn send(
    shared: Arc<Shared>,
    pair: u32,
    mut publisher: Publisher,
    sent: oneshot::Sender<u32>,
) -> anyhow::Result<Violations> {
    let progress = &shared.progress[pair as usize];
    loop {
        while publisher.sent - progress.done() < shared.config.inflight && !shared.is_stopping.load(Relaxed) {
            publisher.publish(&shared.dataset, shared.config.body_len);
        }
        if publisher.acked == publisher.sent && shared.is_stopping.load(Relaxed) {
            // A recipient that has failed reports its own error.
            sent.send(publisher.sent).unwrap_or_default();
            return Ok(Violations::default());
        }
        publisher.client.flush().await?;
        tokio::select! {
            biased;
            exchanged = publisher.exchange() => exchanged?,
            () = progress.arrival.notified() => {}
        }
        progress.acked.store(publisher.acked, Relaxed);
    }
}

async fn receive(
    shared: Arc<Shared>,
    pair: u32,
    mut client: Client,
    mut all_sent: oneshot::Receiver<u32>,
) -> anyhow::Result<Violations> {
    let (mut received, mut violations) = (Received::new(pair, shared.config.body_len), Violations::default());
    let mut expected = None;
    while expected.is_none_or(|count| received.count < count) {
        let mut acks = Vec::new();
        let on_message = |message: protocol::Message<'_>| {
            received.check(&shared.dataset, message.payload, &mut violations);
            if let Some(reply_to) = message.reply_to.filter(|_| shared.config.is_durable) {
                protocol::publish(reply_to, "", "", &mut acks);
            }
        };
        tokio::select! {
            biased;
            read = client.exchange(on_message) => read?,
            // A sender that has failed reports its own error.
            count = &mut all_sent, if expected.is_none() => expected = Some(count.unwrap_or(0)),
        }
        client.out.append(&mut acks);
        client.flush().await?;
        let progress = &shared.progress[pair as usize];
        progress.delivered.store(received.count, Relaxed);
        progress.arrival.notify_one();
    }
    Ok(violations)
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{:.0} messages/s acknowledged and delivered, {} in all", self.done_per_s, self.messages)?;
        writeln!(f, "generator CPU per message: {:.1} us", self.generator_cpu_us_per_message)?;
        write!(f, "{}", self.violations)
    }
}

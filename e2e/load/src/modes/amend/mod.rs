//! Users edit, delete, reply, react, hide, let messages expire, and block each other. The state that each device builds
//! from events must match the history pages, and both must match the acknowledged commands.

mod device;
mod pair;
mod state;

use std::fmt;

use serde::Serialize;
use tokio::task::JoinSet;

use crate::chat::stats::counters;
use crate::check::{Violation, Violations};
use crate::measure::{Histogram, Quantiles};
use crate::net::Target;

#[derive(Debug, Clone)]
pub struct Config {
    pub target: Target,
    pub run: String,
    /// Each pair has two users with two devices each.
    pub pairs: u32,
    /// New messages per second over all pairs. `None` is as fast as possible.
    pub rate_per_s: Option<f64>,
    pub seconds: f64,
    pub answer_limit_ms: u64,
    /// The time limit for a response over all retries, and for all events to arrive at the end.
    pub tail_limit_ms: u64,
    pub seed: u64,
}

counters! {
    /// The commands that were acknowledged.
    Counts {
        /// Messages, including replies.
        sent,
        edited,
        deleted,
        reacted,
        hidden,
        /// Messages that were read from both users' histories at the end.
        messages_read,
        reconnects,
    }
}

#[derive(Debug, Clone, Serialize)]
pub struct Report {
    pub pairs: u32,
    #[serde(flatten)]
    pub counts: Counts,
    #[serde(rename = "ask_to_answer")]
    pub command_to_response: Quantiles,
    pub violations: Violations,
}

/// Runs all pairs, and checks what they receive.
pub async fn run(config: Config) -> Report {
    let config = std::sync::Arc::new(config);
    let mut pairs = JoinSet::new();
    for index in 0..config.pairs {
        let config = config.clone();
        pairs.spawn(async move { Box::pin(pair::run(&config, index)).await });
    }
    let (mut counts, mut to_ack, mut violations) = (Counts::default(), Histogram::default(), Violations::default());
    while let Some(pair) = pairs.join_next().await {
        let pair = pair.expect("a pair does not panic");
        counts.add(&pair.counts);
        to_ack.add(&pair.to_ack);
        violations.add(pair.violations);
    }
    Report { pairs: config.pairs, counts, command_to_response: to_ack.quantiles(), violations }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Counts { sent, edited, deleted, reacted, hidden, messages_read, reconnects } = self.counts;
        writeln!(
            f,
            "{} pairs: {sent} sent, {edited} edits, {deleted} deleted, {reacted} reactions, {hidden} hidden",
            self.pairs
        )?;
        let Quantiles { p50_ms, p99_ms, max_ms, .. } = self.command_to_response;
        writeln!(f, "command to answer, ms: p50 {p50_ms:.2}  p99 {p99_ms:.2}  max {max_ms:.2}")?;
        writeln!(f, "{reconnects} reconnects, {messages_read} messages read from histories")?;
        writeln!(f, "violations {}", self.violations.total())?;
        self.violations.examples.iter().try_for_each(|example: &Violation| writeln!(f, "  {example}"))
    }
}

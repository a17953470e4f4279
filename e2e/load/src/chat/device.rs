//! One device of one user. It connects, resumes, and keeps running through any server failure.

use std::sync::Arc;
use std::time::Duration;

use cell_protocol::CloseCode;
use tokio::sync::watch;

use super::link::{Disconnect, Link};
use super::outbox::Outbox;
use super::shared::{Phase, Shared, SharedPair, lock};
use crate::chat::config::{Load, Senders};
use crate::check::{DeviceIndex, Kind};
use crate::clock::{Nanos, SECOND};
use crate::dataset::Side;
use crate::mix::{Prng, mix_all};
use crate::net::{Backoff, connect};

/// The additional state of a device that sends.
#[derive(Debug)]
pub(super) struct Sender {
    pub(super) outbox: Outbox,
    /// For an open loop: the first message's offset from the start, and the interval between messages.
    pub(super) schedule: Option<(Nanos, Nanos)>,
    pub(super) last_ack: Nanos,
    /// Set after a permanent refusal. Nothing more is sent.
    pub(super) has_failed: bool,
    /// All of `messages_per_sender` are sent and acknowledged.
    pub(super) is_finished: bool,
}

/// A device of one of a pair's users.
#[derive(Debug)]
pub(super) struct Device {
    pub(super) shared: Arc<Shared>,
    pub(super) pair: Arc<SharedPair>,
    pub(super) index: DeviceIndex,
    pub(super) side: Side,
    pub(super) user: String,
    pub(super) peer: String,
    pub(super) name: String,
    pub(super) sender: Option<Sender>,
    pub(super) rng: Prng,
    pub(super) backoff: Backoff,
    pub(super) resume_token: Option<String>,
    /// The limit from the last `welcome`. It is kept because a resumed poll gets no `welcome`.
    pub(super) inflight_max: usize,
    /// Whether the device had a live session before.
    pub(super) was_live: bool,
    /// When its last live session ended.
    pub(super) lost_at: Option<Nanos>,
    pub(super) scratch: Vec<u8>,
    /// The lines to send next.
    pub(super) out: Vec<u8>,
    url: usize,
}

impl Device {
    pub(super) fn new(shared: Arc<Shared>, pair: Arc<SharedPair>, index: DeviceIndex) -> Self {
        let (pair_index, side, device, user, peer) = {
            let pair = lock(&pair);
            let mailbox = pair.mailbox(index);
            let side = mailbox.side;
            (pair.index, side, mailbox.device, pair.name(side).to_owned(), pair.name(side.other()).to_owned())
        };
        let config = &shared.config;
        let seed = mix_all(&[config.seed, u64::from(pair_index), side as u64, u64::from(device)]);
        let sends = device == 0 && (side == Side::A || config.senders == Senders::Both);
        let sender = sends.then(|| Sender {
            outbox: Outbox::default(),
            schedule: schedule(config.load, seed),
            last_ack: 0,
            has_failed: false,
            is_finished: false,
        });
        Self {
            index,
            side,
            user,
            peer,
            name: crate::check::pair::device_name(device),
            sender,
            rng: Prng::new(seed),
            backoff: Backoff::new(config.backoff_max_ms),
            resume_token: None,
            inflight_max: 1,
            was_live: false,
            lost_at: None,
            scratch: Vec::new(),
            out: Vec::new(),
            // Adjacent devices use different servers, so that every server has senders and recipients, and pairs span
            // servers.
            url: (pair_index as usize + index.0) % config.target.urls.len(),
            shared,
            pair,
        }
    }

    /// Connects and reconnects until the run ends.
    pub(super) async fn run(mut self) {
        let mut phase = self.shared.phase.subscribe();
        let limit = Duration::from_millis(self.shared.config.answer_limit_ms);
        while *phase.borrow_and_update() != Phase::End {
            let connect_permits = Arc::clone(&self.shared.connect_permits);
            let permit = if self.was_live {
                None
            } else {
                Some(connect_permits.acquire_owned().await.expect("the semaphore is never closed"))
            };
            let url = self.shared.config.target.urls[self.url].clone();
            match connect(&url, self.shared.config.transport, limit).await {
                Ok(connection) => {
                    let end =
                        Box::pin(Link::new(permit, self.inflight_max).serve(&mut self, connection, &mut phase)).await;
                    self.on_disconnect(end);
                }
                Err(error) => {
                    drop(permit);
                    let mut stats = self.shared.stats();
                    stats.counters.connect_failures += 1;
                    let cause = std::error::Error::source(&error).map(|cause| format!(": {cause}")).unwrap_or_default();
                    stats.last_connect_error = Some(format!("{error}{cause}"));
                }
            }
            self.wait(&mut phase).await;
        }
    }

    /// Waits for the backoff or the end of the run, and picks a random server for the next attempt.
    async fn wait(&mut self, phase: &mut watch::Receiver<Phase>) {
        let urls = self.shared.config.target.urls.len() as u64;
        self.url = self.rng.below(urls) as usize;
        let wait = self.backoff.next(&mut self.rng);
        // The caller handles both the end of the run and a closed phase channel.
        tokio::select! {
            () = tokio::time::sleep(wait) => {}
            _ = phase.wait_for(|phase| *phase == Phase::End) => {}
        }
    }

    /// Updates the device's state and the counters after a connection has ended.
    fn on_disconnect(&mut self, end: Disconnect) {
        self.out.clear();
        if let Some(sender) = &mut self.sender {
            sender.outbox.disconnected();
        }
        let mut pair = lock(&self.pair);
        let mut stats = self.shared.stats();
        let code = match end {
            Disconnect::RunOver | Disconnect::GoAway | Disconnect::Injected => return,
            Disconnect::TimedOut => {
                stats.counters.timeouts += 1;
                return;
            }
            Disconnect::SocketError => 1006,
            Disconnect::Closed(code) => code,
        };
        *stats.closes.entry(code).or_default() += 1;
        match code {
            _ if code == CloseCode::Replaced.code() => stats.counters.replaced += 1,
            4200..=4299 => self.resume_token = None,
            4300..=4399 => {
                pair.mailbox_mut(self.index).drop_cursor();
                // No event of a run is old enough to be trimmed.
                pair.report_violation(
                    self.index,
                    Kind::ResumeRefused,
                    format_args!("closed with {code}"),
                    &mut stats.violations,
                );
            }
            4400..=4499 => {
                self.resume_token = None;
                pair.report_violation(
                    self.index,
                    Kind::WrongClose,
                    format_args!("closed with {code}"),
                    &mut stats.violations,
                );
            }
            _ => {}
        }
    }
}

fn schedule(load: Load, seed: u64) -> Option<(Nanos, Nanos)> {
    match load {
        Load::Closed { .. } => None,
        Load::Open { per_sender_per_s, .. } => {
            // A rate of one message in years yields a schedule without a second message.
            let interval = ((SECOND as f64 / per_sender_per_s) as Nanos).max(1);
            // Senders start at random offsets in the first interval, so that the total load is even.
            Some((seed % interval, interval))
        }
    }
}

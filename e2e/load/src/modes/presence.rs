//! Measures the cost of presence. Users connect and disconnect once a minute, and each is watched by several others.

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use cell_protocol::{Command, Resume};
use cell_types::{Useq, UserId};
use futures_util::{StreamExt, TryStreamExt, stream};
use serde::Serialize;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::measure::ProcessSample;
use crate::net::session::{self, SessionInfo, SessionOptions};
use crate::net::{Buffers, Session, Target};
use crate::processes::worker::with_causes;

/// Every user connects once in this period.
const PERIOD: Duration = Duration::from_secs(60);

/// How long a user stays connected. The rest of the period is enough to be reported offline, which takes 30 to 40 s.
const ONLINE_FOR: Duration = Duration::from_secs(15);

/// The time from the first `watch` until all disconnected users have been reported offline.
const SETTLE_TIME: Duration = Duration::from_secs(45);

/// The most concurrent handshakes.
const HANDSHAKES_MAX: usize = 64;

#[derive(Debug, Clone)]
pub struct Config {
    pub target: Target,
    pub run: String,
    /// The users who connect and disconnect.
    pub users: u32,
    /// The watching sessions, which stay connected.
    pub watchers: u32,
    /// Users whom each of them watches.
    pub watching: u32,
    /// The duration of each measurement.
    pub seconds: f64,
    /// The number of measurements with watching, each followed by one without.
    pub rounds: u32,
    pub answer_limit_ms: u64,
    pub server_pids: Vec<u32>,
}

/// A watcher failed to connect.
#[derive(Debug, thiserror::Error)]
#[error("{user} did not open")]
pub struct Error {
    user: String,
    source: session::Error,
}

/// The CPU load of all servers together, in percent of a core.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct Round {
    pub watched_percent: f64,
    pub unwatched_percent: f64,
    /// Presence updates per second, counted per watcher and user.
    #[serde(rename = "told_per_s")]
    pub updates_per_s: f64,
}

#[derive(Debug, Clone, Serialize)]
pub struct Report {
    pub users: u32,
    pub watched_by: f64,
    pub rounds: Vec<Round>,
    /// Sessions that did not open, or were closed early.
    pub lost: u64,
    pub last_failure: Option<String>,
}

/// The state that all sessions share.
#[derive(Debug)]
struct Shared {
    config: Config,
    updates: AtomicU64,
    lost: Mutex<(u64, Option<String>)>,
    /// The number of watchers that have applied the latest switch between watching and not watching.
    switched: watch::Sender<u32>,
}

/// Opens all sessions, and measures alternately with and without watching.
pub async fn run(config: Config) -> Result<Report, Error> {
    let (switched, mut switched_count) = watch::channel(0);
    let shared = Arc::new(Shared { config, updates: AtomicU64::new(0), lost: Mutex::default(), switched });
    let config = &shared.config;
    let (watches, is_watching) = watch::channel(false);
    let mut sessions = JoinSet::new();
    let mut opening = stream::iter(0..config.watchers)
        .map(|index| Box::pin(shared.open_watcher(index)))
        .buffer_unordered(HANDSHAKES_MAX);
    while let Some((index, session, heartbeat)) = opening.try_next().await? {
        sessions.spawn(Box::pin(run_watcher(Arc::clone(&shared), index, session, heartbeat, is_watching.clone())));
    }
    let start = Instant::now();
    for index in 0..config.users {
        sessions.spawn(Box::pin(run_user(Arc::clone(&shared), index, start)));
    }
    sleep(PERIOD).await;
    let mut rounds = Vec::new();
    for _ in 0..config.rounds {
        let mut percents = [0.0; 2];
        let mut updates_per_s = 0.0;
        for (percent, is_on) in percents.iter_mut().zip([true, false]) {
            shared.switched.send_replace(0);
            watches.send_replace(is_on);
            // This cannot fail, because `shared` holds the channel's sender.
            drop(switched_count.wait_for(|switched| *switched == config.watchers).await);
            if is_on {
                sleep(SETTLE_TIME).await;
            }
            let updates = shared.updates.load(Ordering::Relaxed);
            *percent = shared.measure().await;
            updates_per_s += (shared.updates.load(Ordering::Relaxed) - updates) as f64 / config.seconds;
        }
        let [watched_percent, unwatched_percent] = percents;
        eprintln!("{watched_percent:.1} % of a core with watching, {unwatched_percent:.1} % without");
        rounds.push(Round { watched_percent, unwatched_percent, updates_per_s });
    }
    let watched_by = f64::from(config.watchers) * f64::from(config.watching) / f64::from(config.users);
    let (lost, last_failure) = lock(&shared.lost).clone();
    Ok(Report { users: config.users, watched_by, rounds, lost, last_failure })
}

impl Shared {
    async fn measure(&self) -> f64 {
        let cpu_ms =
            || -> u64 { ProcessSample::take_all(&self.config.server_pids).iter().map(|sample| sample.cpu_ms).sum() };
        let (before, start) = (cpu_ms(), Instant::now());
        sleep(Duration::from_secs_f64(self.config.seconds)).await;
        (cpu_ms() - before) as f64 / (start.elapsed().as_secs_f64() * 10.0)
    }

    async fn open(
        &self,
        user: &str,
        index: u32,
        known: Option<&SessionInfo>,
    ) -> Result<(Session, SessionInfo), session::Error> {
        let Target { urls, .. } = &self.config.target;
        let resume = known.map(|known| Resume { ep: known.ep.clone(), useq: Useq::new(known.useq) });
        let token = known.map(|known| known.resume_token.clone());
        let opening = SessionOptions {
            url: &urls[index as usize % urls.len()],
            device: "d0",
            token: token.unwrap_or_else(|| self.config.target.token(user)),
            resume,
            buffers: Buffers::Idle,
            limit: Duration::from_millis(self.config.answer_limit_ms),
        };
        Session::open(opening).await
    }

    async fn open_watcher(&self, index: u32) -> Result<(u32, Session, Duration), Error> {
        let user = format!("{}-watcher{index}", self.config.run);
        match self.open(&user, index, None).await {
            Ok((session, opened)) => Ok((index, session, opened.heartbeat)),
            Err(source) => Err(Error { user, source }),
        }
    }

    fn user(&self, index: u32) -> String {
        format!("{}-user{}", self.config.run, index % self.config.users)
    }

    fn record_loss(&self, why: &session::Error) {
        let mut lost = lock(&self.lost);
        *lost = (lost.0 + 1, Some(with_causes(why)));
    }
}

/// Ignores poisoning, because the count is worth reporting even after a panic.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs one user, who connects at the same offset in each period.
async fn run_user(shared: Arc<Shared>, index: u32, start: Instant) {
    let user = shared.user(index);
    let mut connect_at = start + PERIOD * index / shared.config.users;
    let mut known = None;
    loop {
        sleep_until(connect_at).await;
        match shared.open(&user, index, known.as_ref()).await {
            Ok((mut session, opened)) => {
                if let Ok(why) = timeout(ONLINE_FOR, session.hold(opened.heartbeat)).await {
                    shared.record_loss(&why);
                }
                known = Some(opened);
                // A failed close does not matter.
                drop(session.close().await);
            }
            Err(why) => shared.record_loss(&why),
        }
        connect_at += PERIOD;
    }
}

/// Runs one watcher, which watches the next few users while `is_watching`.
async fn run_watcher(
    shared: Arc<Shared>,
    index: u32,
    mut session: Session,
    heartbeat: Duration,
    mut is_watching: watch::Receiver<bool>,
) {
    let first = index * shared.config.watching;
    let users = (first..first + shared.config.watching).map(|index| shared.user(index));
    let users: Vec<UserId> = users.map(|user| user.parse().expect("a run's name makes valid users")).collect();
    loop {
        let is_on = *is_watching.borrow_and_update();
        let users = if is_on { users.clone() } else { Vec::new() };
        if let Err(why) = session.request(Command::Watch { users }).await {
            return shared.record_loss(&why);
        }
        shared.switched.send_modify(|switched| *switched += 1);
        let updates = |count: usize| {
            shared.updates.fetch_add(count as u64, Ordering::Relaxed);
        };
        tokio::select! {
            why = session.hold_with_presence(heartbeat, updates) => return shared.record_loss(&why),
            changed = is_watching.changed() => if changed.is_err() {
                return;
            },
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { users, watched_by, rounds, lost, last_failure } = self;
        writeln!(
            f,
            "{users} users came and went once a minute, each watched by {watched_by:.0}; {lost} sessions lost"
        )?;
        if let Some(failure) = last_failure {
            writeln!(f, "the last failure: {failure}")?;
        }
        for Round { watched_percent, unwatched_percent, updates_per_s } in rounds {
            let costs = watched_percent - unwatched_percent;
            writeln!(
                f,
                "servers: {watched_percent:.1} % of a core with watching, {unwatched_percent:.1} % without: \
                 {costs:.1} % to tell {updates_per_s:.0} times a second"
            )?;
        }
        Ok(())
    }
}

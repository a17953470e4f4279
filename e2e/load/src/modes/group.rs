//! One user writes to a group. This measures how long a message takes to reach the last member, and checks that every
//! member receives all of them in order.
//!
//! Members of a large group get its head instead of each message, and one head may cover several. A message has reached
//! a member once that number or a later one has. Members send `inline`, so that a head includes its messages.

use std::fmt;
use std::time::Duration;

use cell_protocol::{Answer, Command, EventKind, Target as SendTo};
use cell_types::{Body, ConversationId, GroupHistory, MessageId, UserId};
use futures_util::{StreamExt, TryStreamExt, stream};
use serde::Serialize;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval_at, sleep_until};

use crate::check::{MemberCheck, Violations};
use crate::clock::{Clock, Nanos, SECOND, unix_ms};
use crate::measure::{Histogram, Quantiles};
use crate::net::session::{self, SessionOptions};
use crate::net::{Session, Target};

/// The most users in one command.
const USERS_MAX: usize = 256;

/// The most concurrent handshakes.
const HANDSHAKES_MAX: usize = 64;

/// The pause before the first message, so that the load from adding the members is not measured.
const WARM_UP: Duration = Duration::from_secs(2);

/// A member acknowledges one of so many batches of events. At 20 messages per second that is every 200 ms, as the client libraries do.
const BATCHES_PER_ACK: usize = 4;

#[derive(Debug, Clone)]
pub struct Config {
    pub target: Target,
    pub run: String,
    /// The number of members besides the writer.
    pub members: u32,
    pub rate_per_s: f64,
    pub seconds: f64,
    pub answer_limit_ms: u64,
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Session(#[from] session::Error),
    #[error("an answer where another was due: {0}")]
    OutOfPlace(String),
}

#[derive(Debug, Clone, Serialize)]
pub struct Report {
    pub members: u32,
    pub messages: u64,
    /// Messages that never reached some member.
    #[serde(rename = "unheard")]
    pub missed: u64,
    /// Heads with new messages that a member would have had to fetch.
    pub heads_without_messages: u64,
    pub send_to_ack: Quantiles,
    pub send_to_last_member: Quantiles,
    pub violations: Violations,
}

/// Signals that no more messages are sent.
#[derive(Clone, Copy)]
struct End {
    /// The number of the last message.
    last: u64,
    /// A member that has not received it by then has missed it.
    deadline: Instant,
}

/// Creates the group, writes to it, and collects each member's arrival times.
pub async fn run(config: &Config) -> Result<Report, Error> {
    let clock = Clock::start();
    let name = |index: u32| format!("{}-m{index}", config.run);
    let mut writer = open(config, name(config.members), config.members).await?;
    let sessions: Vec<Session> = stream::iter(0..config.members)
        .map(|index| Box::pin(open(config, name(index), index)))
        .buffered(HANDSHAKES_MAX)
        .try_collect()
        .await?;
    let users: Vec<UserId> =
        (0..config.members).map(|index| name(index).parse().expect("names here are letters and digits")).collect();
    let (first, others) = users.split_at(users.len().min(USERS_MAX));
    let group = create_group(&mut writer, first).await?;

    let (end_sender, end) = watch::channel(None);
    let mut listening = JoinSet::new();
    for (index, member) in users.iter().cloned().zip(sessions).enumerate() {
        listening.spawn(listen(index, member, group, clock, end.clone()));
    }
    // Members are added while all listen. Otherwise the first messages would queue behind unread membership events.
    add(&mut writer, group, others).await?;
    let mut ticks = interval_at(Instant::now() + WARM_UP, Duration::from_secs_f64(1.0 / config.rate_per_s));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (mut sent, mut to_ack) = (Vec::new(), Histogram::default());
    let until = clock.now() + WARM_UP.as_nanos() as Nanos + (config.seconds * SECOND as f64) as Nanos;
    while clock.now() < until {
        ticks.tick().await;
        let at = clock.now();
        let to = SendTo::Conversation(Ok(group));
        let text = String::from_utf8_lossy(crate::text::passage(crate::mix::mix(at), 130));
        let body = Body::from_checked(format!("\"{at} {text}\"").into_bytes().into());
        match writer.request(Command::Send { to, mid: mid(at), body, after: None, re: None, files: Vec::new() }).await?
        {
            Answer::Sent { cseq, .. } => sent.push((cseq.get(), at)),
            other => return Err(Error::OutOfPlace(format!("{other:?}"))),
        }
        to_ack.record_nanos(clock.now() - at);
    }
    let deadline = Instant::now() + Duration::from_millis(config.answer_limit_ms);
    end_sender.send_replace(Some(End { last: sent.last().map_or(0, |(cseq, _)| *cseq), deadline }));
    let (mut checks, mut violations, mut heads_without_messages) = (Vec::new(), Violations::default(), 0);
    while let Some(member) = listening.join_next().await {
        let (mut check, plain_heads) = member.expect("a listener does not panic")?;
        heads_without_messages += plain_heads;
        violations.add(std::mem::take(&mut check.violations));
        checks.push(check);
    }
    let (mut to_last, mut missed) = (Histogram::default(), 0);
    for (cseq, at) in &sent {
        match checks.iter().map(|member| member.arrival_time(*cseq)).collect::<Option<Vec<_>>>() {
            Some(times) => to_last.record_nanos(times.into_iter().max().unwrap_or(*at).saturating_sub(*at)),
            None => missed += 1,
        }
    }
    Ok(Report {
        members: config.members,
        messages: sent.len() as u64,
        missed,
        heads_without_messages,
        send_to_ack: to_ack.quantiles(),
        send_to_last_member: to_last.quantiles(),
        violations,
    })
}

async fn open(config: &Config, user: String, index: u32) -> Result<Session, Error> {
    let urls = &config.target.urls;
    let opening = SessionOptions {
        url: &urls[index as usize % urls.len()],
        device: "group",
        token: config.target.token(&user),
        resume: None,
        limit: Duration::from_millis(config.answer_limit_ms),
    };
    let mut session = Session::open(opening).await?.0;
    match session.request(Command::Inline).await {
        // A server below feature level 6 refuses it. The report counts its heads as without messages.
        Ok(_) | Err(session::Error::Refused(_)) => Ok(session),
        Err(error) => Err(error.into()),
    }
}

async fn create_group(writer: &mut Session, users: &[UserId]) -> Result<ConversationId, Error> {
    let (name, users, history) = ("everybody".to_owned(), users.to_vec(), GroupHistory::default());
    match writer.request(Command::MakeGroup { mid: mid(0), name, users, history }).await? {
        Answer::Made { conversation } => Ok(conversation),
        other => Err(Error::OutOfPlace(format!("{other:?}"))),
    }
}

async fn add(writer: &mut Session, conversation: ConversationId, others: &[UserId]) -> Result<(), Error> {
    for (part, users) in (1..).zip(others.chunks(USERS_MAX)) {
        let command = Command::AddMembers { mid: mid(part), conversation: Ok(conversation), users: users.to_vec() };
        writer.request(command).await?;
    }
    Ok(())
}

/// A message ID that differs between runs.
fn mid(number: u64) -> MessageId {
    MessageId::from_u128(u128::from(unix_ms()) << 64 | u128::from(number))
}

/// Receives until the member has the last message, or the deadline passes. Also counts the heads without their
/// messages.
async fn listen(
    index: usize,
    (member, mut session): (UserId, Session),
    group: ConversationId,
    clock: Clock,
    mut end: watch::Receiver<Option<End>>,
) -> Result<(MemberCheck, u64), Error> {
    let (mut check, mut plain_heads, mut batches) = (MemberCheck::of(member), 0, index);
    loop {
        let newest = check.newest();
        let is_over = async {
            // The channel closes without an end only if the run has failed.
            let End { last, deadline } = (*end.wait_for(Option::is_some).await.ok()?)?;
            if newest < last {
                sleep_until(deadline).await;
            }
            Some(last)
        };
        let events = tokio::select! {
            events = session.events() => events?,
            last = is_over => {
                check.finish(last.unwrap_or(newest));
                return Ok((check, plain_heads));
            }
        };
        for event in events {
            match event.kind {
                EventKind::Message(message) if message.conversation == group => {
                    check.message(message.cseq.get(), clock.now());
                }
                EventKind::Head { conversation, cseq, .. } if conversation == group => {
                    plain_heads += u64::from(cseq.get() > check.newest());
                    check.head(cseq.get(), clock.now());
                }
                EventKind::InlineHead { conversation, cseq, messages, .. } if conversation == group => {
                    plain_heads += u64::from(cseq.get() > check.newest() + messages.len() as u64);
                    check.head(cseq.get(), clock.now());
                }
                _ => {}
            }
        }
        batches += 1;
        if batches.is_multiple_of(BATCHES_PER_ACK) {
            session.acknowledge().await?;
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{} members, {} messages, {} not heard by all", self.members, self.messages, self.missed)?;
        writeln!(f, "{} heads came without their messages", self.heads_without_messages)?;
        for (name, q) in [("send to ack", &self.send_to_ack), ("send to the last member", &self.send_to_last_member)] {
            let Quantiles { p50_ms, p99_ms, max_ms, .. } = q;
            writeln!(f, "{name}, ms: p50 {p50_ms:.2}  p99 {p99_ms:.2}  max {max_ms:.2}")?;
        }
        write!(f, "{}", self.violations)
    }
}

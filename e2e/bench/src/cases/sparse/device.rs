//! One user's device: it sends at random times, acknowledges what arrives, and reads it a little later.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context, bail};
use cell_protocol::{Answer, Command, Conversation, EventKind, Target as SendTo};
use cell_types::{Body, ConversationId, Cseq, MessageId, UserId};
use e2e_load::clock::unix_ms;
use e2e_load::mix::{Prng, mix_all};
use e2e_load::net::session::SessionOptions;
use e2e_load::net::{Session, Target};
use tokio::time::{Instant, sleep, sleep_until};

use super::population::{name, text};

/// As in the client libraries.
const ACK_AFTER: Duration = Duration::from_millis(200);
const KEEP_ALIVE: Duration = Duration::from_secs(20);
/// A person reads a message within this time, and not within its first half.
const READ_WITHIN: Duration = Duration::from_secs(4);
/// The time for the last messages to arrive and be read.
const DRAIN: Duration = Duration::from_secs(6);
const ANSWER_LIMIT: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Copy)]
pub(super) struct Pace {
    pub(super) begin: Instant,
    pub(super) sending: Duration,
    /// Messages per second.
    pub(super) per_device: f64,
}

/// A message that was acknowledged or received, at a time.
#[derive(Debug, Clone)]
pub(super) struct Seen {
    pub(super) conversation: ConversationId,
    pub(super) cseq: Cseq,
    pub(super) body: Option<Body>,
    pub(super) at: Instant,
}

#[derive(Debug, Clone)]
pub(super) struct Log {
    pub(super) user: UserId,
    /// With the other user of a direct conversation.
    pub(super) conversations: Vec<(ConversationId, Option<UserId>)>,
    /// With the time at which each was due. Latency counts from then, so a slow server cannot hide it by slowing the senders.
    pub(super) sent: Vec<(Instant, Seen)>,
    pub(super) received: Vec<Seen>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Action {
    Send,
    Acknowledge,
    KeepAlive,
    Read(ConversationId),
    End,
}

pub(super) struct Device {
    session: Session,
    rng: Prng,
    log: Log,
    agenda: BTreeSet<(Instant, Action)>,
    unread: BTreeMap<ConversationId, Cseq>,
    is_ack_due: bool,
}

/// Opens a session, and returns the conversations of its snapshot.
pub(super) async fn open(target: &Target, user: &UserId) -> anyhow::Result<(Session, Vec<Conversation>)> {
    // Every replica is a gateway, and a load balancer does not know a user's cell.
    let url = &target.urls[usize::try_from(user.placement().get() % target.urls.len() as u64)?];
    let token = target.token(user.as_str());
    let options = SessionOptions { url, device: "phone", token, resume: None, limit: ANSWER_LIMIT };
    let (session, info) = Session::open_recording(options).await.with_context(|| format!("{user} cannot connect"))?;
    Ok((session, info.snapshot.context("a new session has a snapshot")?.conversations))
}

impl Device {
    pub(super) async fn connect(target: &Target, number: u32) -> anyhow::Result<Self> {
        let user: UserId = name(number).parse()?;
        let (session, listed) = open(target, &user).await?;
        let mut conversations: Vec<_> = listed.into_iter().map(|listed| (listed.id, listed.with)).collect();
        anyhow::ensure!(!conversations.is_empty(), "{user} has no conversations");
        // IDs are hashes, so this ranks them at random, and both users of a pair tend to agree.
        conversations
            .sort_by_key(|(id, _)| mix_all(&[id.home().get(), id.to_bytes()[20].into(), id.to_bytes()[21].into()]));
        Ok(Self {
            session,
            rng: Prng::new(mix_all(&[unix_ms(), number.into()])),
            log: Log { user, conversations, sent: Vec::new(), received: Vec::new() },
            agenda: BTreeSet::new(),
            unread: BTreeMap::new(),
            is_ack_due: false,
        })
    }

    pub(super) async fn run(mut self, pace: Pace) -> anyhow::Result<Log> {
        let keep_alive = pace.begin + KEEP_ALIVE.mul_f64(self.uniform());
        self.agenda.extend([(keep_alive, Action::KeepAlive), (pace.begin + pace.sending + DRAIN, Action::End)]);
        self.plan_send(pace.begin, pace);
        while let Some(&(due, action)) = self.agenda.first() {
            tokio::select! {
                events = self.session.events() => drop(events?),
                () = sleep_until(due) => {
                    self.agenda.pop_first();
                    if action == Action::End {
                        break;
                    }
                    self.act(due, action, pace).await.with_context(|| format!("{action:?} of {}", self.log.user))?;
                }
            }
            self.receive();
        }
        Ok(self.log)
    }

    async fn act(&mut self, due: Instant, action: Action, pace: Pace) -> anyhow::Result<()> {
        match action {
            Action::Send => {
                self.send(due).await?;
                self.plan_send(due, pace);
            }
            Action::Acknowledge => {
                self.is_ack_due = false;
                self.session.acknowledge().await?;
            }
            Action::KeepAlive => {
                self.agenda.insert((due + KEEP_ALIVE, Action::KeepAlive));
                self.session.acknowledge().await?;
            }
            Action::Read(id) => {
                let upto = self.unread.remove(&id).context("only an unread conversation is read")?;
                self.request(Command::Read { conversation: Ok(id), upto }).await?;
            }
            Action::End => {}
        }
        Ok(())
    }

    /// Arrivals are a Poisson process.
    fn plan_send(&mut self, after: Instant, pace: Pace) {
        let due = after + Duration::from_secs_f64(-self.uniform().ln() / pace.per_device);
        self.agenda.extend((due < pace.begin + pace.sending).then_some((due, Action::Send)));
    }

    async fn send(&mut self, due: Instant) -> anyhow::Result<()> {
        let rank = zipf(self.log.conversations.len(), self.uniform());
        let (conversation, choice) = (self.log.conversations[rank].0, self.rng.below(1 << 62));
        let body = Body::copy_checked(serde_json::to_string(&text(choice))?.as_bytes());
        // A UUID of version 7, as clients use.
        let mid = MessageId::from_u128(u128::from(unix_ms()) << 80 | 7 << 76 | 1 << 63 | u128::from(choice));
        let to = SendTo::Conversation(Ok(conversation));
        match self
            .request(Command::Send { to, mid, body: body.clone(), after: None, re: None, files: Vec::new() })
            .await?
        {
            Answer::Sent { cseq, .. } => {
                self.log.sent.push((due, Seen { conversation, cseq, body: Some(body), at: Instant::now() }));
            }
            other => bail!("a send was answered with {other:?}"),
        }
        Ok(())
    }

    async fn request(&mut self, command: Command) -> anyhow::Result<Answer> {
        let deadline = Instant::now() + ANSWER_LIMIT;
        loop {
            match self.session.request(command.clone()).await {
                Err(e2e_load::net::session::Error::Refused(error))
                    if error.code.is_temporary() && Instant::now() < deadline =>
                {
                    sleep(ACK_AFTER).await;
                }
                result => return Ok(result?),
            }
        }
    }

    fn receive(&mut self) {
        let at = Instant::now();
        for event in self.session.take_recorded() {
            if !std::mem::replace(&mut self.is_ack_due, true) {
                self.agenda.insert((at + ACK_AFTER, Action::Acknowledge));
            }
            let EventKind::Message(message) = event.kind else { continue };
            let (conversation, cseq) = (message.conversation, message.cseq);
            if message.from != self.log.user && self.unread.insert(conversation, cseq).is_none() {
                let delay = READ_WITHIN.mul_f64(self.uniform().midpoint(1.0));
                self.agenda.insert((at + delay, Action::Read(conversation)));
            }
            self.log.received.push(Seen { conversation, cseq, body: message.body, at });
        }
    }

    /// Above 0, and at most 1.
    fn uniform(&mut self) -> f64 {
        (self.rng.below(1 << 52) + 1) as f64 / (1_u64 << 52) as f64
    }
}

/// The rank below `count` that a uniform number selects, if rank `r` has the weight 1 / (`r` + 1).
fn zipf(count: usize, uniform: f64) -> usize {
    let weights = || (1..=count).map(|rank| 1.0 / rank as f64);
    let mut rest = uniform * weights().sum::<f64>();
    let is_reached = |weight| {
        rest -= weight;
        rest <= 0.0
    };
    weights().position(is_reached).unwrap_or(count - 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_of_ten_conversations_gets_a_third_of_the_messages() {
        let mut counts = [0; 10];
        (1..=1_000).for_each(|step| counts[zipf(10, f64::from(step) / 1_000.0)] += 1);
        assert_eq!([counts[0], counts[1], counts[9]], [341, 171, 35]);
    }
}

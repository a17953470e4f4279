//! Two users. One writes, edits and deletes messages, and the other replies, reacts and hides. A message's `cseq`
//! determines what happens to it.

use std::time::Duration;

use cell_protocol::server::OwnView;
use cell_protocol::{Answer, Command, ErrorCode, Target as SendTo};
use cell_types::{Body, ConversationId, Cseq, MessageId, Reaction, Timestamp, Ttl, UserId};
use tokio::time::{Instant, sleep};

use super::device::{Device, Failure};
use super::state::{ConversationState, Message};
use super::{Config, Counts};
use crate::check::{Kind, Violations};
use crate::clock::{Nanos, unix_ms};
use crate::measure::Histogram;
use crate::net::session::Error;

/// One in this many pairs uses disappearing messages.
const TIMED_EVERY: u32 = 4;

/// The shortest timer that the protocol allows.
const TIMER_MS: u64 = 5_000;

/// An allowance for clock skew between two servers, and for the expiry sweep.
const TIMER_SLACK: Duration = Duration::from_secs(3);

/// The result of one pair.
#[derive(Debug, Default)]
pub(super) struct Outcome {
    pub(super) counts: Counts,
    pub(super) to_ack: Histogram,
    pub(super) violations: Violations,
}

/// An operation that was acknowledged.
enum Operation {
    Sent { body: Body, re: Option<Cseq> },
    Edited { body: Body },
    Deleted,
    Reacted { reaction: Reaction, on: bool },
    Hidden,
}

struct Actor<'a> {
    device: Device<'a>,
    conversation: ConversationId,
    run: u64,
    next_mid: u32,
    operations: Vec<(Cseq, Operation)>,
    to_ack: Histogram,
}

/// Chats until the time is over, and then checks all four devices and both histories.
pub(super) async fn run(config: &Config, index: u32) -> Outcome {
    let mut outcome = Outcome::default();
    if let Err(failure) = chat(config, index, &mut outcome).await {
        let kind = match failure {
            Failure::Refused(_) => Kind::Refused,
            Failure::Unanswered { .. } => Kind::TimedOut,
            Failure::Broken(Error::Gap { .. }) => Kind::UseqGap,
            Failure::Broken(_) => Kind::BadFrame,
        };
        outcome.violations.push(kind, &format_args!("pair {index}"), failure);
    }
    outcome
}

async fn chat(config: &Config, index: u32, outcome: &mut Outcome) -> Result<(), Failure> {
    let is_timed = index % TIMED_EVERY == TIMED_EVERY - 1;
    let names = ["a", "b"].map(|side| format!("{}-{index}{side}", config.run));
    let users = names.clone().map(|name| name.parse::<UserId>().expect("names here are letters and digits"));
    let conversation = ConversationId::direct(&users[0], &users[1]);
    let device = |side: usize, name| Device::new(config, names[side].clone(), name, u64::from(index) * 4 + side as u64);
    let mut others = [device(0, "second"), device(1, "second")];
    let [mut writer, mut reader] = [0, 1].map(|side| Actor {
        device: device(side, "first"),
        conversation,
        run: unix_ms() << 1 | side as u64,
        next_mid: 0,
        operations: Vec::new(),
        to_ack: Histogram::default(),
    });
    // All devices connect before the first message.
    for device in others.iter_mut().chain([&mut writer.device, &mut reader.device]) {
        device.request(Command::Ping).await?;
    }
    if is_timed {
        // A timer can only be set once the first message has created the conversation.
        writer.send(&SendTo::User(users[1].clone()), "first", None).await?;
        let ttl = Ttl::try_from(TIMER_MS).ok();
        writer.request(Command::SetTimer { conversation: Ok(conversation), ttl, mid: None }).await?;
    }
    let until = Instant::now() + Duration::from_secs_f64(config.seconds);
    let [second_a, second_b] = &mut others;
    let listen = Duration::from_secs_f64(config.seconds);
    let (wrote, responded, one, other) = tokio::join!(
        writer.write(&users[1], until, config, is_timed),
        reader.respond(&users[0], until, is_timed),
        second_a.listen(listen),
        second_b.listen(listen),
    );
    wrote.and(responded).and(one).and(other)?;
    let own = reader.mute_and_block(&users[0]).await?;
    match writer.send(&SendTo::Conversation(Ok(conversation)), "are you there?", None).await {
        Err(Failure::Refused(refusal)) if refusal.code == ErrorCode::Blocked => {}
        sent => outcome.violations.push(
            Kind::Amendment,
            &names[1],
            format_args!("is written to by whom it blocks: {sent:?}"),
        ),
    }

    let operations =
        [(&users[0], std::mem::take(&mut writer.operations)), (&users[1], std::mem::take(&mut reader.operations))];
    for (_, operations) in &operations {
        outcome.counts.count(operations.iter().map(|(_, operation)| operation));
    }
    for actor in [&writer, &reader] {
        outcome.to_ack.add(&actor.to_ack);
    }
    let mut devices = [writer.device, reader.device].into_iter().chain(others).collect::<Vec<_>>();
    let mut expected = [0, 1].map(|side| expected(&operations, &users[side]));
    expected[1].own = own;
    for device in &mut devices {
        let expected = &expected[usize::from(device.user == names[1])];
        // A message that has expired meanwhile has no body, so only the counts are compared.
        let is_complete =
            |state: &ConversationState| if is_timed { state.len() == expected.len() } else { state == expected };
        if !device.settle(is_complete).await? {
            let why = device.state.differs(expected).unwrap_or_default();
            outcome.violations.push(Kind::Undelivered, &device.location(), why);
        }
    }
    if is_timed {
        sleep(Duration::from_millis(TIMER_MS) + TIMER_SLACK).await;
    }
    for (device, expected) in devices.iter_mut().zip(&expected) {
        let pages = device.read(conversation).await?;
        outcome.counts.messages_read += pages.len() as u64;
        let mismatch = match (pages.len(), pages.readable()) {
            // The first message was sent before the timer was set.
            (all, readable) if is_timed => (all != expected.len() || readable != 1)
                .then(|| format!("{readable} of {all} messages are legible after the end of all but one")),
            _ => pages.differs(expected),
        };
        if let Some(why) = mismatch {
            outcome.violations.push(Kind::Amendment, &format_args!("the history of {}", device.user), why);
        }
    }
    outcome.counts.reconnects = devices.iter().map(|device| device.reconnects).sum();
    Ok(())
}

/// The state that a user must see after all acknowledged operations.
fn expected(operations: &[(&UserId, Vec<(Cseq, Operation)>)], to: &UserId) -> ConversationState {
    let mut state = ConversationState::default();
    let all = || {
        operations
            .iter()
            .flat_map(|(by, operations)| operations.iter().map(move |(cseq, operation)| (*by, *cseq, operation)))
    };
    for (_, cseq, operation) in all() {
        if let Operation::Sent { body, re } = operation {
            let (body, re, reactions) = (body.clone(), *re, Default::default());
            state.set(cseq, Message::Says { body, rev: 0, re, reactions });
        }
    }
    for (by, cseq, operation) in all() {
        match operation {
            Operation::Sent { .. } => {}
            Operation::Edited { body: edited } => state.amend(cseq, |body, rev, _| {
                *rev += 1;
                *body = edited.clone();
            }),
            Operation::Deleted => state.set(cseq, Message::Deleted),
            Operation::Reacted { reaction, on } => state.amend(cseq, |_, _, reactions| {
                let put = (by.clone(), reaction.clone());
                if *on {
                    reactions.insert(put)
                } else {
                    reactions.remove(&put)
                };
            }),
            Operation::Hidden if by == to => state.set(cseq, Message::Hidden),
            Operation::Hidden => {}
        }
    }
    state
}

impl Counts {
    fn count<'a>(&mut self, operations: impl Iterator<Item = &'a Operation>) {
        for operation in operations {
            *match operation {
                Operation::Sent { .. } => &mut self.sent,
                Operation::Edited { .. } => &mut self.edited,
                Operation::Deleted => &mut self.deleted,
                Operation::Reacted { .. } => &mut self.reacted,
                Operation::Hidden => &mut self.hidden,
            } += 1;
        }
    }
}

impl Actor<'_> {
    /// Sends messages, and edits or deletes some of them.
    async fn write(&mut self, to: &UserId, until: Instant, config: &Config, is_timed: bool) -> Result<(), Failure> {
        let to = SendTo::User(to.clone());
        let pause = config.rate_per_s.map(|rate| Duration::from_secs_f64(f64::from(config.pairs) / rate));
        let mut next = Instant::now();
        for number in 0_u32.. {
            let cseq = self.send(&to, &format!("message {number}"), None).await?;
            match cseq.get() % 5 {
                _ if is_timed => {}
                0 | 1 => self.edit(cseq, "edited").await?,
                2 => {
                    self.edit(cseq, "edited").await?;
                    self.edit(cseq, "edited again").await?;
                }
                3 => {}
                _ => {
                    self.request(Command::Delete { conversation: Ok(self.conversation), cseq }).await?;
                    self.operations.push((cseq, Operation::Deleted));
                }
            }
            next += pause.unwrap_or_default();
            if Instant::now().max(next) >= until {
                break;
            }
            tokio::time::sleep_until(next).await;
        }
        Ok(())
    }

    /// Replies to, reacts to or hides the other user's messages.
    async fn respond(&mut self, other: &UserId, until: Instant, is_timed: bool) -> Result<(), Failure> {
        while Instant::now() < until {
            let inbox = std::mem::take(&mut self.device.inbox);
            if inbox.is_empty() {
                self.device.listen(Duration::from_millis(5)).await?;
            }
            for message in inbox.into_iter().filter(|message| message.from == *other) {
                let cseq = message.cseq;
                match cseq.get() % 5 {
                    _ if is_timed => {}
                    0 => self.react(cseq, "👍", true).await?,
                    1 => {
                        self.request(Command::Hide { conversation: Ok(self.conversation), cseq }).await?;
                        self.operations.push((cseq, Operation::Hidden));
                    }
                    2 => drop(self.send(&SendTo::Conversation(Ok(self.conversation)), "an answer", Some(cseq)).await?),
                    3 => {
                        self.react(cseq, "😀", true).await?;
                        self.react(cseq, "😀", false).await?;
                        self.react(cseq, "❤️", true).await?;
                    }
                    // The writer deletes these messages.
                    _ => {}
                }
            }
        }
        Ok(())
    }

    /// Mutes and archives the conversation, and blocks the other user. Returns the settings that this user's devices
    /// must then show.
    async fn mute_and_block(&mut self, other: &UserId) -> Result<OwnView, Failure> {
        let own = OwnView { blocked: true, mute_until: Timestamp::from_millis(unix_ms() + 3_600_000), archived: true };
        let (conversation, archived) = (Ok(self.conversation), Some(own.archived));
        self.request(Command::Arrange {
            conversation,
            mute_until: Some(own.mute_until),
            archived,
            marked: None,
            mid: None,
            notify: None,
        })
        .await?;
        self.request(Command::Block { user: other.clone(), on: own.blocked, mid: None }).await?;
        Ok(own)
    }

    async fn send(&mut self, to: &SendTo, text: &str, re: Option<Cseq>) -> Result<Cseq, Failure> {
        let (mid, body) = (self.mid(), body(text));
        let command = Command::Send { to: to.clone(), mid, body: body.clone(), after: None, re, files: Vec::new() };
        match self.request(command).await? {
            Answer::Sent { cseq, .. } => {
                self.operations.push((cseq, Operation::Sent { body, re }));
                Ok(cseq)
            }
            other => Err(Failure::Broken(Error::OutOfPlace(format!("{other:?}")))),
        }
    }

    async fn edit(&mut self, cseq: Cseq, text: &str) -> Result<(), Failure> {
        let (mid, body) = (self.mid(), body(text));
        let conversation = Ok(self.conversation);
        self.request(Command::Edit { mid, conversation, cseq, body: body.clone() }).await?;
        self.operations.push((cseq, Operation::Edited { body }));
        Ok(())
    }

    async fn react(&mut self, cseq: Cseq, reaction: &str, on: bool) -> Result<(), Failure> {
        let reaction: Reaction = reaction.parse().expect("an emoji is a reaction");
        let command =
            Command::React { conversation: Ok(self.conversation), cseq, reaction: reaction.clone(), on, mid: None };
        self.request(command).await?;
        self.operations.push((cseq, Operation::Reacted { reaction, on }));
        Ok(())
    }

    async fn request(&mut self, command: Command) -> Result<Answer, Failure> {
        let sent_at = Instant::now();
        let response = self.device.request(command).await?;
        self.to_ack.record_nanos(sent_at.elapsed().as_nanos() as Nanos);
        Ok(response)
    }

    /// A message ID that differs between runs.
    fn mid(&mut self) -> MessageId {
        self.next_mid += 1;
        MessageId::from_u128(u128::from(self.run) << 64 | u128::from(self.next_mid))
    }
}

fn body(text: &str) -> Body {
    Body::from_checked(format!("\"{text}\"").into_bytes().into())
}

//! A chat that remembers every acknowledged message, for tests in which some of them may be lost.

use anyhow::{Context, ensure};
use cell_types::{ConversationId, MessageId, PlacementKey, UserId};
use e2e_load::net::Target;
use serde_json::{Value, json};

use crate::poller::Poller;

/// Starts every body, so that a test can search files for clear text.
pub const BODY_PREFIX: &str = "a-secret-of-the-ledger";

/// Enough that every pair of four cells shares some conversation.
const USERS: usize = 24;

/// Users in a ring, each of whom writes to the next.
#[derive(Debug, Default)]
pub struct Ledger {
    acknowledged: Vec<Message>,
    attempts: u128,
}

#[derive(Debug, Clone)]
pub struct Message {
    /// The key of its conversation.
    pub home: PlacementKey,
    pub ts: u64,
    cseq: u64,
    sender: usize,
    command: Value,
}

/// The expected state of a message after a restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Expectation {
    Kept,
    Lost,
    Either,
}

impl Ledger {
    pub fn users() -> impl Iterator<Item = UserId> {
        (0..USERS).map(user)
    }

    /// The time of the newest acknowledged message, in Unix milliseconds.
    pub fn newest(&self) -> u64 {
        self.acknowledged.iter().map(|message| message.ts).max().unwrap_or(0)
    }

    /// Like [`Self::newest`], among the conversations whose key `owns` accepts.
    pub fn newest_in(&self, owns: impl Fn(PlacementKey) -> bool) -> u64 {
        self.acknowledged.iter().filter(|message| owns(message.home)).map(|message| message.ts).max().unwrap_or(0)
    }

    /// Every user sends one message. Cancel-safe.
    pub async fn round(&mut self, target: &Target) -> anyhow::Result<()> {
        for sender in 0..USERS {
            self.attempts += 1;
            let (mid, body) = (MessageId::from_u128(self.attempts), format!("{BODY_PREFIX} {}", self.attempts));
            let command = json!({"t": "send", "to": {"user": user(sender + 1)}, "mid": mid, "body": body});
            let ok = Poller::new(target, user(sender).as_str())?.execute(command.clone()).await?;
            let (cseq, ts) = ok["cseq"].as_u64().zip(ok["ts"].as_u64()).with_context(|| format!("malformed: {ok}"))?;
            self.acknowledged.push(Message { home: conversation(sender).home(), ts, cseq, sender, command });
        }
        Ok(())
    }

    /// Writes until `event` completes, or until a send fails, which `event` may cause.
    pub async fn write_during<T>(&mut self, target: &Target, event: impl Future<Output = T>) -> T {
        let write = async {
            while self.round(target).await.is_ok() {}
            std::future::pending().await
        };
        tokio::select! {
            outcome = event => outcome,
            never = write => never,
        }
    }

    /// Checks, without storing a new message, that histories have no gaps, that each message is kept or lost as
    /// expected, that a repeated send is a duplicate, and that both members' lists agree with the history. Then forgets
    /// the lost messages, and returns their number.
    pub async fn check(
        &mut self,
        target: &Target,
        expectation: impl Fn(&Message) -> Expectation,
    ) -> anyhow::Result<usize> {
        let mut kept = Vec::new();
        for sender in 0..USERS {
            let device = Poller::new(target, user(sender).as_str())?;
            let history = history(&device, conversation(sender)).await?;
            let is_dense = history.iter().zip(1_u64..).all(|(message, cseq)| message["cseq"] == cseq);
            ensure!(is_dense, "the history has a gap: {history:?}");
            for message in self.acknowledged.iter().filter(|message| message.sender == sender) {
                let found = history.iter().find(|stored| stored["body"] == message.command["body"]);
                let forbidden = if found.is_some() { Expectation::Lost } else { Expectation::Kept };
                ensure!(expectation(message) != forbidden, "{message:?} should be {forbidden:?}: {history:?}");
                ensure!(found.is_none_or(|stored| stored["cseq"] == message.cseq), "{message:?} is now {found:?}");
                kept.extend(found.map(|_| message.clone()));
            }
            if let Some(last) = kept.last().filter(|last| last.sender == sender) {
                let again = device.execute(last.command.clone()).await?;
                ensure!(again["dup"] == true && again["cseq"] == last.cseq, "{last:?} was answered with {again}");
            }
            for member in [user(sender), user(sender + 1)] {
                let head = listed_head(&Poller::new(target, member.as_str())?, conversation(sender)).await?;
                let stored = Some(history.len() as u64).filter(|stored| *stored > 0);
                ensure!(head == stored, "{member} lists {} at {head:?}, not {stored:?}", conversation(sender));
            }
        }
        Ok(std::mem::replace(&mut self.acknowledged, kept).len() - self.acknowledged.len())
    }

    /// Sends another round, and waits until every member's list shows it.
    pub async fn check_delivery(&mut self, target: &Target) -> anyhow::Result<()> {
        self.round(target).await?;
        let delivered = async || self.check(target, |_| Expectation::Kept).await.map_err(|error| format!("{error:#}"));
        crate::await_condition("new messages are delivered", crate::HEAL_LIMIT, delivered).await.map(drop)
    }
}

/// All messages of a conversation; none if it does not exist.
pub async fn history(device: &Poller, conversation: ConversationId) -> anyhow::Result<Vec<Value>> {
    let mut messages: Vec<Value> = Vec::new();
    loop {
        let after = messages.last().map_or(json!(0), |last| last["cseq"].clone());
        let command = json!({"t": "hist", "conv": conversation.to_string(), "after": after, "limit": 100});
        let page = device.request(command).await?;
        if page["code"] == 404 {
            return Ok(messages);
        }
        messages.extend(page["msgs"].as_array().with_context(|| format!("not a page: {page}"))?.iter().cloned());
        if page["more"] != true {
            return Ok(messages);
        }
    }
}

async fn listed_head(device: &Poller, conversation: ConversationId) -> anyhow::Result<Option<u64>> {
    let list = device.request(json!({"t": "convs"})).await?;
    let listed = list["convs"].as_array().with_context(|| format!("not a list: {list}"))?;
    let id = conversation.to_string();
    Ok(listed.iter().find(|entry| entry["conv"] == id.as_str()).and_then(|entry| entry["head"].as_u64()))
}

fn user(number: usize) -> UserId {
    format!("ring{}", number % USERS).parse().expect("that is a user ID")
}

fn conversation(sender: usize) -> ConversationId {
    ConversationId::direct(&user(sender), &user(sender + 1))
}

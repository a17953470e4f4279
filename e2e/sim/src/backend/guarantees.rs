//! The server API's guarantees, checked once the cluster is idle.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cell_api::model;
use cell_api::op::{ConversationOp, EventsOp, Request};
use cell_protocol::{ErrorCode, Failure};
use cell_types::{ConversationId, Cseq, Eseq, UserId};
use serde::Deserialize;
use tokio::time::{Instant, sleep, timeout};

use super::receiver::{Accepted, is_rejected};
use super::workload::body;
use super::{Backend, POSTED, PULLED};
use crate::check::Truth;

pub(super) const EVENTS: &str = "events arrive in order";
pub(super) const IMPORTS: &str = "a repeated import adds nothing";
const REJECTED: &str = "rejected is never stored";

/// A call takes up to 15 s, and is repeated if it began during a fault.
const WRITERS_END_WITHIN: Duration = Duration::from_secs(40);

/// Twice the longest pause between two attempts of a webhook.
const DELIVERED_WITHIN: Duration = Duration::from_secs(120);

/// Whether committed writes may have been lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum History {
    Complete,
    Restored,
}

/// Each conversation's events, as the cluster has them at the end.
type Logs = BTreeMap<ConversationId, Vec<Accepted>>;

#[derive(Deserialize)]
struct MessageBody {
    body: model::Raw,
}

impl Backend {
    /// Stops the backend's failures and waits for its last writes. Users must have stopped chatting.
    pub async fn quiesce(&self) {
        self.lock().is_healthy = true;
        let writers = std::mem::take(&mut self.lock().writers);
        for writer in writers {
            match timeout(WRITERS_END_WITHIN, writer).await {
                Ok(ended) => ended.expect("the backend does not panic"),
                Err(_) => self.checks.report("the API serves", "a call has no outcome after the faults have ended"),
            }
        }
    }

    /// Checks the backend's own conversations, and those of these users.
    pub async fn check(&self, users: &[UserId]) {
        let truth = match Truth::read_from(&self.cluster, users, &self.checks) {
            Ok(truth) => truth,
            Err(error) => return self.checks.report("the state is readable", error.to_string()),
        };
        for (id, conversation) in &truth.conversations {
            if let Some(message) = conversation.messages.iter().find(|message| message.mid.is_some_and(is_rejected)) {
                return self.checks.report(REJECTED, format!("{id} has {message:?}"));
            }
        }
        if let Err(what) = self.check_imports().await {
            return self.checks.report(IMPORTS, what);
        }
        if let Err(what) = self.check_events(&truth).await {
            self.checks.report(EVENTS, what);
        }
    }

    async fn check_imports(&self) -> Result<(), String> {
        let imported = self.lock().imported.clone();
        for (id, sent) in imported {
            let head = match self.call(Request::Conversation(id, ConversationOp::Describe)).await {
                Ok(json) => json.parse::<model::Conversation>().map_err(describe)?.head,
                Err(failure) if is_missing(&failure) => Cseq::ZERO,
                Err(failure) => return Err(describe(failure)),
            };
            // After a restore, the importer may have started over.
            if self.history == History::Complete && head != sent {
                return Err(format!("{sent} messages were imported into {id}, and it has {head}"));
            }
            if head > Cseq::ZERO {
                let last =
                    self.call(Request::Conversation(id, ConversationOp::Message(head))).await.map_err(describe)?;
                let message: MessageBody = last.parse().map_err(describe)?;
                if message.body.get().as_bytes() != body(head.get()).as_bytes() {
                    return Err(format!("message {head} of {id} is {}", message.body));
                }
            }
        }
        Ok(())
    }

    async fn check_events(&self, truth: &Truth) -> Result<(), String> {
        let created = self.lock().created.clone();
        let (mut logs, mut deleted) = (Logs::new(), Logs::new());
        for id in truth.conversations.keys().chain(&created).copied().collect::<BTreeSet<_>>() {
            match self.replay(id).await {
                Ok(log) => drop(logs.insert(id, log)),
                // A conversation in which a user has only blocked the other does not exist yet.
                Err(failure) if is_missing(&failure) && !created.contains(&id) => {}
                Err(failure) if is_missing(&failure) => {
                    deleted.insert(id, self.lock().last_logs.remove(&id).unwrap_or_default());
                }
                Err(failure) => return Err(describe(failure)),
            }
        }
        for (id, conversation) in &truth.conversations {
            let log = logs.get(id).into_iter().flatten();
            let created = log.filter(|event| event.kind.ends_with("message.created")).count();
            if created != conversation.messages.len() {
                return Err(format!("{id} has {} messages, and {created} events of them", conversation.messages.len()));
            }
        }
        let began = Instant::now();
        loop {
            let verdict = [POSTED, PULLED].into_iter().try_for_each(|subscription| {
                let inner = self.lock();
                let accepted = first_accepted(inner.accepted.get(subscription).map_or(&[], Vec::as_slice))?;
                let verdict = match accepted.keys().find(|id| inner.imported.contains_key(id)) {
                    Some(id) => Err(format!("the import into {id} caused an event")),
                    None => compare(&logs, &deleted, &accepted, self.history),
                };
                verdict.map_err(|what| format!("{subscription}: {what}"))
            });
            if verdict.is_ok() || began.elapsed() > DELIVERED_WITHIN {
                return verdict;
            }
            sleep(Duration::from_secs(1)).await;
        }
    }

    /// A deleted group cannot be replayed. Its numbers do not show a lost event either, because some have no event.
    pub(super) async fn keep_last_log(&self, id: ConversationId) {
        match self.replay(id).await {
            Ok(log) => drop(self.lock().last_logs.insert(id, log)),
            Err(failure) if is_missing(&failure) => {}
            Err(failure) => self.checks.report(EVENTS, describe(failure)),
        }
    }

    async fn replay(&self, conversation: ConversationId) -> Result<Vec<Accepted>, Failure> {
        let (mut log, mut since) = (Vec::new(), Eseq::ZERO);
        loop {
            let json = self.call(Request::Events(EventsOp::Replay { conversation, since, limit: 100 })).await?;
            let page: model::EventPage = json.parse()?;
            log.extend(
                page.events.iter().map(|event| serde_json::from_str::<Accepted>(event.get()).expect("an event")),
            );
            if !page.more {
                return Ok(log);
            }
            since = page.eseq;
        }
    }
}

/// Drops repeats as a receiver does, by their IDs.
fn first_accepted(accepted: &[Accepted]) -> Result<Logs, String> {
    let (mut known, mut logs) = (BTreeMap::new(), Logs::new());
    for event in accepted {
        match known.insert(&event.id, event) {
            None => logs.entry(event.data.conv).or_default().push(event.clone()),
            Some(first) if position(first) != position(event) || contradicts(first, event) => {
                return Err(format!("{first:?} and {event:?} have the same id"));
            }
            Some(_) => {}
        }
    }
    Ok(logs)
}

fn compare(logs: &Logs, deleted: &Logs, accepted: &Logs, history: History) -> Result<(), String> {
    let of = |id| accepted.get(id).map_or(&[][..], Vec::as_slice);
    for (id, log) in logs {
        let mut received = of(id).iter();
        // After a restore, lost events lie in between.
        let is_next = |event: &Accepted, received: &mut std::slice::Iter<'_, Accepted>| match history {
            History::Complete => received.next().is_some_and(|next| next.id == event.id),
            History::Restored => received.any(|next| position(next) == position(event) && !contradicts(next, event)),
        };
        if let Some(missing) = log.iter().find(|event| !is_next(event, &mut received)) {
            let got: Vec<_> = of(id).iter().map(|event| event.data.eseq.get()).collect();
            return Err(format!("{missing:?} is missing or out of order among {got:?}"));
        }
        if let Some(extra) = received.next().filter(|_| history == History::Complete) {
            return Err(format!("{extra:?} was never committed"));
        }
    }
    for (id, log) in deleted.iter().filter(|_| history == History::Complete) {
        let is_complete = of(id).split_last().is_some_and(|(last, earlier)| {
            last.kind.ends_with("group.deleted") && earlier.iter().map(position).eq(log.iter().map(position))
        });
        if !is_complete {
            return Err(format!("{id} was deleted, and its events are {:?}", of(id)));
        }
    }
    Ok(())
}

fn position(event: &Accepted) -> (ConversationId, Eseq, &str) {
    (event.data.conv, event.data.eseq, &event.kind)
}

/// An erasure or a deletion of the group may take a `mid` away.
fn contradicts(one: &Accepted, other: &Accepted) -> bool {
    let mid = |event: &Accepted| event.data.msg.as_ref().and_then(|message| message.mid);
    mid(one).zip(mid(other)).is_some_and(|(one, other)| one != other)
}

fn is_missing(failure: &Failure) -> bool {
    failure.code == ErrorCode::NotFound
}

fn describe(failure: Failure) -> String {
    format!("a request failed: {:?}: {}", failure.code, failure.message)
}

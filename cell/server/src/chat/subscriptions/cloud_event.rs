//! Renders a conversation's events as CloudEvents 1.0 in JSON.

use std::fmt::{self, Display, Write};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use cell_api::model::{Raw, raw};
use cell_core::messages::LoggedEvent;
use cell_core::{EventRun, NumberedEvent};
use cell_types::backend::{EventType, SubscriptionName};
use cell_types::{
    ConversationId, ConversationKind, Cseq, Eseq, MemberChange, MemberRole, ReportReason, Timestamp, Ttl, UserId,
};
use serde::{Serialize, Serializer};
use sha2::{Digest, Sha256};

use crate::common::render;

pub(super) struct Renderer {
    source: String,
}

#[derive(Serialize)]
struct CloudEvent<'a> {
    specversion: &'static str,
    #[serde(serialize_with = "as_text")]
    id: EventId<'a>,
    source: &'a str,
    #[serde(rename = "type", serialize_with = "as_type")]
    event_type: EventType,
    subject: ConversationId,
    data: Data<'a>,
}

/// `CONVERSATION-INCARNATION-ESEQ`. A trimmed event has the `eseq` of another one, and therefore a suffix.
struct EventId<'a>(ConversationId, &'a NumberedEvent);

#[derive(Serialize)]
struct Data<'a> {
    conv: ConversationId,
    kind: ConversationKind,
    #[serde(skip_serializing_if = "Option::is_none")]
    users: Option<&'a [UserId]>,
    eseq: Eseq,
    #[serde(flatten)]
    details: Details<'a>,
}

#[derive(Serialize)]
#[serde(untagged)]
enum Details<'a> {
    Message {
        msg: Raw,
    },
    Report {
        cseq: Cseq,
        by: &'a UserId,
        reason: ReportReason,
        report: String,
    },
    Labels {
        #[serde(skip_serializing_if = "Option::is_none")]
        name: Option<&'a str>,
        #[serde(skip_serializing_if = "Option::is_none")]
        key: Option<&'a str>,
        #[serde(skip_serializing_if = "Option::is_none")]
        data: Option<Raw>,
        tags: &'a [cell_types::Tag],
        rules: cell_types::Rules,
    },
    Reaction {
        cseq: Cseq,
        user: &'a UserId,
        key: &'a str,
        on: bool,
    },
    Pin {
        cseq: Cseq,
        on: bool,
        #[serde(skip_serializing_if = "Option::is_none")]
        by: Option<&'a UserId>,
    },
    GroupCreated {
        name: &'a str,
        users: &'a [UserId],
        #[serde(skip_serializing_if = "Option::is_none")]
        key: Option<&'a str>,
    },
    GroupUpdated {
        name: &'a str,
        #[serde(skip_serializing_if = "Option::is_none")]
        data: Option<Raw>,
    },
    Member {
        user: &'a UserId,
        op: MemberChange,
        #[serde(skip_serializing_if = "Option::is_none")]
        role: Option<MemberRole>,
        by: &'a UserId,
        ts: Timestamp,
    },
    Timer {
        ttl_ms: u64,
        by: &'a UserId,
        ts: Timestamp,
    },
    None {},
}

impl Renderer {
    pub(super) fn new(cluster: &str) -> Self {
        Self { source: format!("/chatcells/{cluster}") }
    }

    /// The JSON array of a webhook request.
    pub(super) fn batch(&self, runs: &[EventRun]) -> Bytes {
        let events: Vec<_> = runs.iter().flat_map(|run| self.events(run)).collect();
        serde_json::to_vec(&events).expect("events are plain data").into()
    }

    pub(super) fn each<'a>(&'a self, run: &'a EventRun) -> impl Iterator<Item = Raw> + 'a {
        self.events(run).map(|event| serde_json::value::to_raw_value(&event).expect("events are plain data"))
    }

    fn events<'a>(&'a self, run: &'a EventRun) -> impl Iterator<Item = CloudEvent<'a>> {
        let conv = run.position.conversation;
        run.events.iter().filter_map(move |event| {
            let details = event.logged.as_ref().map_or(Details::None {}, |logged| details((conv, event.eseq), logged));
            Some(CloudEvent {
                specversion: "1.0",
                id: EventId(conv, event),
                source: &self.source,
                event_type: event.event_type()?,
                subject: conv,
                data: Data { conv, kind: conv.kind(), users: run.users.as_deref(), eseq: event.eseq, details },
            })
        })
    }
}

/// The `webhook-id`. It is a hash of the event IDs, so any leader gives the same events the same one.
pub(super) fn batch_id(name: &SubscriptionName, runs: &[EventRun]) -> String {
    let mut ids = name.to_string();
    for run in runs {
        for event in &run.events {
            write!(ids, " {}", EventId(run.position.conversation, event)).expect("writing to memory cannot fail");
        }
    }
    format!("msg_{}", URL_SAFE_NO_PAD.encode(&Sha256::digest(ids)[..18]))
}

fn details((conversation, eseq): (ConversationId, Eseq), logged: &LoggedEvent) -> Details<'_> {
    match logged {
        LoggedEvent::MessageCreated(message) | LoggedEvent::MessageUpdated(message) => {
            Details::Message { msg: render::message(conversation, message) }
        }
        LoggedEvent::Reported { cseq, by, reason } => Details::Report {
            cseq: *cseq,
            by,
            reason: *reason,
            report: cell_api::model::ReportId(conversation, eseq).to_string(),
        },
        LoggedEvent::Relabelled(name, cell_core::mailboxes::Labels { key, data, tags, rules }) => Details::Labels {
            name: name.as_deref(),
            key: key.as_deref(),
            data: data.as_ref().map(raw),
            tags,
            rules: *rules,
        },
        LoggedEvent::Reacted { cseq, user, reaction, on } => {
            Details::Reaction { cseq: *cseq, user, key: reaction.as_str(), on: *on }
        }
        LoggedEvent::Pinned { cseq, on, by } => Details::Pin { cseq: *cseq, on: *on, by: by.as_ref() },
        LoggedEvent::GroupCreated { name, users, key } => Details::GroupCreated { name, users, key: key.as_deref() },
        LoggedEvent::GroupUpdated { name, data } => Details::GroupUpdated { name, data: data.as_ref().map(raw) },
        LoggedEvent::MemberChanged { user, change, role, by, ts } => {
            Details::Member { user, op: *change, role: *role, by, ts: *ts }
        }
        LoggedEvent::TimerChanged { ttl, by, ts } => {
            Details::Timer { ttl_ms: ttl.map_or(0, Ttl::as_millis), by, ts: *ts }
        }
        LoggedEvent::GroupDeleted | LoggedEvent::Imported | LoggedEvent::Refreshed => Details::None {},
    }
}

impl Display for EventId<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(conversation, NumberedEvent { eseq, incarnation, logged }) = self;
        let suffix = if logged.is_none() { "-trimmed" } else { "" };
        write!(f, "{conversation}-{incarnation}-{}{suffix}", eseq.get())
    }
}

fn as_text<S: Serializer>(value: &impl Display, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(value)
}

fn as_type<S: Serializer>(event_type: &EventType, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(&format_args!("dev.chatcells.{}", event_type.name()))
}

#[cfg(test)]
mod tests {
    use cell_core::record::EventPosition;
    use serde_json::{Value, json};

    use super::*;

    fn run(incarnation: u32, logged: Option<LoggedEvent>) -> EventRun {
        let (eseq, at) = (Eseq::new(7), Timestamp::default());
        let position = EventPosition { conversation: ConversationId::LAST, eseq, incarnation, at };
        EventRun { users: None, events: vec![NumberedEvent { eseq, incarnation, logged }], position, has_more: false }
    }

    fn rendered(run: EventRun) -> Value {
        serde_json::from_slice::<Value>(&Renderer::new("shop").batch(&[run])).unwrap()[0].take()
    }

    #[test]
    fn a_trimmed_event_has_no_details_and_an_id_of_its_own() {
        let conv = ConversationId::LAST;
        let expected = json!({"specversion": "1.0", "id": format!("{conv}-3-7-trimmed"), "source": "/chatcells/shop",
            "type": "dev.chatcells.conversation.trimmed", "subject": conv, "data": {"conv": conv, "kind": "group", "eseq": 7}});
        assert_eq!(rendered(run(3, None)), expected);
    }

    #[test]
    fn ids_change_when_a_restore_reuses_an_eseq() {
        let [before, after] = [0, 9].map(|incarnation| run(incarnation, Some(LoggedEvent::GroupDeleted)));
        let id = |run: &EventRun| batch_id(&"crm".parse().unwrap(), std::slice::from_ref(run));
        assert_eq!(id(&before), id(&before));
        assert_ne!(id(&before), id(&after));
        assert_ne!(rendered(before)["id"], rendered(after)["id"]);
    }

    #[test]
    fn reports_and_timers_have_the_specified_fields() {
        let (by, ts): (UserId, _) = ("bob".parse().unwrap(), Timestamp::from_millis(5));
        let conv = ConversationId::LAST;
        let report = LoggedEvent::Reported { cseq: Cseq::new(2), by: by.clone(), reason: ReportReason::Spam };
        let expected = json!({"conv": conv, "kind": "group", "eseq": 7, "cseq": 2, "by": "bob", "reason": "spam",
            "report": format!("{conv}-7")});
        assert_eq!(rendered(run(0, Some(report)))["data"], expected);
        let expected = json!({"conv": conv, "kind": "group", "eseq": 7, "ttl_ms": 0, "by": "bob", "ts": 5});
        assert_eq!(rendered(run(0, Some(LoggedEvent::TimerChanged { ttl: None, by, ts })))["data"], expected);
    }
}

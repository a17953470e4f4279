//! Imports one chat, from where an earlier run has stopped.

use cell_types::ConversationId;
use http::{Method, StatusCode};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};

use super::files::Uploader;
use super::resume::{Position, locate};
use super::{batch, group};
use crate::api::{Api, Failure, segment};
use crate::export::{Chat, Kind, Message};
use crate::report::ChatReport;

/// The server's refusal of a message that is too old ends with this text and a time.
const RETENTION_STARTS: &str = "retention, which starts at ";

/// A margin, because the start of retention advances while requests are in flight.
const RETENTION_MARGIN_MS: u64 = 60_000;

/// A conversation as the server API describes it.
#[derive(Deserialize)]
pub(super) struct Conversation {
    pub(super) conv: String,
    #[serde(default)]
    pub(super) head: u64,
    #[serde(default)]
    pub(super) data: Value,
}

impl Conversation {
    pub(super) fn path(&self) -> String {
        format!("/v1/conversations/{}", segment(&self.conv))
    }
}

/// Calls `set_progress` with the number of messages that were processed.
pub(super) async fn upload(
    api: &Api,
    uploader: &Uploader<'_>,
    chat: &Chat,
    report: &mut ChatReport,
    set_progress: impl Fn(usize),
) -> Result<(), Failure> {
    let (conversation, target) = match &chat.kind {
        Kind::Group(group) => {
            let conversation = group::find_or_create(api, &chat.name, group).await?;
            let target = format!(r#""conv":{}"#, json!(conversation.conv));
            (conversation, target)
        }
        Kind::Direct([one, other]) => {
            let new = Conversation { conv: ConversationId::direct(one, other).to_string(), head: 0, data: Value::Null };
            (api.get(&new.path()).await?.unwrap_or(new), format!(r#""users":{}"#, json!([one, other])))
        }
    };
    report.conv = Some(conversation.conv.clone());
    let located = locate(api, &conversation.path(), conversation.head, &chat.messages).await;
    let pending = located.as_ref().map_or(&[][..], |position| &chat.messages[position.next..]);
    let group = match &chat.kind {
        Kind::Group(group) if !pending.is_empty() || group::is_unfinished(&conversation) => Some(group),
        _ => None,
    };
    let sent = async {
        if let Some(group) = group {
            group::begin(api, &conversation, group, pending).await?;
        }
        let destination = Destination { api, uploader, kind: &chat.kind, conv: &conversation.conv, target: &target };
        destination.send(&chat.messages, located?, report, set_progress).await
    }
    .await;
    // Runs after a refusal too, because former members must not keep their access.
    if let Some(group) = group.filter(|_| !matches!(sent, Err(Failure::Fatal(_)))) {
        group::finish(api, &conversation, group, &chat.messages).await?;
    }
    sent
}

/// The conversation that a chat's messages go to.
struct Destination<'a> {
    api: &'a Api,
    uploader: &'a Uploader<'a>,
    kind: &'a Kind,
    conv: &'a str,
    /// The JSON field that names the conversation in a batch.
    target: &'a str,
}

impl Destination<'_> {
    async fn send(
        &self,
        messages: &[Message],
        mut position: Position,
        report: &mut ChatReport,
        set_progress: impl Fn(usize),
    ) -> Result<(), Failure> {
        report.too_old.extend(0..position.first);
        report.already_imported = position.next - position.first;
        while position.next < messages.len() {
            set_progress(position.next);
            match self.send_batch(messages, &position, report).await {
                Ok(count) => (position.next, position.head) = (position.next + count, position.head + count as u64),
                Err(Failure::Refused { status, detail }) => {
                    let retained = retention_start(&detail).map(|start| {
                        messages.partition_point(|message| {
                            message.ts.as_millis() < start.saturating_add(RETENTION_MARGIN_MS)
                        })
                    });
                    let Some(retained) = retained.filter(|retained| *retained > position.next) else {
                        let detail =
                            format!("{detail} (in the batch that starts at {})", messages[position.next].location);
                        return Err(Failure::Refused { status, detail });
                    };
                    report.too_old.extend(position.next..retained);
                    (position.first, position.next) = (retained, retained);
                }
                Err(other) => return Err(other),
            }
        }
        Ok(())
    }

    /// Uploads the files of the next messages, imports the messages, and returns their number.
    async fn send_batch(
        &self,
        messages: &[Message],
        position: &Position,
        report: &mut ChatReport,
    ) -> Result<usize, Failure> {
        let batch = batch::next(messages, position);
        if report.imported == 0 && batch.iter().any(|message| !message.files.is_empty()) {
            self.probe(&batch[0], position).await?;
        }
        let files = self.uploader.upload_all(self.kind, self.conv, batch, position.head).await?;
        self.import(batch::request(self.target, batch, &files, position)).await?;
        report.imported += batch.len();
        for (index, files) in (position.next..).zip(&files) {
            for file in files {
                report.count_file(index, file.as_ref().map(|file| file.size).map_err(|reason| *reason));
            }
        }
        Ok(batch.len())
    }

    /// Fails if the message is too old or the conversation takes no history, before files are uploaded in vain.
    async fn probe(&self, first: &Message, position: &Position) -> Result<(), Failure> {
        match self.import(batch::probe(self.target, first, position)).await {
            Err(Failure::Refused { status: StatusCode::BAD_REQUEST, detail }) if retention_start(&detail).is_none() => {
                Ok(())
            }
            Err(failure) => Err(failure),
            Ok(()) => Err(Failure::Conflict("the server accepted a message that replies to itself".to_owned())),
        }
    }

    async fn import(&self, request: String) -> Result<(), Failure> {
        self.api.call::<IgnoredAny>(Method::POST, "/v1/imports", request).await.map(drop)
    }
}

fn retention_start(detail: &str) -> Option<u64> {
    detail.rsplit_once(RETENTION_STARTS)?.1.parse().ok()
}

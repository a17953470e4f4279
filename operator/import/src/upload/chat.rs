//! Imports one chat, from where an earlier run has stopped.

use std::collections::BTreeSet;

use cell_types::{ConversationId, UserId};
use http::{Method, StatusCode};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};

use super::files::Uploader;
use super::group::Roster;
use super::resume::{Position, locate};
use super::{batch, group};
use crate::api::{Api, Failure, segment};
use crate::export::{Chat, Kind, Message};
use crate::report::{ChatReport, Reason};

/// The server's refusal of a message that is too old ends with this text and a time.
const RETENTION_STARTS: &str = "retention, which starts at ";

/// A margin, because the start of retention advances while requests are in flight.
const RETENTION_MARGIN_MS: u64 = 60_000;

/// A limit of the server API.
const PINS_MAX: usize = 50;

const LIVE: &str = "the conversation has live messages, so no more history can be imported into it";

/// A conversation as the server API describes it.
#[derive(Default, Deserialize)]
pub(super) struct Conversation {
    pub(super) conv: String,
    #[serde(default)]
    pub(super) head: u64,
    #[serde(default)]
    pub(super) data: Value,
    #[serde(default)]
    pub(super) frozen: bool,
    #[serde(default)]
    pub(super) silenced: Vec<UserId>,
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
    (chat, erased): (&Chat, &BTreeSet<UserId>),
    report: &mut ChatReport,
    set_progress: impl Fn(usize),
) -> Result<(), Failure> {
    let (conversation, target) = match &chat.kind {
        Kind::Group(group) => {
            let conversation = group::find_or_create(api, &chat.name, group, erased).await?;
            let target = format!(r#""conv":{}"#, json!(conversation.conv));
            (conversation, target)
        }
        Kind::Direct([one, other]) => {
            let new = Conversation { conv: ConversationId::direct(one, other).to_string(), ..Conversation::default() };
            (api.get(&new.path()).await?.unwrap_or(new), format!(r#""users":{}"#, json!([one, other])))
        }
    };
    report.conv = Some(conversation.conv.clone());
    let mut position = locate(api, &conversation.path(), conversation.head, &chat.messages).await?;
    let mut roster = match &chat.kind {
        Kind::Group(group) => {
            Some(Roster::begin(api, &conversation, (group, erased), &chat.messages, &position).await?)
        }
        Kind::Direct(_) => None,
    };
    let destination = Destination { api, uploader, kind: &chat.kind, conv: &conversation.conv, target: &target };
    let sent = destination.send(&chat.messages, &mut position, roster.as_mut(), report, set_progress).await;
    // Runs after a refusal too, because former members must not keep their access.
    if let Some(roster) = roster.filter(|_| !matches!(sent, Err(Failure::Fatal(_)))) {
        report.warning = roster.finish(&position).await?;
    }
    sent?;
    if position.is_live || position.is_ahead {
        Ok(())
    } else {
        pin(api, &conversation, &chat.messages, &position, report).await
    }
}

/// Pins the newest messages that the source has pinned.
async fn pin(
    api: &Api,
    conversation: &Conversation,
    messages: &[Message],
    position: &Position,
    report: &mut ChatReport,
) -> Result<(), Failure> {
    #[derive(Deserialize)]
    struct Pins {
        pins: BTreeSet<u64>,
    }
    let wanted = (0..messages.len()).rev().filter(|index| messages[*index].is_pinned);
    let wanted: Vec<_> = wanted.filter_map(|index| Some((index, position.cseqs[index]?))).collect();
    if wanted.is_empty() {
        return Ok(());
    }
    let Pins { mut pins } = api.call(Method::GET, &format!("{}/pins", conversation.path()), "").await?;
    for (index, cseq) in wanted {
        let path = format!("{}/messages/{cseq}/pin", conversation.path());
        let is_pinned = pins.contains(&cseq)
            || (pins.len() < PINS_MAX
                && match api.call::<IgnoredAny>(Method::PUT, &path, "").await {
                    Err(Failure::Refused { .. }) => false,
                    outcome => outcome.map(|_| pins.insert(cseq))?,
                });
        report.skipped.extend((!is_pinned).then_some((index, Reason::Pin)));
    }
    Ok(())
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
        position: &mut Position,
        mut roster: Option<&mut Roster<'_>>,
        report: &mut ChatReport,
        set_progress: impl Fn(usize),
    ) -> Result<(), Failure> {
        report.skipped.extend(
            (0..position.next()).filter(|index| position.cseqs[*index].is_none()).map(|index| (index, Reason::TooLate)),
        );
        report.already_imported = position.cseqs.iter().flatten().count();
        if position.is_live && position.next() < messages.len() {
            return Err(Failure::Conflict(LIVE.to_owned()));
        }
        let mut replies = position.replies(messages);
        while let next = position.next()
            && next < messages.len()
        {
            set_progress(next);
            let end = roster.as_ref().and_then(|roster| roster.next_removal()).unwrap_or(messages.len());
            let batch = batch::next(&messages[next..end], &replies[next..]);
            match self.send_batch(batch, &replies[next..], position, report).await {
                Ok(()) => {
                    position.cseqs.extend((position.head + 1..).take(batch.len()).map(Some));
                    position.head += batch.len() as u64;
                }
                Err(Failure::Refused { status, detail }) => {
                    let retained = retention_start(&detail).map(|start| {
                        messages.partition_point(|message| {
                            message.ts.as_millis() < start.saturating_add(RETENTION_MARGIN_MS)
                        })
                    });
                    let Some(retained) = retained.filter(|retained| *retained > next) else {
                        let detail = format!("{detail} (in the batch that starts at {})", messages[next].location);
                        return Err(Failure::Refused { status, detail });
                    };
                    report.skipped.extend((next..retained).map(|index| (index, Reason::BeyondRetention)));
                    position.cseqs.resize(retained, None);
                    replies = position.replies(messages);
                }
                Err(other) => return Err(other),
            }
            if let Some(roster) = &mut roster {
                roster.remove_until(position.next()).await?;
            }
        }
        Ok(())
    }

    /// Uploads the files of the next messages, and imports the messages.
    async fn send_batch(
        &self,
        batch: &[Message],
        replies: &[Option<u64>],
        position: &Position,
        report: &mut ChatReport,
    ) -> Result<(), Failure> {
        if report.imported == 0 && batch.iter().any(|message| !message.files.is_empty()) {
            self.probe(&batch[0], position).await?;
        }
        let files = self.uploader.upload_all(self.kind, self.conv, batch, position.head).await?;
        self.import(batch::request(self.target, position.head, batch, &files, replies)).await?;
        report.imported += batch.len();
        for (index, files) in (position.next()..).zip(&files) {
            for file in files {
                report.count_file(index, file.as_ref().map(|file| file.size).map_err(|reason| *reason));
            }
        }
        Ok(())
    }

    /// Fails if the message is too old or the conversation takes no history, before files are uploaded in vain.
    async fn probe(&self, first: &Message, position: &Position) -> Result<(), Failure> {
        match self.import(batch::probe(self.target, first, position.head)).await {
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

//! Attachments at the conversation's leader: reservations, download URLs, and the records of uploads. No bytes pass through here.

mod check;
mod deletion;
mod owner;

use std::sync::Arc;

use cell_api::op::{FileOp, Json};
use cell_api::{Outcome, model};
use cell_backup::files::{FileKey, Object};
use cell_core::record::{Action, CompleteFile, ReserveFile};
use cell_core::{Command, Rejection, State};
use cell_protocol::{Answer, ErrorCode, Failure};
use cell_types::{ConversationId, FileId, FileInfo, PlacementKey, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use super::leader::Leader;
use super::refusal::rejected;
use crate::common::application::Files;
use crate::common::workers::{Worker, Workers};

/// Finds a file that a user may see.
pub(super) type FindFile =
    fn(&State, &UserId, ConversationId, FileId, Timestamp) -> Result<Result<FileInfo, Rejection>, cell_core::Error>;

/// The response to [`FileOp::ListFrom`].
#[derive(Debug, Serialize, Deserialize)]
struct FilePage {
    files: Vec<(ConversationId, FileId, FileInfo)>,
    next: Option<(ConversationId, FileId)>,
}

pub(crate) struct Attachments {
    leader: Arc<Leader>,
}

impl Attachments {
    pub(super) fn start(leader: Arc<Leader>, workers: &Workers) -> Arc<Self> {
        let attachments = Arc::new(Self { leader });
        if let Some(files) = attachments.leader.application.files.clone() {
            let state = (attachments.clone(), files);
            workers.add(Worker::periodic(
                "file_deletion",
                &state,
                deletion::PAUSE,
                async |(own, files): (Arc<Self>, Files)| own.delete_discarded(&files).await,
            ));
            workers.add(Worker::for_term("file_store", &state, |(own, files), _| own.maintain_file_store(files)));
        }
        attachments
    }

    /// Refuses an action whose files the store cannot take.
    pub(super) fn admit(&self, action: &Action) -> Result<(), Failure> {
        match action {
            Action::Send(send) if !send.files.is_empty() => self.store().map(drop),
            Action::Import(import) if !import.files.is_empty() => self.store().map(drop),
            Action::ReserveFile(reserve) => self.check_room(reserve.size),
            _ => Ok(()),
        }
    }

    /// The upload URL of a reservation.
    pub(crate) fn reservation(&self, uploader: &UserId, reserve: &ReserveFile) -> Result<model::Reservation, Failure> {
        let (conv, file) = reserve.file(uploader);
        let key = FileKey { conversation: conv, file };
        let signed = self.store()?.urls.upload(key, uploader.placement(), self.leader.replica.time());
        Ok(model::Reservation { conv, file, url: signed.url, exp: signed.exp })
    }

    /// The query that answers a client's `download`.
    pub(super) fn download(
        &self,
        user: UserId,
        key: FileKey,
        find: FindFile,
    ) -> Result<impl Fn(&State) -> Result<Result<Answer, Failure>, cell_core::Error> + use<>, Failure> {
        let (files, now) = (self.store()?.clone(), self.leader.replica.time());
        let answer = |model::FileLink { file, name, size, r#type, url, exp }| Answer::File {
            file,
            name,
            size,
            media_type: r#type.as_str().to_owned(),
            url,
            exp,
        };
        Ok(move |state: &State| {
            let info = find(state, &user, key.conversation, key.file, now)?;
            Ok(info.and_then(|info| link(&files, key, Some(user.placement()), info, now)).map(answer).map_err(rejected))
        })
    }

    pub(crate) async fn serve(&self, id: ConversationId, op: FileOp) -> Outcome {
        let (files, now) = (self.store()?, self.leader.replica.time());
        match op {
            FileOp::Link(file) => {
                let key = FileKey { conversation: id, file };
                let find =
                    |state: &State| Ok(state.file(id, file, now)?.and_then(|info| link(files, key, None, info, now)));
                Ok(Json::of(&self.leader.read_confirmed(find).await?))
            }
            FileOp::Inspect(file) => self.inspect(id, file, now).await,
            FileOp::Complete(file, content) => {
                self.leader
                    .commit(Command::CompleteFile(Box::new(CompleteFile { conversation: id, file, content })))
                    .await?;
                let info: FileInfo = self.leader.read_confirmed(|state| state.file(id, file, now)).await?;
                if let Some(content) = &info.content {
                    files.record_upload(
                        Object { key: FileKey { conversation: id, file }, upload: content.upload },
                        info.size,
                    );
                }
                Ok(Json::of(&info))
            }
            FileOp::InspectAll(ids) => {
                Ok(Json::of(&self.leader.read_confirmed(|state| inspect_all(state, id, &ids, now)).await?))
            }
            FileOp::ListFrom(file) => {
                let page = self.leader.read_confirmed(|state| state.files_from((id, file), now)).await?;
                let files = page.files.into_iter().map(|it| (it.conversation, it.file, it.info)).collect();
                Ok(Json::of(&FilePage { files, next: page.next }))
            }
        }
    }

    /// Fails with status 400 unless attachments are configured.
    pub(super) fn store(&self) -> Result<&Files, Failure> {
        let files = self.leader.application.files.as_ref();
        files.ok_or_else(|| Failure::new(ErrorCode::BadRequest, "attachments are not configured on this cluster"))
    }

    fn check_room(&self, size: u64) -> Result<(), Failure> {
        let files = self.store()?;
        if files.is_read_only() {
            let why = "this cluster is a guest in the attachment store, and accepts no upload until it is promoted";
            return Err(Failure::new(ErrorCode::Unavailable, why));
        }
        if size > files.size_max {
            return Err(Failure::new(
                ErrorCode::TooLarge,
                format!("size is {size}, but files.sizeMax is {} bytes", files.size_max),
            ));
        }
        Ok(())
    }

    async fn inspect(&self, id: ConversationId, file: FileId, now: Timestamp) -> Result<Json, Failure> {
        Ok(Json::of(&self.leader.read_confirmed(|state| state.file(id, file, now)).await?))
    }
}

/// A file that is not uploaded yet has no link.
fn link(
    files: &Files,
    key: FileKey,
    by: Option<PlacementKey>,
    info: FileInfo,
    now: Timestamp,
) -> Result<model::FileLink, Rejection> {
    let content = info.content.ok_or(Rejection::NoSuchFile)?;
    let signed = files.urls.download(key, content.media_type, by, now);
    let FileInfo { name, size, .. } = info;
    Ok(model::FileLink { file: key.file, name, size, r#type: content.media_type, url: signed.url, exp: signed.exp })
}

/// Only the conversation's owner may report that a file does not exist, because its bytes are deleted on that response.
fn inspect_all(
    state: &State,
    id: ConversationId,
    ids: &[FileId],
    now: Timestamp,
) -> Result<Result<Vec<Option<FileInfo>>, Rejection>, cell_core::Error> {
    let mut infos = Vec::with_capacity(ids.len());
    for file in ids {
        infos.push(match state.kept_file(id, *file, now)? {
            Ok(info) => Some(info),
            Err(Rejection::NoSuchFile) => None,
            Err(rejection) => return Ok(Err(rejection)),
        });
    }
    Ok(Ok(infos))
}

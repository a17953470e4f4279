//! Attachments at the conversation's leader: reservations, download URLs, and the records of uploads. No bytes pass through here.

mod check;
mod deletion;
mod owner;
pub(crate) mod trash;

use std::sync::Arc;

use cell_api::op::{FileOp, Json};
use cell_api::{Outcome, model};
use cell_backup::files::{FileKey, Object};
use cell_core::record::{FileCommand, Recipient, Requester, ReserveFile};
use cell_core::{Rejection, Reply, State};
use cell_protocol::{Answer, ErrorCode, Failure};
use cell_types::{ConversationId, FileId, FileInfo, FileName, MessageId, PlacementKey, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use super::pacing::Pacing;
use super::refusal::{rejected, unavailable};
use super::service::Home;
use crate::common::application::Files;

/// The fields of an `upload` frame.
pub(super) struct Upload {
    pub(super) request: MessageId,
    pub(super) to: Recipient,
    pub(super) name: FileName,
    pub(super) size: u64,
}

/// Finds a file that a user may see.
type FindFile =
    fn(&State, &UserId, ConversationId, FileId, Timestamp) -> Result<Result<FileInfo, Rejection>, cell_core::Error>;

/// The response to [`FileOp::ListFrom`].
#[derive(Debug, Serialize, Deserialize)]
struct FilePage {
    files: Vec<(ConversationId, FileId, FileInfo)>,
    next: Option<(ConversationId, FileId)>,
}

impl Home {
    /// A client's reservation counts for the user's daily quota, whether the file is uploaded or not.
    pub(super) fn reserve_for_client(
        self: &Arc<Self>,
        uploader: UserId,
        Upload { request, to, name, size }: Upload,
        answer: impl FnOnce(Result<Answer, Failure>) + Send + 'static,
    ) {
        let cost = Pacing::cost_of_file(uploader.key(), size);
        let admitted = self.store_for(size).and_then(|files| {
            self.pacing.take(cost, self.replica.time())?;
            Ok(files.clone())
        });
        let files = match admitted {
            Ok(files) => files,
            Err(refusal) => return answer(Err(refusal)),
        };
        let share = uploader.placement();
        let by = Requester::Client { may_start_direct: self.application.permissions.start_direct };
        let reserve = ReserveFile { uploader, to, request, name, size, by };
        let key = FileKey { conversation: reserve.conversation(), file: reserve.file() };
        let (home, commit) = (self.clone(), self.meters.start_commit());
        self.replica.submit(FileCommand::Reserve(reserve).into(), move |outcome| {
            commit.finish();
            if !matches!(outcome, Ok(Reply::Reserved { again: false })) {
                home.pacing.refund(cost);
            }
            answer(match outcome {
                Ok(Reply::Rejected(rejection)) => Err(rejected(rejection)),
                Ok(_) => {
                    let signed = files.urls.upload(key, share, home.replica.time());
                    Ok(Answer::Upload {
                        conversation: key.conversation,
                        file: key.file,
                        url: signed.url,
                        exp: signed.exp,
                    })
                }
                Err(error) => Err(unavailable(&error)),
            });
        });
    }

    pub(super) fn link_for_client(
        self: &Arc<Self>,
        caller: super::pipeline::Caller,
        key: FileKey,
        find: FindFile,
        answer: super::pipeline::Respond,
    ) {
        let files = match self.store() {
            Ok(files) => files.clone(),
            Err(refusal) => return answer(Err(refusal)),
        };
        let (now, share, user) = (self.replica.time(), Some(caller.user.placement()), caller.user.clone());
        self.read(
            caller,
            answer,
            Box::new(move |state| {
                let link = find(state, &user, key.conversation, key.file, now)?
                    .and_then(|info| link(&files, key, share, info, now));
                Ok(link.map_err(rejected).map(|model::FileLink { file, name, size, r#type, url, exp }| Answer::File {
                    file,
                    name,
                    size,
                    media_type: r#type.as_str().to_owned(),
                    url,
                    exp,
                }))
            }),
        );
    }

    pub(crate) async fn serve_file(&self, id: ConversationId, op: FileOp) -> Outcome {
        let (files, now) = (self.store()?, self.replica.time());
        match op {
            FileOp::Reserve { request, from, to_user, name, size } => {
                let to = to_user.map_or(Recipient::Conversation(id), Recipient::User);
                self.reserve_for_backend(ReserveFile {
                    uploader: from,
                    to,
                    request,
                    name,
                    size,
                    by: Requester::Backend,
                })
                .await
            }
            FileOp::Send(message, attached) => {
                self.check_space()?;
                self.send_for_backend(id, message, attached, false, cell_types::PushChoice::Usual).await
            }
            FileOp::Link(file) => {
                let key = FileKey { conversation: id, file };
                let find =
                    |state: &State| Ok(state.file(id, file, now)?.and_then(|info| link(files, key, None, info, now)));
                Ok(Json::of(&self.read_confirmed(find).await?))
            }
            FileOp::Inspect(file) => self.inspect(id, file, now).await,
            FileOp::Complete(file, content) => {
                self.commit(FileCommand::Complete { conversation: id, file, content }.into()).await?;
                let info: FileInfo = self.read_confirmed(|state| state.file(id, file, now)).await?;
                if let Some(content) = &info.content {
                    files.record_upload(
                        Object { key: FileKey { conversation: id, file }, upload: content.upload },
                        info.size,
                    );
                }
                Ok(Json::of(&info))
            }
            FileOp::InspectAll(ids) => {
                Ok(Json::of(&self.read_confirmed(|state| inspect_all(state, id, &ids, now)).await?))
            }
            FileOp::ListFrom(file) => {
                let page = self.read_confirmed(|state| state.files_from((id, file), now)).await?;
                let files = page.files.into_iter().map(|it| (it.conversation, it.file, it.info)).collect();
                Ok(Json::of(&FilePage { files, next: page.next }))
            }
        }
    }

    /// Fails with status 400 unless attachments are configured.
    pub(super) fn store(&self) -> Result<&Files, Failure> {
        let files = self.application.files.as_ref();
        files.ok_or_else(|| Failure::new(ErrorCode::BadRequest, "attachments are not configured on this cluster"))
    }

    fn store_for(&self, size: u64) -> Result<&Files, Failure> {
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
        Ok(files)
    }

    async fn reserve_for_backend(&self, reserve: ReserveFile) -> Outcome {
        let files = self.store_for(reserve.size)?;
        self.check_space()?;
        let (conv, file, share) = (reserve.conversation(), reserve.file(), reserve.uploader.placement());
        self.commit(FileCommand::Reserve(reserve).into()).await?;
        let signed = files.urls.upload(FileKey { conversation: conv, file }, share, self.replica.time());
        Ok(Json::of(&model::Reservation { conv, file, url: signed.url, exp: signed.exp }))
    }

    async fn inspect(&self, id: ConversationId, file: FileId, now: Timestamp) -> Result<Json, Failure> {
        Ok(Json::of(&self.read_confirmed(|state| state.file(id, file, now)).await?))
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

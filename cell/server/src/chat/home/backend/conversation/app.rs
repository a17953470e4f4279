//! The server API's operations on keyed conversations, streams, annotations, silences and reports.

use cell_api::op::AppOp;
use cell_api::{Json, Outcome, model};
use cell_core::record::{BackendCommand, OpenDirect};
use cell_core::{Rejection, ReportView};
use cell_types::ConversationId;

use super::groups::is_null;
use crate::chat::home::Home;
use crate::chat::home::backend::refusal;

impl Home {
    pub(super) async fn serve_app(&self, conversation: ConversationId, op: AppOp) -> Outcome {
        match op {
            AppOp::OpenDirect { users, key, data, attributes } => {
                let data = data.filter(|data| !is_null(data));
                self.perform(BackendCommand::OpenDirectWith(OpenDirect { users, key, data, attributes })).await
            }
            AppOp::Send { message, files, is_stream, push } => {
                if !files.is_empty() {
                    self.store()?;
                }
                self.send_for_backend(conversation, message, files, is_stream, push).await
            }
            AppOp::Delta { cseq, at, text } => {
                Ok(Json::of(&model::Streamed { at: self.send_delta((conversation, cseq), at, text).await? }))
            }
            AppOp::Signal { from, data } => {
                self.signal_of_backend(from, conversation, data).await.map(|()| Json::EMPTY)
            }
            AppOp::Annotate { cseq, meta, revision } => {
                self.perform(BackendCommand::Annotate { conversation, cseq, meta, revision }).await
            }
            AppOp::Silence { user, until } => self.perform(BackendCommand::Silence { conversation, user, until }).await,
            AppOp::Resolve { report, note } => {
                self.perform(BackendCommand::Resolve { conversation, report, note }).await
            }
            AppOp::Evidence { report, file } => {
                let ReportView { files, .. } = self.read_confirmed(|state| state.report(conversation, report)).await?;
                let (_, info) =
                    files.iter().find(|(id, _)| *id == file).ok_or_else(|| refusal(Rejection::NoSuchFile))?;
                Ok(Json::of(info))
            }
            AppOp::Stored(cseq) => {
                Ok(Json::pack(&self.read_confirmed(|state| state.retained_message(conversation, cseq)).await?))
            }
        }
    }
}

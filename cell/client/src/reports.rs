//! Reporting messages to the application's backend.

use cell_protocol::Command;
use cell_types::{ConversationId, Cseq, ReportReason};

use crate::client::Client;
use crate::error::Error;

impl Client {
    /// Reports a message. Only the application's backend sees the report. Needs the [feature](Self::features) `reports`.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn report(&self, conversation: ConversationId, cseq: Cseq, reason: ReportReason) -> Result<(), Error> {
        self.execute(Command::Report { conversation: Ok(conversation), cseq, reason, comment: None }).await
    }

    /// The same with a comment of up to 1,000 characters. Needs the [feature](Self::features) `apps`.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn report_with_comment(
        &self,
        conversation: ConversationId,
        cseq: Cseq,
        reason: ReportReason,
        comment: &str,
    ) -> Result<(), Error> {
        self.execute(Command::Report {
            conversation: Ok(conversation),
            cseq,
            reason,
            comment: Some(comment.to_owned()),
        })
        .await
    }
}

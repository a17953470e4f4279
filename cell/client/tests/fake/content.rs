//! The fake server's responses to `upload`, `download` and `search`.

use cell_client::{FileId, Timestamp};
use cell_protocol::{Answer, Command};

use super::{ServerState, conversation, files};

impl ServerState {
    /// A search examines one message per request, newest first, and matches every third one.
    pub(super) fn answer_content(&self, command: &Command) -> Option<Answer> {
        let (file, url, exp) = (FileId::LAST, files::PATH.to_owned(), Timestamp::from_millis(9));
        match command {
            Command::Upload { .. } => Some(Answer::Upload { conversation: conversation(), file, url, exp }),
            Command::Download { .. } => {
                let (name, size) = ("a.png".parse().unwrap(), self.files.bytes.len() as u64);
                Some(Answer::File { file, name, size, media_type: "image/png".into(), url, exp })
            }
            Command::Search { cursor, .. } => {
                let cseq = cursor.as_ref().map_or(self.messages.len(), |cursor| cursor.parse().unwrap());
                let messages = Vec::from_iter(cseq.is_multiple_of(3).then(|| self.messages[cseq - 1].clone()));
                Some(Answer::Found { messages, next: (cseq > 1).then(|| (cseq - 1).to_string()) })
            }
            _ => None,
        }
    }
}

//! Applies a [`Post`]: checks what depends on its author, and then sends the message.

use crate::stored::Extras;
use cell_types::{ConversationKind, FileId};

use super::moderate::veto;
use super::send::{SendRequest, send_as};
use crate::record::{Author, Post, Recipient, SendMessage, Verdict};
use crate::tables::Tables;
use crate::{Effect, Error, Rejection, Reply};

pub(in crate::command) fn post(tables: &mut Tables, effects: &mut Vec<Effect>, post: &Post) -> Result<Reply, Error> {
    let Post { message, author, files, verdict, must_exist, is_stream, push } = post;
    let rejection = match author {
        Author::Client if *verdict == Verdict::Refuse || *must_exist => {
            veto(tables, &post.screened(), verdict, !must_exist)?
        }
        Author::Client => None,
        Author::Backend | Author::System => missing_conversation(tables, post)?,
    };
    if let Some(rejection) = rejection {
        return Ok(Reply::Rejected(rejection));
    }
    let replacement = if let Verdict::Replace(body) = verdict { Some(body) } else { None };
    let extras = Extras { is_streaming: *is_stream, push: push.clone(), ..Extras::default() };
    send_as(tables, effects, SendRequest { send: message, author: *author, files }, replacement, extras)
}

/// A send from a log entry below [`cell_types::Level::TAGGED_RECORDS`].
pub(super) fn of_old_entry(message: &SendMessage, author: Author, files: &[FileId]) -> Post {
    Post { author, files: files.to_vec(), ..Post::new(message.clone()) }
}

/// The backend can start a direct conversation, but not with a system message.
fn missing_conversation(tables: &Tables, post: &Post) -> Result<Option<Rejection>, Error> {
    let id = post.message.conversation();
    if let Err(rejection) = tables.check_owner(id.home()) {
        return Ok(Some(rejection));
    }
    // A reservation for a user answers with the ID of a direct conversation that may have no message yet.
    let names_users = matches!(post.message.to, Recipient::User(_))
        || (!post.files.is_empty() && id.kind() == ConversationKind::Direct);
    let may_start = post.author == Author::Backend && names_users;
    let exists = tables.conversations.get(&id)?.is_some_and(|conversation| conversation.exists());
    Ok((!exists && !may_start).then_some(Rejection::NoSuchConversation))
}

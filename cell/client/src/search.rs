//! Search, threads and mentions.

use cell_protocol::limits::HISTORY_LIMIT_MAX;
use cell_protocol::{Answer, Command, SearchFilter};
use cell_types::{ConversationId, Cseq, UserId};

use crate::client::Client;
use crate::error::Error;
use cell_protocol::Message;

/// What to search for. It needs at least one of [`text`](Self::text), [`sent_by`](Self::sent_by),
/// [`mentioning`](Self::mentioning) and [`replying_to`](Self::replying_to), and a message must match all that are set.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[must_use]
pub struct Search {
    conversation: Option<ConversationId>,
    filter: SearchFilter,
    limit: Option<u64>,
}

impl Search {
    /// Covers all of the user's conversations.
    pub fn everywhere() -> Self {
        Self::default()
    }

    /// Covers one conversation.
    pub fn within(conversation: ConversationId) -> Self {
        Self { conversation: Some(conversation), ..Self::default() }
    }

    /// Up to 8 terms separated by white space, 256 bytes in all. Each must occur in the message's text, ignoring case.
    pub fn text(mut self, terms: impl Into<String>) -> Self {
        self.filter.q = Some(terms.into());
        self
    }

    pub fn sent_by(mut self, user: UserId) -> Self {
        self.filter.from = Some(user);
        self
    }

    pub fn mentioning(mut self, user: UserId) -> Self {
        self.filter.mentions = Some(user);
        self
    }

    /// Only [`within`](Self::within) one conversation.
    pub fn replying_to(mut self, cseq: Cseq) -> Self {
        self.filter.re = Some(cseq);
        self
    }

    /// Messages per page: 50 by default, and at most 100.
    pub fn limit(mut self, limit: u64) -> Self {
        self.limit = Some(limit);
        self
    }
}

/// A page of search results.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct SearchPage {
    /// Newest first within each conversation. Empty only on the last page.
    pub messages: Vec<Message>,
    /// The cursor of the next page; `None` on the last.
    pub next: Option<String>,
    /// The server has skipped old history that it cannot read.
    pub incomplete: bool,
}

/// These need the [feature](Client::features) `search`. Drop the future to cancel one.
impl Client {
    /// One page of the matching messages. `cursor` is the `next` of the previous page of the same search.
    ///
    /// The server bounds the work of one request, so finding the first match can take many requests.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn search(&self, search: &Search, mut cursor: Option<String>) -> Result<SearchPage, Error> {
        let (conversation, limit, mut incomplete) = (search.conversation.map(Ok), search.limit, false);
        loop {
            let command = Command::Search { conversation, filter: search.filter.clone(), cursor, limit };
            let answer = self.query(command).await?;
            incomplete |= matches!(answer, Answer::PartlyFound { .. });
            let (Answer::Found { messages, next } | Answer::PartlyFound { messages, next }) = answer else {
                return Err(Error::UnexpectedAnswer);
            };
            if !messages.is_empty() || next.is_none() {
                return Ok(SearchPage { messages, next, incomplete });
            }
            cursor = next;
        }
    }

    /// All replies to a message, oldest first. To bound the memory for a long thread, page through it with
    /// [`Search::replying_to`] instead.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn thread(&self, conversation: ConversationId, cseq: Cseq) -> Result<Vec<Message>, Error> {
        let search = Search::within(conversation).replying_to(cseq).limit(HISTORY_LIMIT_MAX);
        let SearchPage { mut messages, mut next, .. } = self.search(&search, None).await?;
        while next.is_some() {
            let page = self.search(&search, next).await?;
            messages.extend(page.messages);
            next = page.next;
        }
        messages.reverse();
        Ok(messages)
    }
}

//! The requests that a chat makes besides sending messages. Each resolves to a [`Response`].

use std::time::Duration;

use cell_client::{
    CONVERSATIONS_LIMIT_MAX, Client, Conversation, ConversationId, Cseq, Error, GroupHistory, MemberView, MessageId,
    Page, UserId,
};
use tokio::time::sleep;

use super::{Response, lines};

const HISTORY_LEN: u64 = 20;

/// Attempts of a request before it is reported as failed. Together they outlast an election.
const ATTEMPTS: u32 = 5;

/// The minimum delay before a retry.
const RETRY_DELAY: Duration = Duration::from_millis(500);

pub(super) async fn read(client: Client, conversation: ConversationId, upto: Cseq) -> Response {
    Response::Read(client.mark_read(conversation, upto).await)
}

pub(super) async fn history(client: Client, conversation: ConversationId) -> Response {
    let page = retry(async || client.list_messages(conversation, Page::Newest, Some(HISTORY_LEN)).await).await;
    Response::Lines(page.map(|page| lines::history_lines(&page.messages)))
}

pub(super) async fn list(client: Client) -> Response {
    Response::List(conversations(&client).await)
}

pub(super) async fn names(client: Client) -> Response {
    Response::Names(conversations(&client).await)
}

pub(super) async fn find_group(client: Client, name: String) -> Response {
    Response::GroupLookup(name, conversations(&client).await)
}

async fn conversations(client: &Client) -> Result<Vec<Conversation>, Error> {
    let page = async |cursor| {
        client
            .list_conversations(cursor, Some(CONVERSATIONS_LIMIT_MAX))
            .await
            .map(|page| (page.conversations, page.next))
    };
    all_pages(page).await
}

pub(super) async fn members(client: Client, group: ConversationId) -> Response {
    Response::Lines(all_members(&client, group).await.map(|members| lines::members_lines(&members)))
}

async fn all_members(client: &Client, group: ConversationId) -> Result<Vec<MemberView>, Error> {
    all_pages(async |cursor| client.members(group, cursor).await.map(|page| (page.members, page.next))).await
}

/// Collects all pages. `page` returns the items after a cursor, and the next cursor.
async fn all_pages<T>(
    page: impl AsyncFn(Option<String>) -> Result<(Vec<T>, Option<String>), Error>,
) -> Result<Vec<T>, Error> {
    let (mut all, mut cursor) = (Vec::new(), None);
    loop {
        let (items, next) = retry(async || page(cursor.clone()).await).await?;
        all.extend(items);
        if next.is_none() {
            return Ok(all);
        }
        cursor = next;
    }
}

pub(super) async fn create_group(client: Client, name: String, users: Vec<UserId>) -> Response {
    let created =
        retry_idempotent(&client, |mid| client.make_group(mid, name.as_str(), users.clone(), GroupHistory::Join)).await;
    Response::Created(name, created)
}

pub(super) async fn add(client: Client, group: ConversationId, users: Vec<UserId>) -> Response {
    Response::Added(retry_idempotent(&client, |mid| client.add_members(mid, group, users.clone())).await)
}

pub(super) async fn remove(client: Client, group: ConversationId, users: Vec<UserId>) -> Response {
    let removed = async {
        // The server treats an unknown user as one who has already left, so a typo has to be detected here.
        let members = all_members(&client, group).await?;
        if let Some(unknown) = users.iter().find(|user| members.iter().all(|member| member.user != **user)) {
            return Ok(Response::NotAMember(unknown.clone()));
        }
        Ok(Response::Removed(retry_idempotent(&client, |mid| client.remove_members(mid, group, users.clone())).await))
    };
    removed.await.unwrap_or_else(|error| Response::Removed(Err(error)))
}

pub(super) async fn leave(client: Client, group: ConversationId) -> Response {
    Response::Left(group, retry_idempotent(&client, |mid| client.leave(mid, group)).await)
}

pub(super) async fn block(client: Client, user: UserId, on: bool) -> Response {
    Response::Changed(retry(async || client.block(user.clone(), on).await).await)
}

pub(super) async fn hide(client: Client, conversation: ConversationId, cseq: Cseq) -> Response {
    Response::Changed(retry(async || client.hide(conversation, cseq).await).await)
}

/// Retries with the same `mid`, so that the change is applied once.
async fn retry_idempotent<T, F>(client: &Client, request: impl Fn(MessageId) -> F) -> Result<T, Error>
where
    F: Future<Output = Result<T, Error>>,
{
    let mid = client.new_mid().await?;
    retry(async || request(mid).await).await
}

/// Retries a request while it fails with a temporary error.
async fn retry<T>(request: impl AsyncFn() -> Result<T, Error>) -> Result<T, Error> {
    for _ in 1..ATTEMPTS {
        match request().await {
            Err(Error::Refused(refusal)) if refusal.code.is_temporary() => {
                sleep(refusal.retry_ms.map_or(RETRY_DELAY, Duration::from_millis).max(RETRY_DELAY)).await;
            }
            Err(error) if error.is_temporary() => sleep(RETRY_DELAY).await,
            result => return result,
        }
    }
    request().await
}

#[cfg(test)]
mod tests {
    use cell_client::{ErrorCode, ErrorFrame};
    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_request_is_retried_after_the_delay_that_the_server_gives() {
        let allowed = Instant::now() + Duration::from_millis(3_200);
        let refusal = ErrorFrame::new(None, ErrorCode::SlowDown, Some(3_200), String::new());
        let request = async || if Instant::now() < allowed { Err(Error::Refused(refusal.clone())) } else { Ok(()) };
        assert!(retry(request).await.is_ok());
    }
}

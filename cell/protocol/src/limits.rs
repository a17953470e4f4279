//! The protocol's limits and constants, each with its reason.

/// The size limit of one WebSocket message from a client, over all its fragments. It fits a body of the largest size
/// and its envelope, escaped.
pub const FRAME_LEN_MAX: usize = 131_072;

/// The size limit of a message's body. Larger content belongs in an object store, with a link in the body.
pub const BODY_LEN_MAX: usize = 65_536;

/// The nesting limit of arrays and objects in a body, because parsers recurse.
pub const BODY_DEPTH_MAX: usize = 32;

/// The size limit of a `conv`. It leaves room for other forms than the current 34 characters.
pub const CONVERSATION_ID_LEN_MAX: usize = 64;

/// The size limit of a cursor's `ep`, which a client returns unchanged.
pub const EP_LEN_MAX: usize = 64;

/// The size limit of the cursor of `convs`, `members`, `receipts` and `search`, which is a server-issued position in a
/// list.
pub const CURSOR_LEN_MAX: usize = 256;

/// The most unanswered commands of one connection, which a gateway holds in memory.
pub const INFLIGHT_MAX: usize = 64;

/// Unacked events of one connection.
pub const WINDOW_EVENTS_MAX: u64 = 512;

/// Unacked bytes of one connection.
pub const WINDOW_BYTES_MAX: usize = 1 << 20;

/// Server frames stay under this many bytes.
pub const SERVER_FRAME_LEN_MAX: usize = 1 << 20;

/// Malformed frames in a row that close a connection.
pub const MALFORMED_IN_A_ROW_MAX: u32 = 10;

/// Messages of a history page.
pub const HISTORY_LIMIT_MAX: u64 = 100;
/// Messages of a history page when the client names no number.
pub const HISTORY_LIMIT_DEFAULT: u64 = 50;

/// Conversations of a `convs` page.
pub const CONVERSATIONS_LIMIT_MAX: u64 = 100;
/// Conversations of a `convs` page when the client names no number.
pub const CONVERSATIONS_LIMIT_DEFAULT: u64 = 20;

/// The most users that one `mk`, `add` or `remove` names, because it changes all their mailboxes.
pub const GROUP_USERS_MAX: usize = 256;

/// The most users whose presence one session watches, which is about what a screen shows.
pub const WATCHED_USERS_MAX: usize = 200;

/// Users of a `blocks` page.
pub const BLOCKS_PAGE_LEN: usize = 200;

/// The most users in one `profiles`, which covers the senders on a page of history.
pub const PROFILES_MAX: usize = 50;

pub use cell_types::file::FILES_PER_MESSAGE_MAX;

/// The most terms of a search. Each takes a pass over the text of a message.
pub const SEARCH_TERMS_MAX: usize = 8;

/// Bytes of the `q` of a search.
pub const SEARCH_TEXT_LEN_MAX: usize = 256;

/// The most characters of a group's name, which is one line in a list.
pub const GROUP_NAME_CHARS_MAX: usize = 128;

/// Conversations in a snapshot.
pub const SNAPSHOT_CONVERSATIONS_MAX: usize = 20;

/// Messages in a conversation's `last`.
pub const LAST_MESSAGES_MAX: usize = 15;

/// Bytes of a signal's `data`, of which every connected member and viewer gets a copy.
pub const SIGNAL_LEN_MAX: usize = 1_024;

/// The signals of one sender in a second.
pub const SIGNALS_PER_S_MAX: u32 = 5;

/// The rooms that one connection views.
pub const VIEWS_MAX: usize = 16;

/// Characters of a report's `comment`, and of the note of its resolution.
pub const COMMENT_CHARS_MAX: usize = 1_000;

/// Bytes of the name of an app, and of a time zone.
pub const PUSH_NAME_LEN_MAX: usize = 64;

/// The protocol version that `hello` names.
pub const VERSION: u32 = 1;

/// WebSocket subprotocol.
pub const SUBPROTOCOL: &str = "chat.v1.json";

/// Path of the WebSocket endpoint.
pub const WEBSOCKET_PATH: &str = "/v1/ws";

/// The path for long polling, for clients without a WebSocket.
pub const POLL_PATH: &str = "/v1/poll";

/// The path for server-sent events, which carry everything that a WebSocket would be sent.
pub const STREAM_PATH: &str = "/v1/sse";

/// The path for the commands of a client that has no WebSocket.
pub const COMMANDS_PATH: &str = "/v1/cmd";

/// The longest wait of a poll, in milliseconds. Proxies close connections that are idle for half a minute.
pub const POLL_WAIT_MS_MAX: u64 = 25_000;

/// The size limit of the name of a push notification provider.
pub const PUSH_PROVIDER_LEN_MAX: usize = 16;

/// Bytes of the token or subscription that a device registers for push notifications.
pub const PUSH_TOKEN_LEN_MAX: usize = 4_096;

/// The number of items on a page, for the `limit` that a client asked for.
pub fn page_len(limit: Option<u64>, default: u64, max: u64) -> u32 {
    u32::try_from(limit.unwrap_or(default).clamp(1, max)).expect("limits of pages are small")
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_page_has_the_default_length_or_one_within_the_limits() {
        assert_eq!(
            [None, Some(0), Some(7), Some(u64::MAX)].map(|limit| super::page_len(limit, 50, 100)),
            [50, 1, 7, 100]
        );
    }
}

//! The session's internal limits, each with its reason. The limits that clients know are in [`cell_protocol::limits`].

/// The interval of an idle server's keep-alives, which `welcome` announces. It is shorter than the idle timeout of
/// common proxies and NATs (30 s and more).
pub const HEARTBEAT_MS: u64 = 25_000;

/// A connection is closed as idle when the client has sent nothing for this long.
pub const IDLE_MS: u64 = 2 * HEARTBEAT_MS;

/// The time allowed from the upgrade to the `hello`.
pub const HELLO_MS: u64 = 5_000;

/// The timeout of any command, after which the client gets an error. Failovers and moves finish well within it.
pub const COMMAND_TIMEOUT_MS: u64 = 10_000;

/// The retry delay for a client that got `unavailable`, which is about one election.
pub const UNAVAILABLE_RETRY_MS: u64 = 500;

/// The retry delay for a client with too many commands in flight, which is a few round trips inside the cluster.
pub const INFLIGHT_RETRY_MS: u64 = 100;

/// The most commands of a session that may wait for one cell that is down. More are refused. An interactive user's few
/// commands survive a restart without an error, and a busy program keeps in-flight slots and pages for all other homes.
pub const STRANDED_MAX: usize = 4;

/// The same limit for all such cells together. These commands may all be pages, so it leaves half of the page slots to
/// other cells.
pub const STRANDED_TOTAL_MAX: usize = PAGES_WITH_OVERDUE_MAX / 2;

/// The interval between checks for commands whose homes are down. A home that was down also gets this long to respond.
pub const STRANDED_CHECK_MS: u64 = 250;

/// A key whose commands are rejected as misrouted for this long is treated as if its cell were down. A cutover times
/// out after a second.
pub const UNROUTABLE_AFTER_MS: u64 = 3_000;

/// The key stays unroutable for this long after the last rejection. Its commands are then tried again.
pub const UNROUTABLE_TTL_MS: u64 = 30_000;

/// The most unroutable keys that a session remembers.
pub const UNROUTABLE_KEYS_MAX: usize = 256;

/// The delay before a refused request to a home is retried, unless a reset comes sooner.
pub const HOME_RETRY_MS: u64 = 100;

/// The most page requests (`hist`, `convs`) of a session that are outstanding at homes. Each response may be 1 MiB.
pub const PAGES_OUTSTANDING_MAX: usize = 2;

/// A page that is outstanding for longer frees its slot. Its cell may be down, and pages from other cells must not wait
/// for it.
pub const PAGE_OVERDUE_MS: u64 = 250;

/// The most outstanding pages, including overdue ones, because their responses may all arrive at once.
pub const PAGES_WITH_OVERDUE_MAX: usize = 16;

/// The new watches per second that one user may start at one gateway. Each may cost two messages to a home, on a link
/// that all sessions share. A burst allows a hundred full lists.
pub const WATCHED_PER_S: std::num::NonZeroU32 = std::num::NonZeroU32::new(2_000).expect("it is not zero");

/// Quiet WebSocket sessions per millisecond that a gateway resubscribes at a new home, so that active senders do not
/// queue behind them. Pacing subscriptions and watches cut the senders' longest wait (p99) during a scale-out beside
/// 18,000 idle sessions from over 5 s to under 300 ms. Streams and polls are not paced: their commands arrive in
/// separate requests, which trust a token while its stream is subscribed.
pub const REOPENED_PER_MS: u64 = 4;

/// The longest period over which they are spread. Their users' messages wait meanwhile, and trigger push notifications
/// after four seconds.
pub const REOPENED_MAX_MS: u64 = 3_000;

/// A session is quiet when its client has sent nothing for this long.
pub const QUIET_AFTER_MS: u64 = 2_000;

/// Work that would be spread over a shorter period is done immediately.
pub const SPREAD_MIN_MS: u64 = 100;

/// Watches per millisecond that a gateway repeats for homes that have lost them. Sent all at once, they keep a new
/// leader from its heartbeats; it is deposed, and its successor receives them all again. With 18,000 sessions of 20
/// watches each on two cores, recovery from a failover took from 8 s to more than 25 s without pacing, and 4 s and one
/// election with watches and subscriptions paced. A queue at the uplink instead would hold up to a million messages for
/// each reset.
pub const REWATCHES_PER_MS: u64 = 5;

/// The longest period over which they are spread. A link that is unused for longer is closed, and reopening it loses
/// the watches again.
pub const REWATCH_MAX_MS: u64 = 60_000;

/// How long `watch` waits for the homes of all listed users.
pub const WATCH_TIMEOUT_MS: u64 = 1_000;

/// The interval between presence frames under continuous changes. Each frame is a write to the client, and users check
/// their contact list only occasionally.
pub const PRESENCE_MS: u64 = 5_000;

/// The number of presence frames that may be sent without delay after an idle period.
pub const PRESENCE_BURST: u64 = 4;

/// A client's `typing` is ignored within this time after the previous one.
pub const TYPING_MS: u64 = 1_000;

/// While the client's backlog exceeds this many bytes, typing notifications are dropped and presence is delayed.
pub const EPHEMERAL_BACKLOG_MAX: usize = 64 << 10;

/// The retry delay for presence updates that were held back by such a backlog.
pub const PRESENCE_HELD_MS: u64 = 500;

/// While the client's backlog exceeds this many bytes, no further page is requested.
pub const PAGE_BACKLOG_MAX: usize = 256 << 10;

/// While the client's backlog exceeds this many bytes, nothing is read from it, so that its commands cannot add more.
pub const BACKLOG_MAX: usize = 1 << 20;

/// The backlog limit of a client that acks in separate requests. It is exceeded only if the client acks events that it
/// has not read.
pub const UNREAD_MAX: usize = 4 * cell_protocol::limits::WINDOW_BYTES_MAX;

/// The most bytes of frames that arrive with a `hello` and wait for its `welcome`: one WebSocket message and the next.
pub const HELD_LEN_MAX: usize = 2 * cell_protocol::limits::FRAME_LEN_MAX;

/// A poll is answered once it has this many events. This is less than a window, so that the home never stops sending
/// before then.
pub const POLL_EVENTS_MAX: usize = 384;

/// A poll is also answered once it has this many bytes, because clients parse the response as a whole.
pub const POLL_BYTES_MAX: usize = 512 << 10;

/// The most bytes of frames in a poll's response: the protocol's limit, less `live` and the brackets.
pub const RESPONSE_BYTES_MAX: usize = cell_protocol::limits::SERVER_FRAME_LEN_MAX - 128;

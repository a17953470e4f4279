"""The JSON objects of the server API, as typed dictionaries. Times are Unix milliseconds. Later releases add keys."""

from typing import Any, Literal, NotRequired, TypedDict

Kind = Literal["direct", "group"]
Role = Literal["owner", "admin", "member"]
MemberOp = Literal["add", "remove", "leave", "role"]
ReportReason = Literal["spam", "abuse", "other"]
ReportState = Literal["open", "resolved"]

# `from` and `with` are keywords, so these keys need the functional syntax.
_From = TypedDict("_From", {"from": str})
_With = TypedDict("_With", {"with": str}, total=False)


class Rules(TypedDict):
    """What clients may do. The first value of each is its default. A direct conversation has only the last five."""

    send: Literal["member", "admin"]
    add: Literal["admin", "member", "nobody"]
    leave: bool
    members: Literal["member", "admin"]
    history: Literal["join", "all"]
    join: Literal["invited", "open"]
    slow_ms: int
    edit: bool
    delete: bool
    timer: bool
    keep_days: int


class RuleChanges(TypedDict, total=False):
    """The `Rules` to set. The others keep their values."""

    send: Literal["member", "admin"]
    add: Literal["admin", "member", "nobody"]
    leave: bool
    members: Literal["member", "admin"]
    history: Literal["join", "all"]
    join: Literal["invited", "open"]
    slow_ms: int
    edit: bool
    delete: bool
    timer: bool
    keep_days: int


class PushOverride(TypedDict, total=False):
    """For devices that asked for text. `title` has up to 128 characters, and `body` and the JSON of `data` up to 1,024 bytes each."""

    title: str
    body: str
    data: Any


Push = PushOverride | Literal[False]


class Message(_From):
    """Beyond 256 reactions, `reacts` has the first 256, and `counts` the total of each key.

    `lost` marks a placeholder for a message that the server has lost. It is `deleted` and `system`, `from` is no user, and `ts` is
    approximate.
    """

    conv: str
    cseq: int
    ts: int
    mid: NotRequired[str]
    body: NotRequired[Any]
    rev: NotRequired[int]
    deleted: NotRequired[bool]
    hidden: NotRequired[bool]
    lost: NotRequired[bool]
    system: NotRequired[bool]
    re: NotRequired[int]
    reacts: NotRequired[dict[str, list[str]]]
    exp: NotRequired[int]
    replies: NotRequired[int]
    streaming: NotRequired[bool]
    streamed: NotRequired[bool]
    meta: NotRequired[Any]
    counts: NotRequired[dict[str, int]]


class _Notice(TypedDict):
    """A change that followed the message `after`. `eseq` identifies it within its conversation."""

    conv: str
    after: int
    eseq: int
    ts: int


class MemberNotice(_Notice):
    k: Literal["member"]
    user: str
    op: MemberOp
    by: str
    role: NotRequired[Role]


class RenameNotice(_Notice):
    k: Literal["rename"]
    name: str
    by: NotRequired[str]


class TimerNotice(_Notice):
    k: Literal["timer"]
    ttl_ms: int
    by: str


Notice = MemberNotice | RenameNotice | TimerNotice


class MessagePage(TypedDict):
    conv: str
    msgs: list[Message]
    more: bool
    eseq: NotRequired[int]
    notices: NotRequired[list[Notice]]


class SearchPage(TypedDict):
    """With `incomplete`, this page has skipped old history that cannot be read, so matches may be missing."""

    msgs: list[Message]
    next: str | None
    incomplete: NotRequired[bool]


class Reservation(TypedDict):
    """`url` is a signed path and query, valid on the API port and the client port until `exp`."""

    conv: str
    file: str
    url: str
    exp: int


class Uploaded(TypedDict):
    """`type` is detected from the content, and `sha256` is hexadecimal."""

    file: str
    size: int
    type: str
    sha256: str


class Attachment(Uploaded):
    conv: str
    name: str


class FileLink(TypedDict):
    file: str
    name: str
    size: int
    type: str
    url: str
    exp: int


class Sent(TypedDict):
    conv: str
    cseq: int
    ts: int
    mid: str
    dup: NotRequired[bool]


class Streamed(TypedDict):
    """`at` is the number of bytes that the server has."""

    at: int


class Created(TypedDict):
    conv: str


class Revision(TypedDict):
    rev: int


class Pins(TypedDict):
    pins: list[int]


class Conversation(TypedDict):
    """`rules` is absent while all of them have their defaults."""

    conv: str
    kind: Kind
    head: int
    eseq: int
    frozen: bool
    silenced: list[str]
    name: NotRequired[str]
    key: NotRequired[str]
    data: NotRequired[Any]
    members: NotRequired[int]
    users: NotRequired[list[str]]
    ttl_ms: NotRequired[int]
    tags: NotRequired[list[str]]
    rules: NotRequired[Rules]


class FoundPage(TypedDict):
    convs: list[Conversation]
    next: str | None


class Member(TypedDict):
    user: str
    role: Role


class MemberPage(TypedDict):
    members: list[Member]
    next: str | None


class Watermarks(TypedDict):
    read: int
    dlvd: int


class Receipt(Watermarks):
    user: str


class ReceiptPage(TypedDict):
    conv: str
    receipts: list[Receipt]
    next: str | None


class UserConversation(_With):
    """A conversation as one user sees it. A direct one with a `key` has `other` in place of `with`."""

    conv: str
    kind: Kind
    head: int
    read: int
    unread: int
    last: list[Message]
    other: NotRequired[str]
    name: NotRequired[str]
    data: NotRequired[Any]
    members: NotRequired[int]
    peer: NotRequired[Watermarks]
    blocked: NotRequired[bool]
    mute_until: NotRequired[int]
    archived: NotRequired[bool]
    ttl_ms: NotRequired[int]
    mentions: NotRequired[int]
    marked: NotRequired[bool]
    notify: NotRequired[Literal["mentions", "none"]]
    role: NotRequired[Role]
    frozen: NotRequired[bool]
    silenced: NotRequired[bool]
    key: NotRequired[str]
    tags: NotRequired[list[str]]
    rules: NotRequired[Rules]
    eseq: NotRequired[int]


class ConversationPage(TypedDict):
    """`unread` is the total of all matching conversations that are not muted."""

    convs: list[UserConversation]
    next: str | None
    unread: NotRequired[int]


class BlockPage(TypedDict):
    users: list[str]
    next: str | None


class NewProfile(TypedDict):
    user: str
    name: NotRequired[str]
    avatar: NotRequired[str]
    data: NotRequired[Any]


class Profile(NewProfile):
    rev: int


class Profiles(TypedDict):
    profiles: list[Profile]


class Unread(TypedDict):
    unread: int


class Token(TypedDict):
    tok: str
    exp: int


class Revocation(TypedDict):
    valid_from: int


class Erasure(TypedDict):
    state: Literal["none", "running", "done"]


class Ban(TypedDict):
    user: str
    until: NotRequired[int]


class BanState(TypedDict):
    banned: bool
    until: NotRequired[int]


class BanPage(TypedDict):
    bans: list[Ban]
    next: str | None


class ReportFile(TypedDict):
    file: str
    name: str
    size: int
    type: str


class Report(TypedDict):
    """`msg` and `files` are the message as it was when the user `by` reported it."""

    id: str
    conv: str
    cseq: int
    by: str
    reason: ReportReason
    ts: int
    state: ReportState
    msg: Message
    comment: NotRequired[str]
    note: NotRequired[str]
    files: NotRequired[list[ReportFile]]


class ReportPage(TypedDict):
    reports: list[Report]
    next: str | None


class CellLoad(TypedDict):
    """`share` is the cell's part of the key space, from 0 to 1, and `rate` its mailbox entries per second."""

    share: float
    sessions: int
    rate: float
    used_bytes: NotRequired[int]
    total_bytes: NotRequired[int]


class Cell(TypedDict):
    """`load` is absent if the cell's leader did not answer."""

    cell: str
    load: NotRequired[CellLoad]


class Cells(TypedDict):
    cells: list[Cell]


class EventData(TypedDict):
    """The event's type decides which optional keys are present."""

    conv: str
    kind: Kind
    eseq: int
    users: NotRequired[list[str]]
    msg: NotRequired[Message]
    cseq: NotRequired[int]
    user: NotRequired[str]
    by: NotRequired[str]
    reason: NotRequired[str]
    report: NotRequired[str]
    key: NotRequired[str]
    tags: NotRequired[list[str]]
    rules: NotRequired[Rules]
    on: NotRequired[bool]
    name: NotRequired[str]
    data: NotRequired[Any]
    op: NotRequired[str]
    role: NotRequired[Role]
    ts: NotRequired[int]
    ttl_ms: NotRequired[int]


class Event(TypedDict):
    """A CloudEvent. It can arrive more than once, so deduplicate by `id`."""

    specversion: str
    id: str
    source: str
    type: str
    subject: str
    data: EventData


class EventPage(TypedDict):
    events: list[Event]
    eseq: int
    more: bool


class Pulled(TypedDict):
    events: list[Event]
    ack: NotRequired[str]


class Subscription(TypedDict):
    name: str
    active: bool
    pending: int
    error: NotRequired[str]


class Subscriptions(TypedDict):
    subscriptions: list[Subscription]


class ImportMessage(_From):
    ts: int
    body: Any
    re: NotRequired[int]
    reacts: NotRequired[dict[str, list[str]]]
    files: NotRequired[list[str]]


class Imported(TypedDict):
    conv: str
    head: int
    dup: NotRequired[bool]


class HookConversation(TypedDict):
    key: str | None
    tags: list[str]
    data: Any


class HookRequest(_From):
    """A command that awaits the before-send hook. Every type except `mk` has `conv` and `conversation`.

    `send` and `edit` have `body`, and `mk` and `add` have `users`.
    `react` has `cseq` and `key`, `rename` has `name`, `upload` has `name` and `size`, and `signal` has `data` and `ts`.
    """

    type: Literal["send", "edit", "mk", "add", "react", "rename", "upload", "signal", "join"]
    mid: NotRequired[str]
    conversation: NotRequired[HookConversation]
    conv: NotRequired[str]
    kind: NotRequired[Kind]
    users: NotRequired[list[str]]
    cseq: NotRequired[int]
    re: NotRequired[int]
    files: NotRequired[list[str]]
    body: NotRequired[Any]
    name: NotRequired[str]
    key: NotRequired[str]
    size: NotRequired[int]
    ts: NotRequired[int]
    data: NotRequired[Any]


class Verdict(TypedDict):
    """The before-send hook's response."""

    action: Literal["allow", "replace", "reject"]
    body: NotRequired[Any]
    reason: NotRequired[str]
    push: NotRequired[Push]

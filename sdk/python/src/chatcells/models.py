"""The JSON objects of the server API, as typed dictionaries. Times are Unix milliseconds. Later releases add keys."""

from typing import Any, Literal, NotRequired, TypedDict

Kind = Literal["direct", "group"]
Role = Literal["owner", "admin", "member"]
MemberOp = Literal["add", "remove", "leave", "role"]

# `from` and `with` are keywords, so these keys need the functional syntax.
_From = TypedDict("_From", {"from": str})
_With = TypedDict("_With", {"with": str}, total=False)


class Message(_From):
    conv: str
    cseq: int
    ts: int
    mid: NotRequired[str]
    body: NotRequired[Any]
    rev: NotRequired[int]
    deleted: NotRequired[bool]
    hidden: NotRequired[bool]
    system: NotRequired[bool]
    re: NotRequired[int]
    reacts: NotRequired[dict[str, list[str]]]
    exp: NotRequired[int]
    replies: NotRequired[int]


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
    msgs: list[Message]
    next: str | None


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


class Created(TypedDict):
    conv: str


class Revision(TypedDict):
    rev: int


class Pins(TypedDict):
    pins: list[int]


class Conversation(TypedDict):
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
    """A conversation as one user sees it."""

    conv: str
    kind: Kind
    head: int
    read: int
    unread: int
    last: list[Message]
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
    eseq: NotRequired[int]


class ConversationPage(TypedDict):
    """`unread` is the total of all matching conversations that are not muted."""

    convs: list[UserConversation]
    next: str | None
    unread: NotRequired[int]


class BlockPage(TypedDict):
    users: list[str]
    next: str | None


class Profile(TypedDict):
    user: str
    rev: int
    name: NotRequired[str]
    avatar: NotRequired[str]
    data: NotRequired[Any]


class Unread(TypedDict):
    unread: int


class Token(TypedDict):
    tok: str
    exp: int


class Revocation(TypedDict):
    valid_from: int


class Erasure(TypedDict):
    state: Literal["none", "running", "done"]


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
    key: NotRequired[str]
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


class HookRequest(_From):
    """A command that awaits the before-send hook. `send` and `edit` have `body`; `mk` and `add` have `users`."""

    type: Literal["send", "edit", "mk", "add"]
    mid: str
    conv: NotRequired[str]
    kind: NotRequired[Kind]
    users: NotRequired[list[str]]
    cseq: NotRequired[int]
    re: NotRequired[int]
    files: NotRequired[list[str]]
    body: NotRequired[Any]
    name: NotRequired[str]


class Verdict(TypedDict):
    """The before-send hook's response."""

    action: Literal["allow", "replace", "reject"]
    body: NotRequired[Any]
    reason: NotRequired[str]

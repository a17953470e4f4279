"""Every route of the server API, defined once for both clients."""

from collections.abc import Callable, Iterable
from functools import partial
from types import EllipsisType
from typing import Any, Literal

from . import models as m
from ._binding import Flow, Item, flow, route
from ._call import Call, key_or_random, path, present

PAGE_LEN_MAX = 100
PULL_WAIT_MAX_MS = 25_000


class Routes:
    """A method with `idempotency_key` generates one by default. Pass your own to make a repeat from another process harmless too."""

    # Conversations

    @route
    def open_direct(self, user: str, other: str) -> Call[m.Created]:
        """Opens the direct conversation of two users without a message."""
        return Call("POST", path("directs"), {"users": [user, other]})

    @route
    def create_group(
        self,
        name: str,
        users: Iterable[str],
        *,
        owner: str | None = None,
        key: str | None = None,
        data: Any = None,
        history: Literal["join", "all"] | None = None,
        tags: Iterable[str] | None = None,
        idempotency_key: str | None = None,
    ) -> Call[m.Created]:
        """Creates a group. `key` is your own name for it: the same key and arguments return the same group."""
        body = present(name=name, users=_ids(users), owner=owner, key=key, data=data, history=history, tags=_tags(tags))
        return Call("POST", path("groups"), body, idempotency_key=key_or_random(idempotency_key))

    @route
    def get_group(self, key: str) -> Call[m.Conversation]:
        """Finds a group by the `key` that it was created with."""
        return Call("GET", path("groups", key))

    @route
    def get_conversation(self, conv: str) -> Call[m.Conversation]:
        return Call("GET", path("conversations", conv))

    @route
    def find_conversations(self, *, tag: str | None = None, cursor: str | None = None, limit: int | None = None) -> Call[m.FoundPage]:
        """Returns one page of the conversations with this tag, or of all, in no order. A page can be empty and still have a `next`."""
        return Call("GET", path("conversations"), query=present(tag=tag, cursor=cursor, limit=limit))

    @flow
    def iter_find_conversations(self, *, tag: str | None = None) -> Flow[m.Conversation]:
        return _pages("convs", lambda cursor: Routes.find_conversations(self, tag=tag, cursor=cursor, limit=PAGE_LEN_MAX))

    @route
    def update_group(
        self, conv: str, *, name: str | None = None, data: Any = ..., tags: Iterable[str] | None = None, idempotency_key: str | None = None
    ) -> Call[None]:
        """Changes the fields that you pass. `data=None` removes the data, and `tags` replaces all tags."""
        body = present(name=name, tags=_tags(tags)) | ({} if isinstance(data, EllipsisType) else {"data": data})
        return Call("PATCH", path("conversations", conv), body, idempotency_key=key_or_random(idempotency_key))

    @route
    def set_tags(self, conv: str, tags: Iterable[str], *, idempotency_key: str | None = None) -> Call[None]:
        """Replaces all tags of a group or a direct conversation. Its members can see them."""
        return Routes.update_group(self, conv, tags=tags, idempotency_key=idempotency_key)

    @route
    def delete_group(self, conv: str) -> Call[None]:
        """Removes all members and messages. The group's key stays taken."""
        return Call("DELETE", path("conversations", conv), removes=True)

    @route
    def list_members(self, conv: str, *, cursor: str | None = None, limit: int | None = None) -> Call[m.MemberPage]:
        return Call("GET", path("conversations", conv, "members"), query=present(cursor=cursor, limit=limit))

    @flow
    def iter_members(self, conv: str) -> Flow[m.Member]:
        return _pages("members", lambda cursor: Routes.list_members(self, conv, cursor=cursor, limit=PAGE_LEN_MAX))

    @route
    def add_members(self, conv: str, users: Iterable[str], *, idempotency_key: str | None = None) -> Call[None]:
        return _change_members(conv, idempotency_key, op="add", users=_ids(users))

    @route
    def remove_members(self, conv: str, users: Iterable[str], *, idempotency_key: str | None = None) -> Call[None]:
        return _change_members(conv, idempotency_key, op="remove", users=_ids(users))

    @route
    def set_role(self, conv: str, user: str, role: m.Role, *, idempotency_key: str | None = None) -> Call[None]:
        return _change_members(conv, idempotency_key, op="role", users=[user], role=role)

    @route
    def leave(self, conv: str, user: str, *, idempotency_key: str | None = None) -> Call[None]:
        """Leaves a group as this user."""
        return _change_members(conv, idempotency_key, op="leave", users=[user])

    @route
    def set_restrictions(self, conv: str, *, frozen: bool = False, silenced: Iterable[str] = ()) -> Call[None]:
        """Replaces both restrictions. They apply to clients, not to the backend."""
        return Call("PUT", path("conversations", conv, "restrictions"), {"frozen": frozen, "silenced": _ids(silenced)})

    # Messages

    @route
    def send(
        self,
        sender: str,
        body: Any,
        *,
        conv: str | None = None,
        user: str | None = None,
        re: int | None = None,
        system: bool = False,
        files: Iterable[str] | None = None,
        idempotency_key: str | None = None,
    ) -> Call[m.Sent]:
        """Sends a message to either `conv` or `user`. The sender must be a member, unless it is a `system` message."""
        optional = present(re=re, system=system or None, files=None if files is None else _strings(files, "file IDs"))
        message = {"from": sender, "to": _recipient(conv, user), "body": body} | optional
        return Call("POST", path("messages"), message, idempotency_key=key_or_random(idempotency_key))

    @route
    def list_messages(
        self,
        conv: str,
        *,
        before: int | None = None,
        after: int | None = None,
        around: int | None = None,
        since: int | None = None,
        limit: int | None = None,
    ) -> Call[m.MessagePage]:
        """Returns one page in ascending order, by default the newest. `since` is an `eseq`, and the other positions are a `cseq`."""
        query = present(before=before, after=after, around=around, since=since, limit=limit)
        return Call("GET", path("conversations", conv, "messages"), query=query)

    @flow
    def iter_messages(self, conv: str, *, after: int = 0) -> Flow[m.Message]:
        """Yields the retained messages after this `cseq`, oldest first."""
        while True:
            page: m.MessagePage = yield Routes.list_messages(self, conv, after=after, limit=PAGE_LEN_MAX)
            for message in page["msgs"]:
                after = message["cseq"]
                yield Item(message)
            if not page["more"] or not page["msgs"]:
                return

    @route
    def get_message(self, conv: str, cseq: int) -> Call[m.Message]:
        return Call("GET", _message(conv, cseq))

    @route
    def edit_message(self, conv: str, cseq: int, body: Any, *, idempotency_key: str | None = None) -> Call[m.Revision]:
        return Call("PATCH", _message(conv, cseq), {"body": body}, idempotency_key=key_or_random(idempotency_key))

    @route
    def delete_message(self, conv: str, cseq: int) -> Call[m.Revision]:
        return Call("DELETE", _message(conv, cseq))

    @route
    def add_reaction(self, conv: str, cseq: int, key: str, user: str) -> Call[m.Revision]:
        return Call("PUT", _message(conv, cseq, "reactions", key, user))

    @route
    def remove_reaction(self, conv: str, cseq: int, key: str, user: str) -> Call[m.Revision]:
        return Call("DELETE", _message(conv, cseq, "reactions", key, user))

    @route
    def pin(self, conv: str, cseq: int) -> Call[None]:
        return Call("PUT", _message(conv, cseq, "pin"))

    @route
    def unpin(self, conv: str, cseq: int) -> Call[None]:
        return Call("DELETE", _message(conv, cseq, "pin"))

    @route
    def list_pins(self, conv: str) -> Call[m.Pins]:
        return Call("GET", path("conversations", conv, "pins"))

    @route
    def mark_read(self, conv: str, user: str, upto: int) -> Call[None]:
        return Call("PUT", path("conversations", conv, "read", user), {"upto": upto})

    @route
    def list_receipts(self, conv: str, cseq: int, *, cursor: str | None = None, limit: int | None = None) -> Call[m.ReceiptPage]:
        """Returns one page of the members who have read this message."""
        return Call("GET", path("conversations", conv, "receipts"), query=present(cseq=cseq, cursor=cursor, limit=limit))

    @flow
    def iter_receipts(self, conv: str, cseq: int) -> Flow[m.Receipt]:
        return _pages("receipts", lambda cursor: Routes.list_receipts(self, conv, cseq, cursor=cursor, limit=PAGE_LEN_MAX))

    @route
    def import_messages(
        self, messages: Iterable[m.ImportMessage], *, after: int, conv: str | None = None, users: Iterable[str] | None = None
    ) -> Call[m.Imported]:
        """Appends 1 to 256 messages after the `cseq` `after`, to a group or to the direct conversation of two `users`."""
        if (conv is None) == (users is None):
            raise ValueError("pass either conv or users")
        body = present(conv=conv, users=None if users is None else _ids(users), after=after, msgs=list(messages))
        return Call("POST", path("imports"), body)

    # Files. The clients add `upload_file`, `put_file` and `download_file`.

    @route
    def reserve_file(
        self, sender: str, name: str, size: int, *, conv: str | None = None, user: str | None = None, idempotency_key: str | None = None
    ) -> Call[m.Reservation]:
        """Reserves a file for a message to either `conv` or `user`. Its `url` accepts the bytes for 15 minutes, without a key."""
        body = {"from": sender, "to": _recipient(conv, user), "name": name, "size": size}
        return Call("POST", path("files"), body, idempotency_key=key_or_random(idempotency_key))

    @route
    def get_file(self, conv: str, file: str) -> Call[m.FileLink]:
        """Describes a file. Its `url` serves the bytes without a key, for five minutes, or six hours for audio and video."""
        return Call("GET", path("conversations", conv, "files", file))

    # Search

    @route
    def search_conversation(
        self,
        conv: str,
        q: str | None = None,
        *,
        sender: str | None = None,
        mentions: str | None = None,
        re: int | None = None,
        cursor: str | None = None,
        limit: int | None = None,
    ) -> Call[m.SearchPage]:
        """Returns one page of the messages that match all filters, newest first. A page can be empty and still have a `next`."""
        query = present(q=q, mentions=mentions, re=re, cursor=cursor, limit=limit, **{"from": sender})
        return Call("GET", path("conversations", conv, "search"), query=query)

    @flow
    def iter_search_conversation(
        self, conv: str, q: str | None = None, *, sender: str | None = None, mentions: str | None = None, re: int | None = None
    ) -> Flow[m.Message]:
        search = partial(Routes.search_conversation, self, conv, q, sender=sender, mentions=mentions, re=re, limit=PAGE_LEN_MAX)
        return _pages("msgs", lambda cursor: search(cursor=cursor))

    @route
    def search_user(
        self,
        user: str,
        q: str | None = None,
        *,
        sender: str | None = None,
        mentions: str | None = None,
        cursor: str | None = None,
        limit: int | None = None,
    ) -> Call[m.SearchPage]:
        """Like `search_conversation`, over the messages that this user can see, one conversation after the other."""
        query = present(q=q, mentions=mentions, cursor=cursor, limit=limit, **{"from": sender})
        return Call("GET", path("users", user, "search"), query=query)

    @flow
    def iter_search_user(
        self, user: str, q: str | None = None, *, sender: str | None = None, mentions: str | None = None
    ) -> Flow[m.Message]:
        search = partial(Routes.search_user, self, user, q, sender=sender, mentions=mentions, limit=PAGE_LEN_MAX)
        return _pages("msgs", lambda cursor: search(cursor=cursor))

    # Users

    @route
    def set_profile(self, user: str, *, name: str | None = None, avatar: str | None = None, data: Any = None) -> Call[m.Profile]:
        """Replaces all three fields. Every signed-in user can read them."""
        return Call("PUT", path("users", user, "profile"), present(name=name, avatar=avatar, data=data))

    @route
    def get_profile(self, user: str) -> Call[m.Profile]:
        return Call("GET", path("users", user, "profile"))

    @route
    def list_conversations(
        self,
        user: str,
        *,
        tag: str | None = None,
        unread: bool = False,
        archived: bool | None = None,
        kind: m.Kind | None = None,
        cursor: str | None = None,
        limit: int | None = None,
    ) -> Call[m.ConversationPage]:
        """Returns one page of the user's conversations that match all filters. `unread` also matches those that are marked unread."""
        query = present(tag=tag, unread=unread or None, archived=archived, kind=kind, cursor=cursor, limit=limit)
        return Call("GET", path("users", user, "conversations"), query=query)

    @flow
    def iter_conversations(
        self, user: str, *, tag: str | None = None, unread: bool = False, archived: bool | None = None, kind: m.Kind | None = None
    ) -> Flow[m.UserConversation]:
        matching = partial(Routes.list_conversations, self, user, tag=tag, unread=unread, archived=archived, kind=kind, limit=PAGE_LEN_MAX)
        return _pages("convs", lambda cursor: matching(cursor=cursor))

    @route
    def list_blocks(self, user: str, *, cursor: str | None = None, limit: int | None = None) -> Call[m.BlockPage]:
        """Returns one page of the users whom this user has blocked."""
        return Call("GET", path("users", user, "blocks"), query=present(cursor=cursor, limit=limit))

    @flow
    def iter_blocks(self, user: str) -> Flow[str]:
        return _pages("users", lambda cursor: Routes.list_blocks(self, user, cursor=cursor, limit=PAGE_LEN_MAX))

    @route
    def get_unread(self, user: str) -> Call[m.Unread]:
        return Call("GET", path("users", user, "unread"))

    @route
    def create_token(self, user: str, *, ttl_ms: int | None = None) -> Call[m.Token]:
        """Asks the cluster for a user token. `sign_token` makes one without a request."""
        return Call("POST", path("users", user, "tokens"), present(ttl_ms=ttl_ms))

    @route
    def revoke_tokens(self, user: str, *, dev: str | None = None) -> Call[m.Revocation]:
        return Call("POST", path("users", user, "revocations"), present(dev=dev))

    @route
    def ban(self, user: str, *, until: int | None = None) -> Call[None]:
        """Ends the user's connections and refuses new ones, until this time in Unix milliseconds or indefinitely."""
        return Call("PUT", path("users", user, "ban"), present(until=until))

    @route
    def unban(self, user: str) -> Call[None]:
        return Call("DELETE", path("users", user, "ban"))

    @route
    def erase_user(self, user: str) -> Call[m.Erasure]:
        """Starts an erasure. `get_erasure` reports its state."""
        return Call("POST", path("users", user, "erasure"))

    @route
    def get_erasure(self, user: str) -> Call[m.Erasure]:
        return Call("GET", path("users", user, "erasure"))

    # Events

    @route
    def list_subscriptions(self) -> Call[m.Subscriptions]:
        return Call("GET", path("subscriptions"))

    @route
    def pull(self, name: str, *, limit: int | None = None, wait_ms: int = 0, lease_ms: int | None = None) -> Call[m.Pulled]:
        body = present(limit=limit, wait_ms=wait_ms, lease_ms=lease_ms)
        return Call("POST", path("subscriptions", name, "pull"), body, wait_s=max(0, wait_ms) / 1000)

    @route
    def ack(self, name: str, ack: str) -> Call[None]:
        return Call("POST", path("subscriptions", name, "ack"), {"ack": ack})

    @flow
    def consume(self, name: str, *, limit: int | None = None, lease_ms: int | None = None) -> Flow[m.Event]:
        """Yields the events of a pull subscription, without end.

        A batch is acknowledged when your loop asks for the event after its last one. If the loop ends earlier, the whole batch comes again.
        """
        while True:
            pulled: m.Pulled = yield Routes.pull(self, name, limit=limit, wait_ms=PULL_WAIT_MAX_MS, lease_ms=lease_ms)
            for event in pulled["events"]:
                yield Item(event)
            if "ack" in pulled:
                yield Routes.ack(self, name, pulled["ack"])

    @route
    def list_events(self, conv: str, *, since: int | None = None, limit: int | None = None) -> Call[m.EventPage]:
        return Call("GET", path("conversations", conv, "events"), query=present(since=since, limit=limit))

    @flow
    def iter_events(self, conv: str, *, since: int = 0) -> Flow[m.Event]:
        """Replays the retained events after this `eseq`."""
        while True:
            page: m.EventPage = yield Routes.list_events(self, conv, since=since, limit=PAGE_LEN_MAX)
            for event in page["events"]:
                yield Item(event)
            if not page["more"]:
                return
            since = page["eseq"]


def export_call(user: str) -> Call[None]:
    return Call("GET", path("users", user, "export"))


def _ids(users: Iterable[str]) -> list[str]:
    return _strings(users, "user IDs")


def _tags(tags: Iterable[str] | None) -> list[str] | None:
    return None if tags is None else _strings(tags, "tags")


def _strings(values: Iterable[str], what: str) -> list[str]:
    # A string is an iterable of strings too, and each of its characters is a valid user ID or tag.
    if isinstance(values, str):
        raise TypeError(f"pass a list of {what}, not a string")
    # The order of a set differs between processes, and a repeat must have the same arguments.
    return sorted(values) if isinstance(values, set | frozenset) else list(values)


def _recipient(conv: str | None, user: str | None) -> dict[str, str]:
    if (conv is None) == (user is None):
        raise ValueError("pass either conv or user")
    return present(conv=conv, user=user)


def _message(conv: str, cseq: int, *rest: str) -> str:
    return path("conversations", conv, "messages", cseq, *rest)


def _change_members(conv: str, idempotency_key: str | None, **body: Any) -> Call[None]:
    return Call("POST", path("conversations", conv, "members"), body, idempotency_key=key_or_random(idempotency_key))


def _pages(field: str, request: Callable[[str | None], Call[Any]]) -> Flow[Any]:
    """Only a `next` of null ends a list. A page can be empty."""
    cursor = None
    while True:
        page = yield request(cursor)
        for value in page[field]:
            yield Item(value)
        if (cursor := page["next"]) is None:
            return

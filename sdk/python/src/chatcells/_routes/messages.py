"""The routes for messages and their files."""

from collections.abc import Iterable
from typing import Any

from .. import models as m
from .._binding import Flow, Item, flow, route
from .._call import Call, key_or_random, path, present
from .arguments import PAGE_LEN_MAX, pages, recipient, strings, user_ids


class MessageRoutes:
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
        push: m.Push | None = None,
        stream: bool = False,
        idempotency_key: str | None = None,
    ) -> Call[m.Sent]:
        """Sends a message to either `conv` or `user`. The sender must be a member, unless it is a `system` message.

        `push` suppresses or overrides its notification. `stream` stores a placeholder for `send_delta`, as `open_stream` does.
        """
        optional = present(re=re, system=system or None, files=None if files is None else strings(files, "file IDs"))
        message = {"from": sender, "to": recipient(conv, user), "body": body} | optional | present(push=push, stream=stream or None)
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
            page: m.MessagePage = yield MessageRoutes.list_messages(self, conv, after=after, limit=PAGE_LEN_MAX)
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
    def send_delta(self, conv: str, cseq: int, at: int, text: str) -> Call[m.Streamed]:
        """Adds to a streaming message, after `at` bytes of UTF-8. A gap raises `Conflict` with the expected `at`."""
        return Call("POST", _message(conv, cseq, "deltas"), {"at": at, "text": text})

    @route
    def set_meta(self, conv: str, cseq: int, meta: Any, *, rev: int | None = None) -> Call[m.Revision]:
        """Annotates a message without editing it. `None` removes the annotation. Another revision than `rev` raises `Conflict`."""
        return Call("PUT", _message(conv, cseq, "meta"), {"meta": meta} | present(rev=rev))

    @route
    def send_signal(self, conv: str, sender: str, data: Any) -> Call[None]:
        """Sends data to the connected members and viewers, without storing it. A retry can deliver it twice."""
        return Call("POST", path("conversations", conv, "signals"), {"from": sender, "data": data})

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
        return pages("receipts", lambda cursor: MessageRoutes.list_receipts(self, conv, cseq, cursor=cursor, limit=PAGE_LEN_MAX))

    @route
    def import_messages(
        self, messages: Iterable[m.ImportMessage], *, after: int, conv: str | None = None, users: Iterable[str] | None = None
    ) -> Call[m.Imported]:
        """Appends 1 to 256 messages after the `cseq` `after`, to a group or to the direct conversation of two `users`."""
        if (conv is None) == (users is None):
            raise ValueError("pass either conv or users")
        body = present(conv=conv, users=None if users is None else user_ids(users), after=after, msgs=list(messages))
        return Call("POST", path("imports"), body)

    # Files. The clients add `upload_file`, `put_file` and `download_file`.

    @route
    def reserve_file(
        self, sender: str, name: str, size: int, *, conv: str | None = None, user: str | None = None, idempotency_key: str | None = None
    ) -> Call[m.Reservation]:
        """Reserves a file for a message to either `conv` or `user`. Its `url` accepts the bytes for 15 minutes, without a key."""
        body = {"from": sender, "to": recipient(conv, user), "name": name, "size": size}
        return Call("POST", path("files"), body, idempotency_key=key_or_random(idempotency_key))

    @route
    def get_file(self, conv: str, file: str) -> Call[m.FileLink]:
        """Describes a file. Its `url` serves the bytes without a key, for five minutes, or six hours for audio and video."""
        return Call("GET", path("conversations", conv, "files", file))


def _message(conv: str, cseq: int, *rest: str) -> str:
    return path("conversations", conv, "messages", cseq, *rest)

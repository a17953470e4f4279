"""Messages that are written piece by piece. `_Text` decides what to send, and the two streams add the I/O."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING, Any

import anyio

from . import models as m
from .errors import ChatcellsError, Conflict

if TYPE_CHECKING:
    from ._client import AsyncClient, Client

# How long a task that has failed or was cancelled tries to store its partial text.
ABANDON_TIME_MAX_S = 5.0


def placeholder(body: Mapping[str, Any] | None) -> dict[str, Any]:
    if not isinstance(body, Mapping | None):
        raise TypeError("the body of a stream must be a dictionary, whose text the stream replaces")
    return {"text": "", **(body or {})}


class _Text:
    def __init__(self, sent: m.Sent, body: Mapping[str, Any]) -> None:
        self.sent = sent
        """The response to the placeholder, with its `conv` and `cseq`."""
        self._body = body
        self._bytes = bytearray()
        # The bytes that the server is known to have.
        self._at = 0
        self._is_live = True
        self._is_finished = False

    @property
    def text(self) -> str:
        """Everything that was written."""
        return self._bytes.decode()

    def _append(self, text: str) -> None:
        if self._is_finished:
            raise ValueError("the stream is finished")
        if not isinstance(text, str):
            raise TypeError(f"a stream takes text, not {type(text).__name__}")
        self._bytes += text.encode()

    def _has_unsent(self) -> bool:
        return self._is_live and self._at < len(self._bytes)

    @contextmanager
    def _delta(self) -> Iterator[tuple[str, int, int, str]]:
        """Yields the arguments of `send_delta`, and records its outcome."""
        at, end = self._at, len(self._bytes)
        try:
            yield self.sent["conv"], self.sent["cseq"], at, self._bytes[at:end].decode()
            self._at = end
        except Conflict as conflict:
            if conflict.at is None:
                self._is_live = False
            elif conflict.at < at:
                self._at = conflict.at
            else:
                raise

    def _final_edit(self, body: Any) -> tuple[str, int, Any]:
        self._is_live, self._is_finished = False, True
        return self.sent["conv"], self.sent["cseq"], {**self._body, "text": self.text} if body is None else body

    def _may_store_partial_text(self) -> bool:
        """After a repeated placeholder, the message may already have the complete text of an earlier attempt."""
        return self._is_live and not self.sent.get("dup")


class MessageStream(_Text):
    """A message that `Client.open_stream` has started. One thread at a time can write to it."""

    def __init__(self, client: Client, sent: m.Sent, body: Mapping[str, Any]) -> None:
        super().__init__(sent, body)
        self._client = client

    def write(self, text: str) -> bool:
        """Shows the next piece to the connected readers, and resends whatever the server has lost in a failover.

        Returns false if an edit or five minutes of silence have ended the stream, and raises `NotFound` after a deletion. The piece
        is part of `text` in any case, also after an error, so do not write it again.
        """
        self._append(text)
        while self._has_unsent():
            with self._delta() as delta:
                self._client.send_delta(*delta)
        return self._is_live

    def finish(self, body: Any = None) -> m.Revision:
        """Stores this body, or the placeholder with the whole `text`, and causes the push notification."""
        return self._client.edit_message(*self._final_edit(body))

    def _close(self) -> None:
        if not self._is_finished:
            self.finish()

    def _abandon(self) -> None:
        if self._may_store_partial_text():
            with suppress(ChatcellsError):
                self.finish()


class AsyncMessageStream(_Text):
    """Like `MessageStream`, for `AsyncClient.open_stream`. One task at a time can write to it."""

    def __init__(self, client: AsyncClient, sent: m.Sent, body: Mapping[str, Any]) -> None:
        super().__init__(sent, body)
        self._client = client

    async def write(self, text: str) -> bool:
        """See `MessageStream.write`."""
        self._append(text)
        while self._has_unsent():
            with self._delta() as delta:
                await self._client.send_delta(*delta)
        return self._is_live

    async def finish(self, body: Any = None) -> m.Revision:
        """See `MessageStream.finish`."""
        return await self._client.edit_message(*self._final_edit(body))

    async def _close(self) -> None:
        if not self._is_finished:
            await self.finish()

    async def _abandon(self) -> None:
        if self._may_store_partial_text():
            with suppress(ChatcellsError), anyio.move_on_after(ABANDON_TIME_MAX_S, shield=True):
                await self.finish()

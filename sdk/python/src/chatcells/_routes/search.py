"""The routes that search messages."""

from collections.abc import Callable
from functools import partial

from .. import models as m
from .._binding import Flow, flow, route
from .._call import Call, path, present
from .arguments import PAGE_LEN_MAX, pages


class SearchRoutes:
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
        self,
        conv: str,
        q: str | None = None,
        *,
        sender: str | None = None,
        mentions: str | None = None,
        re: int | None = None,
        on_incomplete: Callable[[], object] | None = None,
    ) -> Flow[m.Message]:
        """Calls `on_incomplete` for each page that is `incomplete`, before it yields that page's messages. The call is not awaited."""
        search = partial(SearchRoutes.search_conversation, self, conv, q, sender=sender, mentions=mentions, re=re, limit=PAGE_LEN_MAX)
        return pages("msgs", lambda cursor: search(cursor=cursor), on_incomplete)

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
        self,
        user: str,
        q: str | None = None,
        *,
        sender: str | None = None,
        mentions: str | None = None,
        on_incomplete: Callable[[], object] | None = None,
    ) -> Flow[m.Message]:
        search = partial(SearchRoutes.search_user, self, user, q, sender=sender, mentions=mentions, limit=PAGE_LEN_MAX)
        return pages("msgs", lambda cursor: search(cursor=cursor), on_incomplete)

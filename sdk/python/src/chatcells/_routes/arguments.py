"""The checks of arguments and the paging that several routes share."""

from collections.abc import Callable, Iterable
from typing import Any

from .._binding import Flow, Item
from .._call import Call, present

PAGE_LEN_MAX = 100


def user_ids(users: Iterable[str]) -> list[str]:
    return strings(users, "user IDs")


def tag_list(tags: Iterable[str] | None) -> list[str] | None:
    return None if tags is None else strings(tags, "tags")


def strings(values: Iterable[str], what: str) -> list[str]:
    # A string is an iterable of strings too, and each of its characters is a valid user ID or tag.
    if isinstance(values, str):
        raise TypeError(f"pass a list of {what}, not a string")
    # The order of a set differs between processes, and a repeat must have the same arguments.
    return sorted(values) if isinstance(values, set | frozenset) else list(values)


def recipient(conv: str | None, user: str | None) -> dict[str, str]:
    if (conv is None) == (user is None):
        raise ValueError("pass either conv or user")
    return present(conv=conv, user=user)


def pages(field: str, request: Callable[[str | None], Call[Any]], on_incomplete: Callable[[], object] | None = None) -> Flow[Any]:
    """Only a `next` of null ends a list. A page can be empty."""
    cursor = None
    while True:
        page = yield request(cursor)
        if on_incomplete is not None and page.get("incomplete"):
            on_incomplete()
        for value in page[field]:
            yield Item(value)
        if (cursor := page["next"]) is None:
            return

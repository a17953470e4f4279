"""The routes for profiles, tokens and a user's own data."""

from collections.abc import Iterable
from functools import partial
from typing import Any

from .. import models as m
from .._binding import Flow, flow, route
from .._call import Call, path, present
from .arguments import PAGE_LEN_MAX, pages, user_ids


class UserRoutes:
    @route
    def set_profile(self, user: str, *, name: str | None = None, avatar: str | None = None, data: Any = None) -> Call[m.Profile]:
        """Replaces all three fields. Every signed-in user can read them."""
        return Call("PUT", path("users", user, "profile"), present(name=name, avatar=avatar, data=data))

    @route
    def get_profile(self, user: str) -> Call[m.Profile]:
        return Call("GET", path("users", user, "profile"))

    @route
    def set_profiles(self, profiles: Iterable[m.NewProfile]) -> Call[m.Profiles]:
        """Like `set_profile`, for 1 to 100 users. The result has the same order."""
        return Call("PUT", path("profiles"), {"profiles": list(profiles)})

    @route
    def get_profiles(self, users: Iterable[str]) -> Call[m.Profiles]:
        """Returns the profiles of 1 to 100 users, in the same order."""
        return Call("GET", path("profiles"), query={"user": user_ids(users)})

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
        matching = partial(UserRoutes.list_conversations, self, user, tag=tag, unread=unread, archived=archived, kind=kind)
        return pages("convs", lambda cursor: matching(cursor=cursor, limit=PAGE_LEN_MAX))

    @route
    def list_blocks(self, user: str, *, cursor: str | None = None, limit: int | None = None) -> Call[m.BlockPage]:
        """Returns one page of the users whom this user has blocked."""
        return Call("GET", path("users", user, "blocks"), query=present(cursor=cursor, limit=limit))

    @flow
    def iter_blocks(self, user: str) -> Flow[str]:
        return pages("users", lambda cursor: UserRoutes.list_blocks(self, user, cursor=cursor, limit=PAGE_LEN_MAX))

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
    def erase_user(self, user: str) -> Call[m.Erasure]:
        """Starts an erasure. `get_erasure` reports its state."""
        return Call("POST", path("users", user, "erasure"))

    @route
    def get_erasure(self, user: str) -> Call[m.Erasure]:
        return Call("GET", path("users", user, "erasure"))


def export_call(user: str) -> Call[None]:
    return Call("GET", path("users", user, "export"))

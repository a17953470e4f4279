"""The routes for conversations and their members."""

from collections.abc import Iterable
from types import EllipsisType
from typing import Any, Literal

from .. import models as m
from .._binding import Flow, flow, route
from .._call import Call, key_or_random, path, present
from .arguments import PAGE_LEN_MAX, pages, tag_list, user_ids


class ConversationRoutes:
    @route
    def open_direct(
        self,
        user: str,
        other: str,
        *,
        key: str | None = None,
        data: Any = None,
        tags: Iterable[str] | None = None,
        rules: m.RuleChanges | None = None,
    ) -> Call[m.Created]:
        """Opens a direct conversation without a message. Each `key` gives the two users a separate one. A repeat changes nothing."""
        return Call("POST", path("directs"), present(users=[user, other], key=key, data=data, tags=tag_list(tags), rules=rules))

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
        rules: m.RuleChanges | None = None,
        idempotency_key: str | None = None,
    ) -> Call[m.Created]:
        """Creates a group. `key` is your own name for it: the same key and arguments return the same group."""
        body = present(name=name, users=user_ids(users), owner=owner, key=key, data=data, history=history, tags=tag_list(tags), rules=rules)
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
        return pages("convs", lambda cursor: ConversationRoutes.find_conversations(self, tag=tag, cursor=cursor, limit=PAGE_LEN_MAX))

    @route
    def update_conversation(
        self,
        conv: str,
        *,
        name: str | None = None,
        data: Any = ...,
        tags: Iterable[str] | None = None,
        rules: m.RuleChanges | None = None,
        idempotency_key: str | None = None,
    ) -> Call[None]:
        """Changes the fields and rules that you pass. `data=None` removes the data, and `tags` replaces all. Only a group has a `name`."""
        body = present(name=name, tags=tag_list(tags), rules=rules) | ({} if isinstance(data, EllipsisType) else {"data": data})
        return Call("PATCH", path("conversations", conv), body, idempotency_key=key_or_random(idempotency_key))

    update_group = update_conversation

    @route
    def set_tags(self, conv: str, tags: Iterable[str], *, idempotency_key: str | None = None) -> Call[None]:
        """Replaces all tags of a group or a direct conversation. Its members can see them."""
        return ConversationRoutes.update_conversation(self, conv, tags=tags, idempotency_key=idempotency_key)

    @route
    def delete_group(self, conv: str) -> Call[None]:
        """Removes all members and messages. The group's key stays taken."""
        return Call("DELETE", path("conversations", conv), removes=True)

    @route
    def list_members(self, conv: str, *, cursor: str | None = None, limit: int | None = None) -> Call[m.MemberPage]:
        return Call("GET", path("conversations", conv, "members"), query=present(cursor=cursor, limit=limit))

    @flow
    def iter_members(self, conv: str) -> Flow[m.Member]:
        return pages("members", lambda cursor: ConversationRoutes.list_members(self, conv, cursor=cursor, limit=PAGE_LEN_MAX))

    @route
    def add_members(self, conv: str, users: Iterable[str], *, idempotency_key: str | None = None) -> Call[None]:
        return _change_members(conv, idempotency_key, op="add", users=user_ids(users))

    @route
    def remove_members(self, conv: str, users: Iterable[str], *, idempotency_key: str | None = None) -> Call[None]:
        return _change_members(conv, idempotency_key, op="remove", users=user_ids(users))

    @route
    def set_role(self, conv: str, user: str, role: m.Role, *, idempotency_key: str | None = None) -> Call[None]:
        return _change_members(conv, idempotency_key, op="role", users=[user], role=role)

    @route
    def leave(self, conv: str, user: str, *, idempotency_key: str | None = None) -> Call[None]:
        """Leaves a group as this user."""
        return _change_members(conv, idempotency_key, op="leave", users=[user])


def _change_members(conv: str, idempotency_key: str | None, **body: Any) -> Call[None]:
    return Call("POST", path("conversations", conv, "members"), body, idempotency_key=key_or_random(idempotency_key))

"""The routes for subscriptions and replay."""

from .. import models as m
from .._binding import Flow, Item, flow, route
from .._call import Call, path, present
from .arguments import PAGE_LEN_MAX

PULL_WAIT_MAX_MS = 25_000


class EventRoutes:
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
            pulled: m.Pulled = yield EventRoutes.pull(self, name, limit=limit, wait_ms=PULL_WAIT_MAX_MS, lease_ms=lease_ms)
            for event in pulled["events"]:
                yield Item(event)
            if "ack" in pulled:
                yield EventRoutes.ack(self, name, pulled["ack"])

    @route
    def list_events(self, conv: str, *, since: int | None = None, limit: int | None = None) -> Call[m.EventPage]:
        return Call("GET", path("conversations", conv, "events"), query=present(since=since, limit=limit))

    @flow
    def iter_events(self, conv: str, *, since: int = 0) -> Flow[m.Event]:
        """Replays the retained events after this `eseq`."""
        while True:
            page: m.EventPage = yield EventRoutes.list_events(self, conv, since=since, limit=PAGE_LEN_MAX)
            for event in page["events"]:
                yield Item(event)
            if not page["more"]:
                return
            since = page["eseq"]

"""The routes for restrictions, bans and reports."""

from collections.abc import Iterable

from .. import models as m
from .._binding import Flow, flow, route
from .._call import Call, path, present
from .arguments import PAGE_LEN_MAX, pages, user_ids


class ModerationRoutes:
    @route
    def set_restrictions(self, conv: str, *, frozen: bool = False, silenced: Iterable[str] = ()) -> Call[None]:
        """Replaces both restrictions. They apply to clients, not to the backend."""
        return Call("PUT", path("conversations", conv, "restrictions"), {"frozen": frozen, "silenced": user_ids(silenced)})

    @route
    def silence(self, conv: str, user: str, *, until: int | None = None) -> Call[None]:
        """Silences one user, until this time in Unix milliseconds or indefinitely. `set_restrictions` does not change it."""
        return Call("PUT", path("conversations", conv, "silenced", user), present(until=until))

    @route
    def unsilence(self, conv: str, user: str) -> Call[None]:
        return Call("DELETE", path("conversations", conv, "silenced", user))

    @route
    def ban(self, user: str, *, until: int | None = None) -> Call[None]:
        """Ends the user's connections and refuses new ones, until this time in Unix milliseconds or indefinitely."""
        return Call("PUT", path("users", user, "ban"), present(until=until))

    @route
    def get_ban(self, user: str) -> Call[m.BanState]:
        return Call("GET", path("users", user, "ban"))

    @route
    def unban(self, user: str) -> Call[None]:
        return Call("DELETE", path("users", user, "ban"))

    @route
    def list_bans(self, *, cursor: str | None = None, limit: int | None = None) -> Call[m.BanPage]:
        """Returns one page of the bans, in no order. A page can be empty and still have a `next`."""
        return Call("GET", path("bans"), query=present(cursor=cursor, limit=limit))

    @flow
    def iter_bans(self) -> Flow[m.Ban]:
        return pages("bans", lambda cursor: ModerationRoutes.list_bans(self, cursor=cursor, limit=PAGE_LEN_MAX))

    @route
    def list_reports(
        self, *, state: m.ReportState | None = None, cursor: str | None = None, limit: int | None = None
    ) -> Call[m.ReportPage]:
        """Returns one page of the reports, by default the open ones, in no order. A page can be empty and still have a `next`."""
        return Call("GET", path("reports"), query=present(state=state, cursor=cursor, limit=limit))

    @flow
    def iter_reports(self, *, state: m.ReportState | None = None) -> Flow[m.Report]:
        return pages("reports", lambda cursor: ModerationRoutes.list_reports(self, state=state, cursor=cursor, limit=PAGE_LEN_MAX))

    @route
    def resolve_report(self, report: str, *, note: str | None = None) -> Call[None]:
        """Closes the report with this `id`. Its evidence is removed 30 days later."""
        return Call("POST", path("reports", report, "resolution"), present(note=note))


def report_file_call(report: str, file: str) -> Call[None]:
    return Call("GET", path("reports", report, "files", file), headers={"Accept-Encoding": "identity"})

"""Every route of the server API, defined once for both clients."""

from .. import models as m
from .._binding import route
from .._call import Call, path
from .conversations import ConversationRoutes
from .events import EventRoutes
from .messages import MessageRoutes
from .moderation import ModerationRoutes
from .search import SearchRoutes
from .users import UserRoutes


class Routes(ConversationRoutes, MessageRoutes, SearchRoutes, UserRoutes, ModerationRoutes, EventRoutes):
    """A method with `idempotency_key` generates one by default. Pass your own to make a repeat from another process harmless too."""

    @route
    def list_cells(self) -> Call[m.Cells]:
        """Returns the load and fullness of each cell."""
        return Call("GET", path("cells"))

"""The chat backend of a marketplace. docs/guides/backend.md explains how to run it.

marketplace.py contact LISTING ITEM BUYER SELLER   open a buyer's chat about a listing
marketplace.py tab USER buying|selling             print one tab of a user's inbox
marketplace.py sold LISTING                        inform all buyers of a listing
marketplace.py serve [PORT]                        check and record messages
marketplace.py transcript CONV                     print the recorded messages
"""

import json
import os
import re
import sqlite3
import sys
from collections.abc import Iterator
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import chatcells
from chatcells.models import Event, HookRequest, Verdict

# Card numbers and IBANs. A real rule needs more than a pattern.
PAYMENT_DETAILS = re.compile(r"(?:\d[ -]?){13,19}|\b[A-Z]{2}\d{2}(?: ?[A-Z0-9]){11,30}\b")
REQUEST_LEN_MAX = 1024 * 1024


def contact(chat: chatcells.Client, listing: str, item: str, buyer: str, seller: str) -> str:
    """Calling this again changes nothing. Both users see the same tags, so the tag of a tab names its user."""
    tags = [f"listing:{listing}", f"buying:{buyer}", f"selling:{seller}"]
    conv = chat.open_direct(buyer, seller, key=f"listing-{listing}", data={"item": item, "sold": False}, tags=tags)["conv"]
    # A direct conversation enters its users' lists with its first message.
    chat.send("marketplace", f"This chat is about listing {listing}.", conv=conv, system=True, push=False, idempotency_key="opened")
    return conv


def tab(chat: chatcells.Client, user: str, name: str) -> Iterator[str]:
    """An app gets the same list from its client library, with the same tag."""
    for row in chat.iter_conversations(user, tag=f"{name}:{user}"):
        yield f"{row['data']['item']}{' (sold)' if row['data']['sold'] else ''}, with {row['other']}: {row['unread']} unread"


def mark_sold(chat: chatcells.Client, listing: str) -> None:
    for found in chat.iter_find_conversations(tag=f"listing:{listing}"):
        chat.update_conversation(found["conv"], data=found["data"] | {"sold": True})
        chat.send("marketplace", "This item has been sold.", conv=found["conv"], system=True, idempotency_key="sold")


def check(command: HookRequest) -> Verdict:
    """The `key` of a reaction is text that the other user sees, like a `body`."""
    if PAYMENT_DETAILS.search(json.dumps([command.get("body"), command.get("key")], ensure_ascii=False)):
        return chatcells.reject("Pay through the marketplace. Do not share payment details.")
    if command["type"] == "send" and (listing := command["conversation"]["data"]):
        return chatcells.allow(push={"title": listing["item"][:128]})
    return chatcells.allow()


def record(events: list[Event]) -> None:
    """Events can repeat, and a repeat can come late, so each message keeps its highest revision."""
    with closing(database()) as db, db:
        for message in (event["data"]["msg"] for event in events if "msg" in event["data"]):
            db.execute(
                "INSERT INTO messages VALUES (?, ?, ?, ?, ?)"
                " ON CONFLICT DO UPDATE SET rev = excluded.rev, body = excluded.body WHERE excluded.rev > rev",
                (message["conv"], message["cseq"], message.get("rev", 0), message["from"], json.dumps(message.get("body"))),
            )


def database() -> sqlite3.Connection:
    db = sqlite3.connect("marketplace.db")
    db.execute("CREATE TABLE IF NOT EXISTS messages (conv, cseq, rev, sender, body, PRIMARY KEY (conv, cseq))")
    return db


class Handler(BaseHTTPRequestHandler):
    verifier: chatcells.Verifier
    timeout = 15

    def do_POST(self) -> None:
        length = self.headers.get("Content-Length", "")
        if not length.isdecimal() or int(length) > REQUEST_LEN_MAX:
            return self.respond(400, {"error": f"Content-Length must be at most {REQUEST_LEN_MAX}"})
        body = self.rfile.read(int(length))
        try:
            if self.path == "/check":
                self.respond(200, check(self.verifier.hook(body, self.headers)))
            else:
                # A 200 acknowledges the events, so it comes after the commit.
                record(self.verifier.events(body, self.headers))
                self.respond(200, {})
        except chatcells.VerificationError as error:
            self.respond(401, {"error": str(error)})

    def respond(self, status: int, value: object) -> None:
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(value).encode())


def main() -> None:
    with chatcells.Client(os.environ["CHAT_API"], os.environ["CHAT_API_KEY"]) as chat:
        match sys.argv[1:]:
            case ["contact", listing, item, buyer, seller]:
                print(contact(chat, listing, item, buyer, seller))
            case ["tab", user, "buying" | "selling" as name]:
                for line in tab(chat, user, name):
                    print(line)
            case ["sold", listing]:
                mark_sold(chat, listing)
            case ["serve", *port]:
                Handler.verifier = chatcells.Verifier(Path("signing.key").read_text())
                server = ThreadingHTTPServer(("127.0.0.1", int(port[0]) if port else 8000), Handler)
                print(f"listening on port {server.server_port}", flush=True)
                server.serve_forever()
            case ["transcript", conv]:
                for sender, body in database().execute("SELECT sender, body FROM messages WHERE conv = ? ORDER BY cseq", (conv,)):
                    print(f"{sender}: {body}")
            case _:
                sys.exit(__doc__)


if __name__ == "__main__":
    main()

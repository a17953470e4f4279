"""Runs the example against a local cluster. Third-party libraries check the cluster's requests, which a relay records."""

import json
import os
import subprocess
import sys
from pathlib import Path

import httpx
import pytest
from cloudevents.core.formats.json import JSONFormat
from standardwebhooks import Webhook, WebhookVerificationError
from support import OTHER_SECRET, SECRET, Reply, local_cluster, mock_server, until

EXAMPLE = Path(__file__).parent.parent


class Shop:
    def __init__(self, cluster, relay, pushes):
        self.relay, self.pushes, self.ask = relay, pushes, cluster.ask
        self.command = [sys.executable, EXAMPLE / "marketplace.py"]
        self.process = {"cwd": cluster.folder, "env": os.environ | {"CHAT_API": cluster.api, "CHAT_API_KEY": cluster.key}, "text": True}

    def run(self, *args):
        return subprocess.check_output([*self.command, *args], timeout=60, **self.process).strip()

    def contact(self, listing, buyer="alice", seller="bob", item="Blue bicycle"):
        return self.run("contact", listing, item, buyer, seller)

    def tab(self, user, name):
        return sorted(self.run("tab", user, name).splitlines())

    def say(self, user, conv, body):
        return self.ask(user, t="send", to={"conv": conv}, body=body)


@pytest.fixture(scope="module")
def shop(tmp_path_factory):
    folder = tmp_path_factory.mktemp("marketplace")
    # Two secrets, as during a rotation.
    (folder / "signing.key").write_text(f"{SECRET}\n{OTHER_SECRET}\n")
    with mock_server() as relay, mock_server() as pushes:
        manifest = (EXAMPLE / "cluster.yaml").read_text().replace("http://127.0.0.1:8000", relay.url)
        # A busy test machine can take longer than the default second.
        manifest = manifest.replace("onFailure: deny", "onFailure: deny\n    timeoutMs: 5000")
        with local_cluster(folder, manifest, pushes) as cluster:
            shop = Shop(cluster, relay, pushes)
            with subprocess.Popen([*shop.command, "serve", "0"], stdout=subprocess.PIPE, **shop.process) as server:
                try:
                    shop.url = f"http://127.0.0.1:{int(server.stdout.readline().split()[-1])}"

                    def forward(request):
                        response = httpx.post(shop.url + request.path, content=request.body, headers=request.headers)
                        return Reply(response.status_code, response.content)

                    relay.respond = forward
                    yield shop
                finally:
                    server.terminate()


def test_each_listing_gives_the_two_users_one_chat_with_one_system_message(shop):
    convs = {listing: shop.contact(listing) for listing in ("1", "1b")}
    assert shop.contact("1") == convs["1"] != convs["1b"]
    for listing, conv in convs.items():
        messages = shop.ask("bob", t="hist", conv=conv)["msgs"]
        assert [(message["body"], message["system"]) for message in messages] == [(f"This chat is about listing {listing}.", True)]


def test_tabs_separate_buying_from_selling_and_a_sale_reaches_every_buyer(shop):
    lamp = shop.contact("lamp", "erin", "frank", "Lamp")
    shop.contact("lamp", "grace", "frank", "Lamp")
    shop.contact("desk", "frank", "erin", "Desk")
    shop.say("erin", lamp, "Does it work?")
    until("the tab is complete", lambda: shop.tab("frank", "selling") == ["Lamp, with erin: 2 unread", "Lamp, with grace: 1 unread"])
    until("the tab is complete", lambda: shop.tab("frank", "buying") == ["Desk, with erin: 1 unread"])
    assert [row["conv"] for row in shop.ask("erin", t="convs", tag="buying:erin")["convs"]] == [lamp]
    for _ in range(2):
        shop.run("sold", "lamp")
    until("the buyer sees the sale", lambda: shop.tab("erin", "buying") == ["Lamp (sold), with frank: 1 unread"])
    until("the buyer sees the sale", lambda: shop.tab("grace", "buying") == ["Lamp (sold), with frank: 2 unread"])
    assert shop.tab("erin", "selling") == ["Desk, with frank: 1 unread"]


def test_a_chat_has_read_ticks_and_a_block_covers_all_listings(shop):
    convs = [shop.contact(listing, "heidi", "ivan") for listing in ("5", "6")]
    sent = shop.say("heidi", convs[0], "Hello")
    shop.ask("ivan", t="read", conv=convs[0], upto=sent["cseq"])
    until("the buyer sees the tick", lambda: [row["peer"]["read"] for row in shop.ask("heidi", t="convs", conv=convs[0])["convs"]] == [2])
    shop.ask("ivan", t="block", user="heidi")
    for conv in convs:
        until("the block applies", lambda conv=conv: shop.say("heidi", conv, "Hello?").get("name") == "blocked")


def test_a_notification_names_the_item(shop):
    shop.ask("karl", t="push.reg", provider="webhook", token="phone", text=True)
    shop.say("judy", shop.contact("7", "judy", "karl", "Red scooter"), "Is it fast?")
    push = json.loads(until("the seller is notified", lambda: shop.pushes.requests)[0].body)
    assert (push["text"], push["key"]) == ({"title": "Red scooter", "body": "Is it fast?"}, "listing-7")


def test_only_the_buyer_and_the_seller_can_talk(shop):
    conv = shop.contact("2")
    assert [shop.say(user, conv, "Hello")["t"] for user in ("alice", "bob")] == ["ok", "ok"]
    assert shop.say("carol", conv, "Hello")["name"] == "not_found"
    assert shop.ask("carol", t="send", to={"user": "alice"}, body="Hello")["name"] == "denied"
    assert shop.ask("carol", t="mk", name="Deals", users=["alice"])["name"] == "denied"
    assert shop.ask("alice", t="send", to={"user": "bob"}, body="Hello")["name"] == "denied"


def test_payment_details_are_refused_and_everything_else_is_recorded(shop):
    conv = shop.contact("3")
    sent = shop.say("alice", conv, "Is it new?")
    for refused in (
        shop.say("bob", conv, "Pay to DE89 3704 0044 0532 0130 00"),
        shop.say("bob", conv, {"text": "4111-1111-1111-1111"}),
        shop.ask("alice", t="edit", conv=conv, cseq=sent["cseq"], body="4111 1111 1111 1111"),
        shop.ask("bob", t="react", conv=conv, cseq=sent["cseq"], key="4111111111111111", on=True),
    ):
        assert (refused["name"], refused["msg"]) == ("rejected", "Pay through the marketplace. Do not share payment details.")
    assert shop.say("bob", conv, "Yes, 250 euros")["cseq"] == 3
    assert shop.ask("alice", t="edit", conv=conv, cseq=sent["cseq"], body="Is it really new?")["t"] == "ok"
    expected = ['marketplace: "This chat is about listing 3."', 'alice: "Is it really new?"', 'bob: "Yes, 250 euros"']
    until("the transcript is complete", lambda: shop.run("transcript", conv).splitlines() == expected)


def test_an_unsigned_request_is_refused(shop):
    assert [httpx.post(shop.url + path, json=[]).status_code for path in ("/events", "/check")] == [401, 401]


def test_other_libraries_accept_the_signatures_and_the_events(shop):
    conv = shop.contact("4")
    shop.say("alice", conv, "Grüße \u2028 👋")

    def events():
        return [event for request in shop.relay.requests if request.path == "/events" for event in json.loads(request.body)]

    until("both events have arrived", lambda: len({event["id"] for event in events() if event["subject"] == conv}) == 2)
    assert {request.path for request in shop.relay.requests} == {"/check", "/events"}
    for request in shop.relay.requests:
        for secret in (SECRET, OTHER_SECRET):
            Webhook(secret).verify(request.body, request.headers)
        with pytest.raises(WebhookVerificationError):
            Webhook(SECRET).verify(request.body + b" ", request.headers)
        if request.path == "/events":
            assert request.headers["content-type"].startswith("application/cloudevents-batch+json")
    for raw in events():
        # The library fills in a missing ID or version.
        event = JSONFormat().read(None, json.dumps(raw))
        assert (event.get_id(), event.get_specversion()) == (raw["id"], raw["specversion"])
        assert event.get_source().startswith("/chatcells/")
        assert event.get_type() in ("dev.chatcells.message.created", "dev.chatcells.message.updated")
        assert event.get_subject() == event.get_data()["conv"]

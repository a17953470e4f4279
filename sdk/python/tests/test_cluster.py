"""Calls every route on a local cluster, and compares the requests with the cluster's OpenAPI document."""

import hashlib
import json
import re
import time
import uuid

import chatcells
import httpx
import pytest
from support import device, local_cluster, until

MANIFEST = """
apiVersion: chatcells.dev/v1alpha1
kind: ChatCluster
metadata: {name: sdk}
spec: {replicas: 1, subscriptions: [{name: tests}]}
"""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with local_cluster(tmp_path_factory.mktemp("sdk"), MANIFEST) as cluster:
        yield cluster


def use_conversations(chat, alice, bob, carol):
    conv = chat.create_group("Order", [bob], owner=alice, key=f"../{alice}", data={"n": 1}, history="all")["conv"]
    chat.update_group(conv, name="Order 2", data=[2])
    chat.add_members(conv, [carol, "dave"])
    chat.remove_members(conv, ["dave"])
    chat.leave(conv, carol)
    chat.set_role(conv, bob, "admin")
    chat.set_restrictions(conv, frozen=True, silenced=[bob])
    group = chat.get_group(f"../{alice}")
    assert (group["name"], group["data"], group["frozen"], group["silenced"]) == ("Order 2", [2], True, [bob])
    assert {member["user"]: member["role"] for member in chat.iter_members(conv)} == {alice: "owner", bob: "admin"}
    assert len(chat.list_members(conv, cursor=chat.list_members(conv, limit=1)["next"])["members"]) == 1

    assert chat.send(alice, "one", conv=conv, idempotency_key="k")["cseq"] == 1
    assert chat.send(alice, "one", conv=conv, idempotency_key="k")["dup"]
    with pytest.raises(chatcells.Conflict, match="mid_reuse"):
        chat.send(alice, "other", conv=conv, idempotency_key="k")
    chat.send("shop", {"text": "two"}, conv=conv, re=1, system=True)
    assert chat.edit_message(conv, 1, "uno") == {"rev": 1}
    chat.add_reaction(conv, 1, "..", bob)
    assert chat.get_message(conv, 1)["reacts"] == {"..": [bob]}
    chat.remove_reaction(conv, 1, "..", bob)
    chat.pin(conv, 2)
    assert chat.list_pins(conv) == {"pins": [2]}
    chat.unpin(conv, 2)
    chat.mark_read(conv, bob, 2)
    assert [message["body"] for message in chat.iter_messages(conv)] == ["uno", {"text": "two"}]
    chat.delete_message(conv, 2)
    assert [len(chat.list_messages(conv, **page)["msgs"]) for page in ({"before": 2}, {"around": 1}, {"since": 0})] == [1, 2, 2]
    assert next(chat.iter_events(conv))["type"] == "dev.chatcells.group.created"
    chat.delete_group(conv)
    with pytest.raises(chatcells.NotFound):
        chat.get_conversation(conv)


def use_imports_and_events(chat, alice, bob, carol):
    conv = chat.open_direct(alice, bob)["conv"]
    old = {"from": alice, "ts": int(time.time() * 1000) - 60_000, "body": "old"}
    assert chat.import_messages([old], users=[alice, bob], after=0) == {"conv": conv, "head": 1}
    with pytest.raises(chatcells.Conflict) as caught:
        chat.import_messages([old], conv=conv, after=5)
    assert caught.value.head == 1
    chat.send(carol, "new", user=alice)
    for body in ("first", "second"):
        chat.send(bob, body, user=alice)
    assert [one["name"] for one in chat.list_subscriptions()["subscriptions"]] == ["tests"]
    # With one event in a batch, the second event follows an acknowledgement.
    bodies = (event["data"]["msg"]["body"] for event in chat.consume("tests", limit=1, lease_ms=30_000) if event["subject"] == conv)
    assert [next(bodies), next(bodies)] == ["first", "second"]


def use_users(chat, alice, bob, carol):
    chat.set_profile(alice, name="Alice", avatar="https://example.org/a.png", data={"vip": True})
    assert chat.get_profile(alice)["name"] == "Alice"
    assert [chat.get_profile(user)["user"] for user in (".", "..", "a/b", "%2E")] == [".", "..", "a/b", "%2E"]
    assert {one["with"] for one in chat.iter_conversations(alice) if "with" in one} == {bob, carol}
    assert len(chat.list_conversations(alice, cursor=chat.list_conversations(alice, limit=1)["next"])["convs"]) == 1
    assert chat.get_unread(alice) == {"unread": 3}
    assert chat.create_token(alice, ttl_ms=60_000)["exp"] > time.time() * 1000
    assert chat.revoke_tokens(alice, dev="phone")["valid_from"] > 0
    chat.ban(alice, until=int(time.time() * 1000) + 60_000)
    assert chat.get_ban(alice)["banned"]
    chat.unban(alice)
    assert chat.get_ban(alice) == {"banned": False}
    assert "Alice" in json.dumps(list(chat.export_user(alice)))
    assert chat.erase_user(alice)["state"] == "running"
    assert chat.get_erasure(alice)["state"] in ("running", "done")


def use_files_and_search(chat, alice, bob, carol):
    conv, content = chat.create_group("Files", [alice, bob])["conv"], b"\x89PNG\r\n\x1a\n" + bytes(range(256)) * 3000
    image = chat.upload_file(alice, "ü.png", content, conv=conv)
    assert (image["type"], image["sha256"]) == ("image/png", hashlib.sha256(content).hexdigest())
    note = chat.reserve_file(alice, "note", 2, conv=conv)
    assert chat.put_file(note["url"], iter([b"h", b"i"]), size=2)["file"] == note["file"]
    chat.send(alice, {"text": "Grüße & more", "mentions": [bob]}, conv=conv, files=[image["file"], note["file"]])
    assert chat.get_file(conv, image["file"])["name"] == "ü.png"
    assert b"".join(chat.download_file(conv, image["file"])) == content
    assert b"".join(chat.download_file(conv, image["file"], start=700_000)) == content[700_000:]

    for body in ("GRÜßE back", "grüße again", "other"):
        chat.send(bob, body, conv=conv, re=1)
    for search, within in ((chat.search_conversation, conv), (chat.search_user, bob)):
        assert [message["cseq"] for message in search(within, "&", sender=alice, mentions=bob)["msgs"]] == [1]
        cursor = search(within, "grüße", limit=1)["next"]
        assert search(within, "grüße", cursor=cursor, limit=1)["msgs"][0]["cseq"] == 2
    assert [message["cseq"] for message in chat.iter_search_conversation(conv, re=1)] == [4, 3, 2]
    assert [message["cseq"] for message in chat.iter_search_user(bob, "grüße")] == [3, 2, 1]
    assert list(chat.iter_search_user(carol, "grüße")) == []

    chat.delete_message(conv, 1)
    with pytest.raises(chatcells.NotFound):
        list(chat.download_file(conv, image["file"]))


def use_tags_and_filters(chat, cluster, alice, bob, carol):
    tag, other_tag = f"ü&{uuid.uuid4()}", str(uuid.uuid4())
    group = chat.create_group("Tagged", [bob, carol], owner=alice, key=tag, tags=[tag])["conv"]
    direct = chat.send(bob, "hi", user=alice)["conv"]
    chat.set_tags(direct, [tag])
    chat.update_group(group, tags=[tag, other_tag])
    assert set(chat.get_conversation(group)["tags"]) == {tag, other_tag}
    assert sorted(one["conv"] for one in chat.iter_find_conversations(tag=tag)) == sorted([group, direct])
    assert len(chat.find_conversations(tag=tag, cursor=chat.find_conversations(tag=tag, limit=1)["next"])["convs"]) == 1

    def listed(**filters):
        return [one["conv"] for one in chat.iter_conversations(alice, **filters)]

    as_client(chat, cluster, alice, {"t": "set", "conv": group, "archived": True})
    until("the list has the tags", lambda: len(listed(tag=tag)) == 2 and listed(tag=other_tag))
    assert [listed(tag=other_tag), listed(archived=True), listed(kind="group")] == [[group]] * 3
    assert [listed(unread=True), listed(archived=False), listed(tag=tag, kind="direct")] == [[direct]] * 3
    assert chat.list_conversations(alice, tag=tag)["unread"] == 1
    chat.set_tags(direct, [])
    assert "tags" not in chat.get_conversation(direct)


def use_summaries_and_receipts(chat, cluster, alice, bob, carol):
    conv = chat.create_group("Team", [bob], owner=alice, key=alice)["conv"]
    chat.send(alice, {"text": "look", "mentions": [bob]}, conv=conv)
    chat.add_members(conv, [carol])
    chat.send(alice, "well?", conv=conv, re=1)
    page = chat.list_messages(conv)
    assert [message.get("replies") for message in page["msgs"]] == [1, None]
    assert [(one["k"], one["after"], one["op"], one["user"]) for one in page["notices"]] == [("member", 1, "add", carol)]

    as_client(chat, cluster, bob, {"t": "set", "conv": conv, "marked": True, "notify": "none"})
    chat.set_restrictions(conv, frozen=True, silenced=[bob])
    [summary] = until("the summary has the restrictions", lambda: [one for one in chat.iter_conversations(bob) if one.get("silenced")])
    expected = {"mentions": 1, "marked": True, "notify": "none", "role": "member", "frozen": True, "key": alice}
    assert {name: summary[name] for name in expected} == expected

    chat.mark_read(conv, bob, 1)
    assert {one["user"]: one["read"] for one in chat.iter_receipts(conv, 1)} == {alice: 2, bob: 1}
    assert len(chat.list_receipts(conv, 1, cursor=chat.list_receipts(conv, 1, limit=1)["next"])["receipts"]) == 1

    as_client(chat, cluster, carol, {"t": "block", "user": alice}, {"t": "block", "user": bob})
    assert sorted(chat.iter_blocks(carol)) == [alice, bob]
    assert len(chat.list_blocks(carol, cursor=chat.list_blocks(carol, limit=1)["next"])["users"]) == 1


def use_keys_and_rules(chat, cluster, alice, bob, carol):
    conv = chat.open_direct(alice, bob, key="bicycle", data={"price": 250}, tags=["selling"], rules={"slow_ms": 1000})["conv"]
    assert chat.open_direct(bob, alice, key="bicycle", data="ignored") == {"conv": conv}
    assert len({conv, chat.open_direct(alice, bob, key="lamp")["conv"], chat.open_direct(alice, bob)["conv"]}) == 3
    chat.send(alice, "hi", conv=conv, push=False)
    [row] = until("the chat is listed", lambda: list(chat.iter_conversations(bob)))
    assert (row.get("with"), row["other"], row["key"]) == (None, alice, "bicycle")
    assert (row["data"], row["rules"]["slow_ms"]) == ({"price": 250}, 1000)
    chat.update_conversation(conv, data={"price": 200})
    event = list(chat.iter_events(conv))[-1]
    assert event["type"] == "dev.chatcells.conversation.updated"
    assert [event["data"][name] for name in ("key", "data", "tags")] == ["bicycle", {"price": 200}, ["selling"]]

    room = chat.create_group("News", [bob], owner=alice, rules={"send": "admin"})["conv"]
    chat.update_conversation(room, rules={"join": "open"})
    rules = chat.get_conversation(room)["rules"]
    assert (set(rules), rules["send"], rules["join"]) == (set(chatcells.models.Rules.__annotations__), "admin", "open")
    assert cluster.ask(carol, t="join", conv=room)["t"] == "ok"
    assert cluster.ask(carol, t="send", to={"conv": room}, body="hi")["name"] == "denied"
    with pytest.raises(chatcells.BadRequest):
        chat.update_conversation(room, rules={"slow": 1})


def use_streams_signals_and_meta(chat, cluster, alice, bob, carol):
    with device(cluster, bob) as reader:
        with chat.open_stream(alice, user=bob) as stream:
            stream.write("See example.org")
        conv = stream.sent["conv"]
        chat.send_signal(conv, alice, {"step": "done"})
        signal = reader.frames_until(lambda frame: frame["t"] == "signal")[-1]
    assert signal == {"t": "signal", "conv": conv, "from": alice, "data": {"step": "done"}}
    assert chat.set_meta(conv, 1, {"title": "Example"}, rev=1) == {"rev": 1}
    with pytest.raises(chatcells.Conflict):
        chat.set_meta(conv, 1, "stale", rev=0)
    assert chat.get_message(conv, 1)["meta"] == {"title": "Example"}
    chat.set_meta(conv, 1, None)
    assert "meta" not in chat.get_message(conv, 1)


def use_moderation(chat, cluster, alice, bob, carol):
    conv, later = chat.create_group("Reported", [alice, bob])["conv"], int(time.time() * 1000) + 600_000
    file = chat.upload_file(alice, "proof", b"evidence", conv=conv)["file"]
    for body, files in (("rude", [file]), ("ruder", None)):
        cseq = chat.send(alice, body, conv=conv, files=files)["cseq"]
        assert cluster.ask(bob, t="report", conv=conv, cseq=cseq, reason="abuse", comment="Look")["t"] == "ok"
    chat.delete_message(conv, 1)

    def reports(**filters):
        return {one["cseq"]: one for one in chat.iter_reports(**filters) if one["conv"] == conv}

    report = reports()[1]
    assert (report["by"], report["comment"], report["msg"]["body"], report["files"][0]["name"]) == (bob, "Look", "rude", "proof")
    assert report["id"] in [event["data"].get("report") for event in chat.iter_events(conv)]
    assert b"".join(chat.download_report_file(report["id"], file)) == b"evidence"
    assert len(chat.list_reports(cursor=chat.list_reports(limit=1)["next"], limit=1)["reports"]) == 1
    chat.resolve_report(report["id"], note="Deleted")
    assert (list(reports()), reports(state="resolved")[1]["note"]) == ([2], "Deleted")

    chat.silence(conv, alice, until=later)
    assert cluster.ask(alice, t="send", to={"conv": conv}, body="again")["name"] == "denied"
    chat.unsilence(conv, alice)
    assert cluster.ask(alice, t="send", to={"conv": conv}, body="sorry")["t"] == "ok"
    chat.ban(alice, until=later)
    chat.ban(carol)
    assert {one["user"]: one.get("until") for one in chat.iter_bans() if one["user"] in (alice, bob, carol)} == {alice: later, carol: None}
    assert len(chat.list_bans(cursor=chat.list_bans(limit=1)["next"], limit=1)["bans"]) == 1


def use_bulk_profiles_and_cells(chat, cluster, alice, bob, carol):
    profiles = [{"user": f"{bob} &+,ü", "name": "Bob"}, {"user": alice, "avatar": "https://example.org/a.png", "data": [1]}]
    stored = chat.set_profiles(profiles)["profiles"]
    assert stored == [profile | {"rev": 1} for profile in profiles]
    assert chat.get_profiles([carol, *(one["user"] for one in profiles)])["profiles"] == [{"user": carol, "rev": 0}, *stored]
    [cell] = chat.list_cells()["cells"]
    assert (cell["cell"], cell["load"]["share"]) == ("c0", 1)


def as_client(chat, cluster, user, *commands):
    """Runs commands that only a client has."""
    headers = {"Authorization": f"Bearer {chat.create_token(user)['tok']}"}
    frames = [{"id": number} | command for number, command in enumerate(commands)]
    response = httpx.post(f"{cluster.client}/v1/cmd?dev=tests", headers=headers, json={"cmds": frames}, timeout=20).json()
    assert [frame["t"] for frame in response["frames"]] == ["ok"] * len(commands), response


def test_the_sdk_uses_every_route_and_field_of_the_openapi_document(connect, cluster, monkeypatch):
    chat, requests = connect(cluster.api, cluster.key), []
    build = chat._http.build_request
    monkeypatch.setattr(chat._http, "build_request", lambda *args, **kwargs: requests.append(build(*args, **kwargs)) or requests[-1])
    users = [f"{name}/{uuid.uuid4()}" for name in ("alice", "bob", "carol")]
    for use in (use_conversations, use_imports_and_events, use_users):
        use(chat, *users)
    use_files_and_search(chat, *(f"{user}2" for user in users))
    use_tags_and_filters(chat, cluster, *(f"{user}3" for user in users))
    use_summaries_and_receipts(chat, cluster, *(f"{user}4" for user in users))
    for use in (use_keys_and_rules, use_streams_signals_and_meta, use_moderation, use_bulk_profiles_and_cells):
        use(chat, cluster, *(f"{user}/{use.__name__}" for user in users))

    document = httpx.get(f"{cluster.api}/v1/openapi.json").json()
    del document["paths"]["/v1/openapi.json"]
    used = {}
    # Signed URLs are opaque, and are the only requests without the key.
    for request in (request for request in requests if "authorization" in request.headers):
        path = request.url.raw_path.decode().split("?")[0]
        [template] = [one for one in document["paths"] if re.fullmatch(re.sub(r"\{\w+\}", "[^/]+", one), path)]
        inputs = [*request.url.params, *json.loads(request.content or "{}"), *({"idempotency-key"} & set(request.headers))]
        used.setdefault((request.method.lower(), template), set()).update(inputs)
    operations = [(method, path, operation) for path, item in document["paths"].items() for method, operation in item.items()]
    assert used == {(method, path): inputs_of(document, operation) for method, path, operation in operations}


def inputs_of(document, operation):
    names = {parameter["name"].lower() for parameter in operation.get("parameters", []) if parameter["in"] != "path"}
    return names | fields_of(document, operation.get("requestBody", {}).get("content", {}).get("application/json", {}).get("schema", {}))


def fields_of(document, schema):
    if "$ref" in schema:
        return fields_of(document, document["components"]["schemas"][schema["$ref"].split("/")[-1]])
    parts = [fields_of(document, part) for kind in ("oneOf", "anyOf", "allOf") for part in schema.get(kind, [])]
    return set(schema.get("properties", {})).union(*parts)


def test_a_wrong_key_is_unauthorized(connect, cluster):
    with pytest.raises(chatcells.Unauthorized, match="401 token"):
        connect(cluster.api, "cck_wrong").get_profile("alice")

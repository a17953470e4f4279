"""Every type of before-send call, and the verdicts' `push`, on a local cluster."""

import json

import chatcells
import pytest
from chatcells.models import HookRequest
from support import SECRET, Reply, local_cluster, mock_server, until

MANIFEST = """
apiVersion: chatcells.dev/v1alpha1
kind: ChatCluster
metadata: {name: hook}
spec:
  replicas: 1
  beforeSend:
    url: URL
    signing: {file: signing.key}
    timeoutMs: 5000
    types: [send, edit, mk, add, react, rename, upload, signal, join]
"""


@pytest.fixture(scope="module")
def hooked(tmp_path_factory):
    folder = tmp_path_factory.mktemp("hook")
    (folder / "signing.key").write_text(SECRET)
    with mock_server() as hook, mock_server() as pushes, local_cluster(folder, MANIFEST.replace("URL", hook.url), pushes) as cluster:
        with chatcells.Client(cluster.api, cluster.key) as chat:
            yield cluster, chat, hook, pushes


def test_the_hook_sees_each_type_with_its_conversation(hooked):
    cluster, chat, hook, _ = hooked
    conv = chat.create_group("Room", [], owner="alice", key="room", tags=["public"], data=[1], rules={"join": "open"})["conv"]
    chat.send("alice", "hi", conv=conv)
    hook.respond, hook.requests = lambda _: Reply(200, chatcells.reject("No")), []
    for user, command, fields in [
        ("alice", {"t": "react", "conv": conv, "cseq": 1, "key": "555", "on": True}, {"cseq": 1, "key": "555"}),
        ("alice", {"t": "rename", "conv": conv, "name": "555"}, {"name": "555"}),
        ("alice", {"t": "upload", "to": {"conv": conv}, "name": "555", "size": 3}, {"name": "555", "size": 3}),
        ("bob", {"t": "join", "conv": conv}, {}),
        ("alice", {"t": "signal", "conv": conv, "data": 555}, {"data": 555}),
    ]:
        if command["t"] == "signal":
            cluster.run(user, command)
        else:
            assert cluster.ask(user, **command)["name"] == "rejected"
        request = until("the hook is called", lambda: hook.requests).pop()
        call = chatcells.Verifier(SECRET).hook(request.body, request.headers)
        conversation = {"key": "room", "tags": ["public"], "data": [1]}
        assert call == call | {"type": command["t"], "from": user, "conv": conv, "conversation": conversation} | fields
        assert HookRequest.__required_keys__ <= set(call) <= set(HookRequest.__annotations__)


def test_a_verdict_or_the_backend_suppresses_or_overrides_a_push(hooked):
    cluster, chat, hook, pushes = hooked
    assert cluster.ask("dave", t="push.reg", provider="webhook", token="phone", text=True)["t"] == "ok"
    verdicts = [chatcells.allow(push=False), chatcells.replace("***", push={"title": "Hook", "data": {"n": 1}})]
    chat.send("silent", "hi", user="dave", push=False)
    for sender, verdict in zip(("muffled", "carol"), verdicts, strict=True):
        hook.replies = [Reply(200, verdict)]
        assert cluster.ask(sender, t="send", to={"user": "dave"}, body="rude")["t"] == "ok"
    chat.send("shop", "hi", user="dave", push={"title": "Backend", "body": "Paid"})

    def received():
        return {push["sender"]: (push["text"], push.get("data")) for push in (json.loads(request.body) for request in pushes.requests)}

    until("the last two are pushed", lambda: {"carol", "shop"} <= set(received()))
    assert received() == {"carol": ({"title": "Hook", "body": "***"}, {"n": 1}), "shop": ({"title": "Backend", "body": "Paid"}, None)}

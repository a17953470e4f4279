"""The streaming helper: against a scripted server, and on a local cluster whose replica restarts."""

import asyncio
import json
import os
import signal
import subprocess

import chatcells
import pytest
from support import Reply, device, local_cluster, problem, shown_text

MANIFEST = """
apiVersion: chatcells.dev/v1alpha1
kind: ChatCluster
metadata: {name: streams}
spec: {replicas: 1}
"""
PLACEHOLDER = Reply(200, {"conv": "c", "cseq": 7})
ACCEPTED = Reply(200, {"at": 0})


def sent_after_placeholder(server):
    """The `at` and `text` of each delta, and the body of each edit."""
    bodies = [json.loads(request.body) for request in server.requests[1:]]
    return [body["body"] if "body" in body else (body["at"], body["text"]) for body in bodies]


def test_offsets_count_bytes_and_a_gap_is_filled_from_the_expected_one(connect, server):
    server.replies = [PLACEHOLDER, ACCEPTED, ACCEPTED, problem(409, "conflict", at=2), problem(409, "conflict", at=0)]
    with connect(server.url).open_stream("bot", {"text": "…", "model": "m"}, conv="c", push={"title": "Done"}) as stream:
        assert [stream.write(piece) for piece in ("ü", "", "👋", "a", "b")] == [True] * 5
    placeholder = {"from": "bot", "to": {"conv": "c"}, "body": {"text": "…", "model": "m"}, "push": {"title": "Done"}, "stream": True}
    assert json.loads(server.requests[0].body) == placeholder
    deltas = [(0, "ü"), (2, "👋"), (6, "a"), (2, "👋a"), (0, "ü👋a"), (7, "b")]
    assert sent_after_placeholder(server) == [*deltas, {"text": "ü👋ab", "model": "m"}]


def test_a_piece_that_failed_is_sent_with_the_next(connect, server):
    # A conflict that asks for the same offset would repeat without end.
    server.replies = [PLACEHOLDER, problem(503, "unavailable"), problem(409, "conflict", at=0)]
    with connect(server.url, retries=0).open_stream("bot", conv="c") as stream:
        for piece, error in (("a", chatcells.Unavailable), ("b", chatcells.Conflict), (b"bytes", TypeError)):
            with pytest.raises(error):
                stream.write(piece)
        stream.write("c")
        stream.finish("own body")
        with pytest.raises(ValueError, match="finished"):
            stream.write("d")
    assert sent_after_placeholder(server) == [(0, "a"), (0, "ab"), (0, "abc"), "own body"]


def test_a_stream_that_has_ended_still_stores_its_text(connect, server):
    server.replies = [PLACEHOLDER, problem(409, "conflict")]
    with connect(server.url).open_stream("bot", conv="c") as stream:
        assert [stream.write("a"), stream.write("b")] == [False, False]
    assert sent_after_placeholder(server) == [(0, "a"), {"text": "ab"}]


def test_an_exception_stores_the_text_so_far_unless_that_could_replace_a_complete_one(connect, server):
    for replies, edits in [
        ([PLACEHOLDER, ACCEPTED, problem(404, "not_found")], [{"text": "a"}]),
        ([PLACEHOLDER, problem(409, "conflict")], []),
        ([Reply(200, PLACEHOLDER.body | {"dup": True})], []),
    ]:
        server.replies, server.requests = replies, []
        with pytest.raises(KeyError), connect(server.url).open_stream("bot", conv="c") as stream:
            stream.write("a")
            raise KeyError
        assert sent_after_placeholder(server) == [(0, "a"), *edits]


def test_a_cancelled_task_stores_the_text_so_far(server):
    async def write():
        async with chatcells.AsyncClient(server.url, "key") as chat, chat.open_stream("bot", conv="c") as stream:
            await stream.write("a")
            asyncio.current_task().cancel()
            await asyncio.sleep(60)

    server.replies = [PLACEHOLDER]
    with pytest.raises(asyncio.CancelledError):
        asyncio.run(write())
    assert sent_after_placeholder(server) == [(0, "a"), {"text": "a"}]


def test_a_placeholder_must_be_a_dictionary(connect, server):
    with pytest.raises(TypeError, match="dictionary"), connect(server.url).open_stream("bot", "…", conv="c"):
        pass
    assert server.requests == []


def test_readers_get_the_whole_text_after_the_leader_has_lost_it(connect, tmp_path):
    with local_cluster(tmp_path, MANIFEST) as cluster:
        chat = connect(cluster.api, cluster.key, retries=10)
        with chat.open_stream("bot", user="alice") as stream:
            conv = stream.sent["conv"]
            stream.write("Grüße ")
            status = json.loads(subprocess.check_output([os.environ["CHATCTL"], "status", "-o", "json"], cwd=cluster.folder))
            os.kill(status["cells"][0]["replicas"][0]["pid"], signal.SIGKILL)
            with pytest.raises(chatcells.Conflict) as caught:
                chat.send_delta(conv, 1, len(stream.text.encode()), "aus ")
            assert caught.value.at == 0
            with device(cluster, "alice") as alice:
                assert stream.write("aus ") and stream.write("Köln")
                frames = alice.frames_until(lambda frame: frame.get("text", "").endswith("Köln"))
            assert shown_text(frame for frame in frames if frame["t"] == "delta") == "Grüße aus Köln"
            assert chat.get_message(conv, 1)["streaming"]
        message = chat.get_message(conv, 1)
        assert (message["body"], message.get("streaming")) == ({"text": "Grüße aus Köln"}, None)
        with pytest.raises(chatcells.Conflict) as caught:
            chat.send_delta(conv, 1, 0, "late")
        assert caught.value.at is None

        with pytest.raises(chatcells.NotFound), chat.open_stream("bot", conv=conv) as stream:
            assert stream.write("Deleted")
            chat.delete_message(conv, stream.sent["cseq"])
            stream.write(" meanwhile")
        assert stream.text == "Deleted meanwhile"

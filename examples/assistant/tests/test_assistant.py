"""Runs the example against a local cluster, and watches its answers on a connected device."""

import os
import runpy
import subprocess
import sys
from pathlib import Path

import chatcells
import pytest
from support import device, local_cluster, shown_text, until

EXAMPLE = Path(__file__).parent.parent
ASSISTANT = runpy.run_path(EXAMPLE / "assistant.py")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with local_cluster(tmp_path_factory.mktemp("assistant"), (EXAMPLE / "cluster.yaml").read_text()) as cluster:
        environment = os.environ | {"CHAT_API": cluster.api, "CHAT_API_KEY": cluster.key}
        with subprocess.Popen([sys.executable, EXAMPLE / "assistant.py"], env=environment) as assistant:
            try:
                yield cluster
            finally:
                assistant.terminate()


@pytest.fixture
def chat(cluster):
    with chatcells.Client(cluster.api, cluster.key) as chat:
        yield chat


def ask(cluster, user, body, to="assistant"):
    return cluster.ask(user, t="send", to={"user": to}, body=body)["conv"]


def answers(chat, conv):
    return [one["body"]["text"] for one in chat.iter_messages(conv) if one["from"] == "assistant" and not one.get("streaming")]


def test_an_answer_arrives_word_by_word_and_is_stored_once(cluster, chat):
    expected = ASSISTANT["ANSWERS"]["ship"]
    with device(cluster, "alice") as alice:
        conv = ask(cluster, "alice", {"text": "What does Shipping cost?"})
        frames = alice.frames_until(lambda frame: frame.get("k") == "edit")
    deltas = [frame for frame in frames if frame["t"] == "delta"]
    assert len(deltas) > 10 and expected.startswith(shown_text(deltas)) and "€" in shown_text(deltas)
    assert [frame.get("streaming") for frame in frames if frame.get("k") == "msg"] == [None, True]
    assert frames[-1]["body"] == {"text": expected}
    assert (answers(chat, conv), chat.get_message(conv, 2)["rev"]) == ([expected], 1)


def test_a_repeated_event_does_not_cause_a_second_answer(cluster, chat):
    conv = ask(cluster, "bob", "Hello")
    until("the answer is stored", lambda: answers(chat, conv))
    ASSISTANT["answer"](chat, chat.get_message(conv, 1))
    assert (answers(chat, conv), chat.get_conversation(conv)["head"]) == ([ASSISTANT["FALLBACK"]], 2)


def test_it_continues_after_messages_that_it_cannot_or_should_not_answer(cluster, chat):
    private = ask(cluster, "carol", "Can I return it?", to="dave")
    assert cluster.ask("erin", t="block", user="assistant")["t"] == "ok"
    blocked = chat.send("erin", "Hello", user="assistant")["conv"]
    conv = ask(cluster, "carol", {"text": 7})
    ask(cluster, "carol", "Can I return it?")
    until("both are answered", lambda: answers(chat, conv) == [ASSISTANT["FALLBACK"], ASSISTANT["ANSWERS"]["return"]])
    assert answers(chat, private) == answers(chat, blocked) == []

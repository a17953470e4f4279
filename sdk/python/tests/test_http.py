"""Retries, errors, paths, iterators and TLS, against a scripted server."""

import json
import ssl
import time

import chatcells
import pytest
import trustme
from support import Reply, mock_server, problem


@pytest.fixture(autouse=True)
def short_backoff(monkeypatch):
    monkeypatch.setattr(chatcells._call, "BACKOFF_FIRST_S", 0.001)


def test_retries_send_the_same_key_and_bytes_and_wait_as_requested(connect, server):
    server.replies = [Reply(0), Reply(502, b"<html>"), problem(503, "unavailable", {"Retry-After": "1"}), Reply(200, {"cseq": 1})]
    chat = connect(server.url)
    assert chat.send("alice", "hi", user="bob") == {"cseq": 1}
    assert len({(request.headers["idempotency-key"], request.body) for request in server.requests}) == 1
    assert server.requests[3].at - server.requests[2].at >= 1
    chat.send("alice", "hi", user="bob")
    assert server.requests[4].headers["idempotency-key"] != server.requests[0].headers["idempotency-key"]


def test_a_call_that_runs_out_of_retries_reports_its_key(connect, server):
    server.respond = lambda _: problem(503, "unavailable")
    with pytest.raises(chatcells.Unavailable) as caught:
        connect(server.url, retries=2).send("alice", "hi", user="bob")
    assert [request.headers["idempotency-key"] for request in server.requests] == [caught.value.idempotency_key] * 3


def test_a_silent_server_times_out(connect, server):
    server.respond = lambda _: time.sleep(0.3) or Reply(0)
    with pytest.raises(chatcells.TransportError) as caught:
        connect(server.url, timeout=0.05, retries=0).get_profile("alice")
    assert caught.value.temp and "Timeout" in type(caught.value.__cause__).__name__


def test_errors_are_typed_and_not_repeated_without_a_chance(connect, server):
    chat = connect(server.url)
    for reply, kind, fields in [
        (problem(409, "conflict", head=7), chatcells.Conflict, {"name": "conflict", "detail": "why", "head": 7, "temp": False}),
        (problem(403, "scope"), chatcells.Forbidden, {"name": "scope", "status": 403}),
        (problem(429, "slow_down", {"Retry-After": "3600"}), chatcells.RateLimited, {"retry_after": 3600, "temp": True}),
        (Reply(307, b"", {"Location": "/elsewhere"}), chatcells.ApiError, {"status": 307, "name": "unknown"}),
        (Reply(200, b"<html>"), chatcells.TransportError, {"temp": False}),
    ]:
        server.replies, server.requests = [reply], []
        with pytest.raises(kind) as caught:
            chat.get_profile("alice")
        assert {name: getattr(caught.value, name) for name in fields} == fields
        assert len(server.requests) == 1


def test_a_deletion_whose_response_was_lost_succeeds(connect, server):
    chat = connect(server.url)
    server.replies = [Reply(0), problem(404, "not_found"), problem(429, "slow_down"), problem(404, "not_found")]
    chat.delete_group("c")
    with pytest.raises(chatcells.NotFound):
        chat.delete_group("c")


def test_ids_survive_in_paths(connect, server):
    chat = connect(server.url + "/prefix/")
    encoded = {".": "%2E", "..": "%2E%2E", "a/../b": "a%2F..%2Fb", "%2E?#+ ü": "%252E%3F%23%2B%20%C3%BC"}
    for user in encoded:
        chat.get_profile(user)
    assert [request.path for request in server.requests] == [f"/prefix/v1/users/{text}/profile" for text in encoded.values()]


def test_invalid_arguments_are_refused_before_a_request(connect, server):
    chat = connect(server.url)
    for call, text in [
        (lambda: chat.get_profile(""), "empty"),
        (lambda: chat.ban(None), "NoneType"),
        (lambda: chat.add_members("c", "bob"), "list of user IDs"),
        (lambda: chat.set_tags("c", "vip"), "list of tags"),
        (lambda: chat.get_profiles("bob"), "list of user IDs"),
        (lambda: chat.send("alice", "hi"), "conv or user"),
        (lambda: chat.send("alice", float("nan"), user="bob"), "JSON"),
        (lambda: chat.send("alice", "hi", user="bob", idempotency_key="a\r\nb"), "idempotency_key"),
        (lambda: connect("127.0.0.1:8090"), "url"),
        (lambda: connect(server.url, "a\nb"), "key"),
    ]:
        with pytest.raises((ValueError, TypeError), match=text):
            call()
    assert server.requests == []


def test_group_data_is_kept_unless_passed(connect, server):
    chat = connect(server.url)
    chat.update_group("c", name="n")
    chat.update_group("c", data=None)
    assert [json.loads(request.body) for request in server.requests] == [{"name": "n"}, {"data": None}]


def test_only_a_null_cursor_ends_a_list(connect, server):
    pages = [([{"user": "a"}], "x&y"), ([], "z"), ([{"user": "b"}], None)]
    server.replies = [Reply(200, {"members": members, "next": cursor}) for members, cursor in pages]
    assert [member["user"] for member in connect(server.url).iter_members("c")] == ["a", "b"]
    assert server.requests[1].path == "/v1/conversations/c/members?cursor=x%26y&limit=100"


def test_filters_are_repeated_on_every_page(connect, server):
    chat = connect(server.url)
    for field, items, query in [
        ("convs", lambda: chat.iter_conversations("u", tag="a&b", archived=False), "users/u/conversations?tag=a%26b&archived=false"),
        ("convs", lambda: chat.iter_conversations("u", unread=True, kind="group"), "users/u/conversations?unread=true&kind=group"),
        ("convs", lambda: chat.iter_find_conversations(tag="t"), "conversations?tag=t"),
        ("reports", lambda: chat.iter_reports(state="resolved"), "reports?state=resolved"),
        ("receipts", lambda: chat.iter_receipts("c", 7), "conversations/c/receipts?cseq=7"),
    ]:
        server.replies, server.requests = [Reply(200, {field: [], "next": "x"}), Reply(200, {field: ["last"], "next": None})], []
        assert list(items()) == ["last"]
        assert [request.path for request in server.requests] == [f"/v1/{query}&limit=100", f"/v1/{query}&cursor=x&limit=100"]


def test_history_and_replay_continue_where_a_page_ended(connect, server):
    chat = connect(server.url)
    server.replies = [Reply(200, {"msgs": [{"cseq": cseq}], "more": cseq < 5}) for cseq in (4, 5)]
    server.replies += [Reply(200, {"events": [], "eseq": 9, "more": True}), Reply(200, {"events": [{"id": 1}], "eseq": 10, "more": False})]
    assert (list(chat.iter_messages("c")), list(chat.iter_events("c"))) == ([{"cseq": 4}, {"cseq": 5}], [{"id": 1}])
    assert [request.path.split("?")[1].split("&")[0] for request in server.requests] == ["after=0", "after=4", "since=0", "since=9"]


def test_the_pull_loop_acknowledges_only_what_was_processed(connect, server):
    batches = [{"events": [{"id": 1}, {"id": 2}], "ack": "first"}, {}, {"events": []}, {"events": [{"id": 3}], "ack": "second"}]
    server.replies = [Reply(200, batch) for batch in batches]
    events = connect(server.url).consume("crm")
    assert ([next(events)["id"], next(events)["id"]], len(server.requests)) == ([1, 2], 1)
    assert next(events)["id"] == 3
    events.close()
    assert [json.loads(request.body).get("ack") for request in server.requests] == [None, "first", None, None]


def test_an_export_is_split_at_line_feeds_and_fails_if_it_breaks_off(connect, server):
    chat, line = connect(server.url), '{"body":"a\u2028b"}\n'.encode()
    server.replies = [problem(503, "unavailable"), Reply(200, line * 2)]
    assert list(chat.export_user("alice")) == [{"body": "a\u2028b"}] * 2
    for broken in (Reply(200, line, {"Content-Length": "999"}), Reply(200, line + b'{"bo')):
        server.replies = [broken]
        records = chat.export_user("alice")
        assert next(records) == {"body": "a\u2028b"}
        with pytest.raises(chatcells.TransportError):
            next(records)


def test_a_private_ca_is_trusted_only_when_given(connect, tmp_path):
    ca, context = trustme.CA(), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    ca.issue_cert("127.0.0.1").configure_cert(context)
    ca.cert_pem.write_to_path(tmp_path / "ca.pem")
    with mock_server(context) as server:
        with pytest.raises(chatcells.TransportError, match="CERTIFICATE_VERIFY_FAILED") as caught:
            connect(server.url).unban("alice")
        assert not caught.value.temp
        connect(server.url, "key\n", ca_file=tmp_path / "ca.pem").unban("alice")
        assert [request.headers["authorization"] for request in server.requests] == ["Bearer key"]

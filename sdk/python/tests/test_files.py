"""Uploads, downloads and search pages, against a scripted server."""

import asyncio
import io
import json
import tempfile
import tracemalloc

import chatcells
import pytest
from support import Reply, mock_server

URL = "/v1/files/c/f?exp=1&sig=secret"
RESERVED = Reply(200, {"conv": "c", "file": "f", "url": URL, "exp": 1})
UPLOADED = Reply(200, {"file": "f", "size": 5, "type": "application/octet-stream", "sha256": "00"})
LINK = Reply(200, {"file": "f", "name": "a", "size": 5, "type": "application/octet-stream", "url": URL, "exp": 1})
BUSY = Reply(503, {"name": "unavailable", "temp": True})


@pytest.fixture(autouse=True)
def short_backoff(monkeypatch):
    monkeypatch.setattr(chatcells._call, "BACKOFF_FIRST_S", 0.001)


def test_a_retried_upload_reads_the_file_again_and_does_not_send_the_key(connect, server):
    server.replies = [RESERVED, BUSY, Reply(0), UPLOADED]
    with tempfile.NamedTemporaryFile() as file:
        file.write(b"skip hello")
        file.seek(5)
        result = connect(server.url + "/prefix").upload_file("alice", "a.txt", file, user="bob")
    assert result == UPLOADED.body | {"conv": "c", "name": "a.txt"}
    reserve, *puts = server.requests
    assert json.loads(reserve.body) == {"from": "alice", "to": {"user": "bob"}, "name": "a.txt", "size": 5}
    assert [(put.path, put.body, "authorization" in put.headers) for put in puts] == [("/prefix" + URL, b"hello", False)] * 3


def test_an_iterator_is_sent_once_and_errors_do_not_show_the_signature(connect, server):
    server.replies = [Reply(0)]
    with pytest.raises(chatcells.TransportError) as caught:
        connect(server.url).put_file(URL, iter([b"hel", b"lo"]), size=5)
    assert [request.body for request in server.requests] == [b"hello"]
    assert caught.value.temp and "secret" not in str(caught.value)


def test_the_async_client_uploads_an_asynchronous_iterator(server):
    async def chunks():
        yield b"hel"
        yield b"lo"

    async def upload():
        async with chatcells.AsyncClient(server.url, "key") as chat:
            await chat.put_file(URL, chunks(), size=5)

    asyncio.run(upload())
    assert [request.body for request in server.requests] == [b"hello"]


def test_content_of_the_wrong_kind_or_size_is_refused(connect, server):
    chat, server.respond = connect(server.url), lambda _: Reply(0)
    for call, text in [
        (lambda: chat.put_file(URL, "path/to/file"), "binary mode"),
        (lambda: chat.put_file(URL, io.StringIO("text")), "binary mode"),
        (lambda: chat.put_file(URL, iter([b"x"])), "pass size"),
        (lambda: chat.put_file(URL, b"hello", size=4), "has 5 bytes"),
        (lambda: chat.put_file(URL, iter([b"hello"]), size=4), "has more bytes"),
        (lambda: chat.put_file(URL, iter([b"hello"]), size=6), "has 5 bytes"),
        (lambda: chat.put_file(server.url + URL, b"hello"), "path and query"),
        (lambda: chat.send("alice", "hi", user="bob", files="f"), "list of file IDs"),
    ]:
        with pytest.raises((ValueError, TypeError), match=text):
            call()


def test_a_download_follows_a_redirect_without_the_key(connect, server):
    with mock_server() as store:
        server.replies = [LINK, BUSY, Reply(307, b"", {"Location": f"{store.url}/object?signed"})]
        store.replies = [Reply(206, b"llo")]
        assert b"".join(connect(server.url).download_file("c", "f", start=2)) == b"llo"
    assert ["authorization" in request.headers for request in server.requests + store.requests] == [True, False, False, False]
    assert (store.requests[0].path, store.requests[0].headers["range"]) == ("/object?signed", "bytes=2-")


def test_a_reported_file_needs_the_key_but_the_file_store_does_not_get_it(connect, server):
    with mock_server() as store:
        server.replies, store.replies = [Reply(307, b"", {"Location": f"{store.url}/object?signed"})], [Reply(200, b"hello")]
        assert b"".join(connect(server.url).download_report_file("r", "f")) == b"hello"
    assert ["authorization" in request.headers for request in server.requests + store.requests] == [True, False]


def test_a_download_fails_if_it_breaks_off_or_starts_elsewhere(connect, server):
    chat = connect(server.url)
    for start, reply in [(0, Reply(200, b"hel", {"Content-Length": "5"})), (2, Reply(200, b"hello"))]:
        server.replies = [LINK, reply]
        with pytest.raises(chatcells.TransportError):
            list(chat.download_file("c", "f", start=start))


def test_a_download_is_not_held_in_memory(connect, server):
    chat, size = connect(server.url), 32 << 20
    server.replies = [LINK, Reply(200, bytes(size))]
    tracemalloc.start()
    try:
        assert sum(map(len, chat.download_file("c", "f"))) == size
        assert tracemalloc.get_traced_memory()[1] < size / 4
    finally:
        tracemalloc.stop()


def test_a_search_keeps_its_filters_and_continues_after_an_empty_page(connect, server):
    server.replies = [Reply(200, {"msgs": [], "next": "x"}), Reply(200, {"msgs": [{"cseq": 1}], "next": None})]
    assert list(connect(server.url).iter_search_user("bob", "a&b", sender="alice")) == [{"cseq": 1}]
    assert server.requests[1].path == "/v1/users/bob/search?q=a%26b&cursor=x&limit=100&from=alice"


@pytest.mark.parametrize("method", ["iter_search_user", "iter_search_conversation"])
def test_a_search_reports_an_incomplete_page_also_an_empty_one(connect, server, method):
    server.replies = [Reply(200, {"msgs": [], "next": "x", "incomplete": True}), Reply(200, {"msgs": [{"cseq": 1}], "next": None})]
    calls = []
    found = list(getattr(connect(server.url), method)("id", "a", on_incomplete=lambda: calls.append(True)))
    assert (found, calls) == ([{"cseq": 1}], [True])

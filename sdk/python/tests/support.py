"""What the tests of the SDK and of the examples share: a scripted HTTP server, and a local cluster with its clients, all on loopback."""

import json
import os
import subprocess
import threading
import time
import uuid
from contextlib import contextmanager
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import chatcells
import httpx
import pytest

SECRET = "whsec_" + "c2VjcmV0" * 4
OTHER_SECRET = "whsec_" + "b3RoZXIh" * 4 + "IQ=="


@dataclass
class Request:
    method: str
    path: str
    headers: dict[str, str]
    body: bytes
    at: float


@dataclass
class Reply:
    """A `body` that is not bytes is sent as JSON. A `status` of 0 closes the connection without a response."""

    status: int = 200
    body: object = field(default_factory=dict)
    headers: dict[str, str] = field(default_factory=dict)


def problem(status, name, headers=None, **fields):
    return Reply(status, {"status": status, "name": name, "detail": "why", "temp": status in (429, 503)} | fields, headers or {})


class Handler(BaseHTTPRequestHandler):
    def handle_request(self):
        headers = {name.lower(): value for name, value in self.headers.items()}
        request = Request(self.command, self.path, headers, self.rfile.read(int(headers.get("content-length", 0))), time.monotonic())
        self.server.requests.append(request)
        reply = self.server.replies.pop(0) if self.server.replies else self.server.respond(request)
        if reply.status:
            body = reply.body if isinstance(reply.body, bytes) else json.dumps(reply.body).encode()
            self.send_response(reply.status)
            for name, value in ({"Content-Length": str(len(body))} | reply.headers).items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body)

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = handle_request

    def log_message(self, *_):
        pass


@contextmanager
def mock_server(tls=None):
    """Records `requests`. It responds with the queued `replies`, and then with the result of `respond`."""
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        server.url = f"{'https' if tls else 'http'}://127.0.0.1:{server.server_port}"
        server.requests, server.replies, server.respond = [], [], lambda _: Reply()
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()


def until(what, condition):
    deadline = time.monotonic() + 60
    while not (result := condition()):
        assert time.monotonic() < deadline, f"timed out waiting until {what}"
        time.sleep(0.1)
    return result


@dataclass
class Cluster:
    folder: Path
    api: str
    client: str
    key: str
    token_key: str

    def authorization(self, user):
        return {"Authorization": f"Bearer {chatcells.sign_token(self.token_key, user)}"}

    def run(self, user, command):
        """Sends one frame of the client protocol as this user, and returns the responses."""
        response = httpx.post(f"{self.client}/v1/cmd?dev=test", headers=self.authorization(user), json={"cmds": [command]}, timeout=30)
        return response.json()["frames"]

    def ask(self, user, /, **command):
        return self.run(user, {"id": 1, "mid": str(uuid.uuid4()), **command})[0]


class Device:
    def __init__(self, lines):
        self._frames = (json.loads(line.removeprefix("data:")) for line in lines if line.startswith("data:"))

    def frames_until(self, is_last):
        frames = []
        while not (frames and is_last(frames[-1])):
            frames.append(next(self._frames))
        return frames


@contextmanager
def device(cluster, user):
    """A connected device of this user, which has caught up."""

    def lines():
        # Keepalives would let a read wait without end.
        deadline = time.monotonic() + 120
        for line in response.iter_lines():
            assert time.monotonic() < deadline, "the device has waited too long"
            yield line

    with httpx.stream("GET", f"{cluster.client}/v1/sse?dev=reader", headers=cluster.authorization(user), timeout=60) as response:
        connected = Device(lines())
        connected.frames_until(lambda frame: frame["t"] == "live")
        yield connected


def shown_text(deltas):
    """What a client displays after these frames, which can overlap."""
    text = b""
    for delta in deltas:
        if delta["at"] <= len(text):
            text += delta["text"].encode()[len(text) - delta["at"] :]
    return text.decode()


@contextmanager
def local_cluster(folder, manifest, pushes=None):
    """`pushes` is a `mock_server` that receives the notifications of the provider `webhook`."""
    chatctl = os.environ.get("CHATCTL") or pytest.skip("CHATCTL is not set")
    (folder / "cluster.yaml").write_text(manifest)
    command = [chatctl, "up", "--file", "cluster.yaml", "--listen", "127.0.0.1:0"]
    if pushes:
        (folder / "push.json").write_text(json.dumps({"webhook": {"url": pushes.url, "secret": SECRET}}))
        command += ["--push", "push.json"]

    def status():
        assert up.poll() is None, (folder / "up.log").read_text()
        result = subprocess.run([chatctl, "status", "-o", "json"], cwd=folder, capture_output=True)
        return result.returncode == 0 and json.loads(result.stdout)

    with open(folder / "up.log", "w") as log, subprocess.Popen(command, cwd=folder, stdout=log, stderr=log) as up:
        try:
            replica = until("the cluster is ready", status)["cells"][0]["replicas"][0]
            key = subprocess.check_output([chatctl, "keys", "create", "tests"], cwd=folder, text=True)
            with chatcells.Client(replica["api"], key, retries=10) as chat:
                until("the subscriptions are active", lambda: all(one["active"] for one in chat.list_subscriptions()["subscriptions"]))
            yield Cluster(folder, replica["api"], f"http://{replica['client']}", key, (folder / ".chatcells/token.key").read_text())
        finally:
            up.terminate()

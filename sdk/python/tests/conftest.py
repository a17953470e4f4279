"""Runs each test that uses `connect` once with each client."""

import asyncio
import inspect
from contextlib import AbstractAsyncContextManager

import chatcells
import pytest
from support import mock_server


class Awaited:
    """Gives an `AsyncClient` the interface of a `Client`, and likewise its streams."""

    def __init__(self, target, runner):
        self._target, self._runner = target, runner

    def __getattr__(self, name):
        def call(*args, **kwargs):
            result = attribute(*args, **kwargs)
            if isinstance(result, AbstractAsyncContextManager):
                return Awaited(result, self._runner)
            return self._items(result) if inspect.isasyncgen(result) else self._runner.run(result)

        attribute = getattr(self._target, name)
        return call if callable(attribute) else attribute

    def __enter__(self):
        return Awaited(self._runner.run(self._target.__aenter__()), self._runner)

    def __exit__(self, *error):
        return self._runner.run(self._target.__aexit__(*error))

    def _items(self, items):
        async def advance():
            return await anext(items, None)

        while (item := self._runner.run(advance())) is not None:
            yield item

    def close(self):
        self.aclose()


@pytest.fixture(params=["sync", "async"])
def connect(request):
    clients = []

    def open_client(url, key="key", **options):
        is_sync = request.param == "sync"
        clients.append(chatcells.Client(url, key, **options) if is_sync else Awaited(chatcells.AsyncClient(url, key, **options), runner))
        return clients[-1]

    with asyncio.Runner() as runner:
        yield open_client
        for client in clients:
            client.close()


@pytest.fixture
def server():
    with mock_server() as server:
        yield server

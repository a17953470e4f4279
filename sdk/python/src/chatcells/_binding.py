"""Decorators that let one definition of a route serve both clients, with exact types for each.

A `route` returns a `Call`. A `flow` is a generator that yields each `Call` whose response it needs, and each `Item` for the caller.
"""

import functools
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Callable, Coroutine, Generator, Iterator
from dataclasses import dataclass
from typing import Any, Concatenate, overload

from ._call import Call


@dataclass(frozen=True)
class Item[T]:
    value: T


type Flow[T] = Generator[Call[Any] | Item[T], Any]


class Blocking(ABC):
    @abstractmethod
    def _send(self, call: Call[Any]) -> Any: ...

    def _iterate[T](self, steps: Flow[T]) -> Iterator[T]:
        response = None
        while (step := _advance(steps, response)) is not None:
            if isinstance(step, Item):
                yield step.value
            response = self._send(step) if isinstance(step, Call) else None


class Awaiting(ABC):
    @abstractmethod
    async def _send(self, call: Call[Any]) -> Any: ...

    async def _iterate[T](self, steps: Flow[T]) -> AsyncIterator[T]:
        response = None
        while (step := _advance(steps, response)) is not None:
            if isinstance(step, Item):
                yield step.value
            response = await self._send(step) if isinstance(step, Call) else None


def _advance[T](steps: Flow[T], response: Any) -> Call[Any] | Item[T] | None:
    try:
        return steps.send(response)
    except StopIteration:
        return None


def _bind(define: Callable[..., Any], client: Blocking | Awaiting, run: Callable[[Any], Any]) -> Callable[..., Any]:
    method = define.__get__(client)
    return functools.wraps(method)(lambda *args, **kwargs: run(method(*args, **kwargs)))


class route[**P, T]:
    def __init__(self, define: Callable[Concatenate[Any, P], Call[T]]) -> None:
        self._define = define

    @overload
    def __get__(self, client: Blocking, owner: type) -> Callable[P, T]: ...
    @overload
    def __get__(self, client: Awaiting, owner: type) -> Callable[P, Coroutine[Any, Any, T]]: ...
    @overload
    def __get__(self, client: None, owner: type) -> Callable[Concatenate[Any, P], Call[T]]: ...
    def __get__(self, client: Blocking | Awaiting | None, owner: type) -> Any:
        return self._define if client is None else _bind(self._define, client, client._send)


class flow[**P, T]:
    def __init__(self, define: Callable[Concatenate[Any, P], Flow[T]]) -> None:
        self._define = define

    @overload
    def __get__(self, client: Blocking, owner: type) -> Callable[P, Iterator[T]]: ...
    @overload
    def __get__(self, client: Awaiting, owner: type) -> Callable[P, AsyncIterator[T]]: ...
    @overload
    def __get__(self, client: None, owner: type) -> Callable[Concatenate[Any, P], Flow[T]]: ...
    def __get__(self, client: Blocking | Awaiting | None, owner: type) -> Any:
        return self._define if client is None else _bind(self._define, client, client._iterate)

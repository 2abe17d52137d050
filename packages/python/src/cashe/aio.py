"""The client for asyncio. Its methods work like those of `cashe.Client`."""

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence
from contextlib import aclosing
from typing import TYPE_CHECKING

import grpc.aio

from ._cache import CACHE_TIMEOUT_SECONDS, Load
from ._channel import PROBE, AsyncChannel
from ._errors import CasheError
from ._nodes import Nodes, Options, is_forked
from ._watch import RESUME_SECONDS, Resumption
from .v1.kv_pb2 import WatchRequest, WatchResponse
from .v1.services import AsyncServices

if TYPE_CHECKING:
    from typing_extensions import Unpack

__all__ = ["Client", "connect"]


async def connect(url: str | None = None, **options: "Unpack[Options]") -> "Client":
    """Like `cashe.connect`. The client belongs to the running event loop."""
    nodes = Nodes(url, options, grpc.aio)
    client = Client(nodes)
    try:
        await AsyncChannel(nodes).call(*PROBE)
    except BaseException as error:
        await client.close()
        nodes.explain(error)
        raise
    return client


class Client(AsyncServices):
    def __init__(self, nodes: Nodes) -> None:
        self._channel = AsyncChannel(nodes)
        super().__init__(self._channel)
        self._nodes = nodes

    async def cached(
        self,
        key: str,
        load: Callable[[], Awaitable[bytes]],
        *,
        ttl: float,
        tags: Sequence[str] = (),
    ) -> bytes:
        query = Load(key, ttl, tags)
        try:
            entry = await self.kv.Get(query.get, timeout=CACHE_TIMEOUT_SECONDS)
        except CasheError as error:
            if not error.temporary:
                raise
            query.report(error)
            return query.checked(await load())
        if entry.found:
            return entry.value
        value = query.checked(await load())
        try:
            await self.kv.Set(query.set(entry, value), timeout=CACHE_TIMEOUT_SECONDS)
        except CasheError as error:
            query.report(error)
        return value

    async def watch(self, request: WatchRequest) -> AsyncGenerator[WatchResponse, None]:
        resumption = Resumption(request)
        while not self._nodes.is_closed:
            try:
                async with aclosing(self.kv.Watch(resumption.next_request())) as responses:
                    async for response in responses:
                        resumption.note(response)
                        yield response
            except CasheError as error:
                if not (self._nodes.is_closed or resumption.continues_after(error)):
                    raise
            await asyncio.sleep(RESUME_SECONDS)

    async def close(self) -> None:
        if not is_forked():
            await self._channel.close()

    async def __aenter__(self) -> "Client":
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

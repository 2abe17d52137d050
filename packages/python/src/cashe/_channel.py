"""Sends the generated stubs' calls, blocking or with asyncio."""

import asyncio
import time
from collections.abc import AsyncGenerator, Generator
from contextlib import suppress
from typing import TypeVar

import grpc
from google.protobuf.empty_pb2 import Empty
from google.protobuf.message import Message

from ._attempts import Attempts
from ._errors import CasheError, closed_error, error_of
from ._nodes import Metadata, Nodes

Response = TypeVar("Response", bound=Message)

CONNECT_SECONDS = 10.0
# Any response shows that the address and the certificates are right.
PROBE = ("/grpc.health.v1.Health/Check", Empty(), Empty, CONNECT_SECONDS, ())


class Channel:
    def __init__(self, nodes: Nodes) -> None:
        self._nodes = nodes

    def call(
        self,
        path: str,
        request: Message,
        kind: type[Response],
        timeout: float | None,
        metadata: Metadata,
    ) -> Response:
        attempts = Attempts(self._nodes, path, request, timeout, metadata)
        data = request.SerializeToString()
        while True:
            channel, options = attempts.next()
            try:
                return kind.FromString(channel.unary_unary(path)(data, **options))
            except grpc.RpcError as failure:
                self.pause(attempts.delay_after(error_of(failure)))

    def pause(self, seconds: float) -> None:
        """Waits between attempts. grpcio reconnects promptly only while some call is pending."""
        end = time.monotonic() + seconds
        if seconds > 0:
            # A closed channel raises ValueError.
            with suppress(grpc.RpcError, ValueError):
                probe = self._nodes.channels[self._nodes.current].unary_unary(PROBE[0])
                probe(b"", timeout=seconds, wait_for_ready=True)
            time.sleep(max(0, end - time.monotonic()))

    def stream(
        self,
        path: str,
        request: Message,
        kind: type[Response],
        timeout: float | None,
        metadata: Metadata,
    ) -> Generator[Response, None, None]:
        node, metadata = self._nodes.current, self._nodes.metadata(metadata)
        method = self._nodes.channels[node].unary_stream(path)
        call = method(request.SerializeToString(), timeout=timeout, metadata=metadata)
        try:
            for data in call:
                yield kind.FromString(data)
                self._nodes.check()
        except grpc.RpcError as failure:
            raise _stream_error(self._nodes, node, failure) from None
        finally:
            call.cancel()


class AsyncChannel:
    def __init__(self, nodes: Nodes) -> None:
        self._nodes = nodes
        self._streams: set[grpc.aio.Call] = set()

    async def close(self) -> None:
        self._nodes.is_closed = True
        # Closing an asyncio channel ends only its unary calls.
        for call in self._streams.copy():
            call.cancel()
        for channel in self._nodes.channels:
            await channel.close()

    async def call(
        self,
        path: str,
        request: Message,
        kind: type[Response],
        timeout: float | None,
        metadata: Metadata,
    ) -> Response:
        attempts = Attempts(self._nodes, path, request, timeout, metadata)
        data = request.SerializeToString()
        while True:
            channel, options = attempts.next()
            try:
                return kind.FromString(await channel.unary_unary(path)(data, **options))
            except grpc.RpcError as failure:
                await asyncio.sleep(attempts.delay_after(error_of(failure)))
            except asyncio.CancelledError:
                # Closing a channel cancels its calls, although nobody has cancelled their tasks.
                self._nodes.check()
                raise

    async def stream(
        self,
        path: str,
        request: Message,
        kind: type[Response],
        timeout: float | None,
        metadata: Metadata,
    ) -> AsyncGenerator[Response, None]:
        node, metadata = self._nodes.current, self._nodes.metadata(metadata)
        method = self._nodes.channels[node].unary_stream(path)
        call = method(request.SerializeToString(), timeout=timeout, metadata=metadata)
        self._streams.add(call)
        try:
            async for data in call:
                yield kind.FromString(data)
        except grpc.RpcError as failure:
            raise _stream_error(self._nodes, node, failure) from None
        except asyncio.CancelledError:
            self._nodes.check()
            raise
        finally:
            self._streams.discard(call)
            call.cancel()


def _stream_error(nodes: Nodes, node: int, failure: grpc.RpcError) -> CasheError:
    if nodes.is_closed:
        return closed_error()
    error = error_of(failure)
    if error.temporary or error.code == "RESOURCE_EXHAUSTED":
        nodes.leave(node)
    return error

"""Sends the generated stubs' calls, blocking or with asyncio."""

import asyncio
import time
from collections.abc import AsyncGenerator, Generator
from contextlib import AsyncExitStack, ExitStack, suppress
from typing import TypeVar

import grpc
from google.protobuf.empty_pb2 import Empty
from google.protobuf.message import Message

from ._attempts import Attempts
from ._errors import CasheError, closed_error, error_of
from ._nodes import Link, Metadata, Nodes
from ._silence import Silence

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
            link, options = attempts.next()
            try:
                return kind.FromString(link.channel.unary_unary(path)(data, **options))
            except grpc.RpcError as failure:
                delay = attempts.delay_after(link, error_of(failure))
            finally:
                self._release(link)
            self.pause(delay)

    def _release(self, link: Link) -> None:
        if self._nodes.release(link):
            link.channel.close()

    def pause(self, seconds: float) -> None:
        """Waits between attempts. grpcio reconnects promptly only while some call is pending."""
        end = time.monotonic() + seconds
        if seconds > 0:
            link = self._nodes.take()
            try:
                # A closed channel raises ValueError.
                with suppress(grpc.RpcError, ValueError):
                    link.channel.unary_unary(PROBE[0])(b"", timeout=seconds, wait_for_ready=True)
            finally:
                self._release(link)
            time.sleep(max(0, end - time.monotonic()))

    def stream(
        self,
        path: str,
        request: Message,
        kind: type[Response],
        timeout: float | None,
        metadata: Metadata,
    ) -> Generator[Response, None, None]:
        data, metadata = request.SerializeToString(), self._nodes.metadata(metadata)
        with ExitStack() as cleanup:
            link = self._nodes.take()
            cleanup.callback(self._release, link)
            call = link.channel.unary_stream(path)(data, timeout=timeout, metadata=metadata)
            cleanup.callback(call.cancel)
            silence = Silence(path, call)
            cleanup.callback(silence.stop)
            silence.start_thread()
            try:
                for data in call:
                    silence.note_response()
                    yield kind.FromString(data)
                    self._nodes.check()
                    silence.is_waiting = True
            except grpc.RpcError as failure:
                error = _silence_error() if silence.has_cancelled else error_of(failure)
                raise _stream_error(self._nodes, link, error) from None


class AsyncChannel:
    def __init__(self, nodes: Nodes) -> None:
        self._nodes = nodes
        self._streams: set[grpc.aio.Call] = set()

    async def close(self) -> None:
        channels = self._nodes.close()
        # Closing an asyncio channel ends only its unary calls.
        for call in self._streams.copy():
            call.cancel()
        for channel in channels:
            await channel.close()

    async def _release(self, link: Link) -> None:
        if self._nodes.release(link):
            await link.channel.close()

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
            link, options = attempts.next()
            try:
                return kind.FromString(await link.channel.unary_unary(path)(data, **options))
            except grpc.RpcError as failure:
                delay = attempts.delay_after(link, error_of(failure))
            except asyncio.CancelledError:
                # Closing a channel cancels its calls, although nobody has cancelled their tasks.
                self._nodes.check()
                raise
            finally:
                await self._release(link)
            await asyncio.sleep(delay)

    async def stream(
        self,
        path: str,
        request: Message,
        kind: type[Response],
        timeout: float | None,
        metadata: Metadata,
    ) -> AsyncGenerator[Response, None]:
        data, metadata = request.SerializeToString(), self._nodes.metadata(metadata)
        async with AsyncExitStack() as cleanup:
            link = self._nodes.take()
            cleanup.push_async_callback(self._release, link)
            call = link.channel.unary_stream(path)(data, timeout=timeout, metadata=metadata)
            cleanup.callback(call.cancel)
            self._streams.add(call)
            cleanup.callback(self._streams.discard, call)
            silence = Silence(path, call)
            cleanup.callback(silence.stop)
            silence.start_timer()
            try:
                async for data in call:
                    silence.note_response()
                    yield kind.FromString(data)
                    silence.is_waiting = True
            except grpc.RpcError as failure:
                raise _stream_error(self._nodes, link, error_of(failure)) from None
            except asyncio.CancelledError:
                if silence.has_cancelled:
                    raise _stream_error(self._nodes, link, _silence_error()) from None
                self._nodes.check()
                raise


def _silence_error() -> CasheError:
    return CasheError("the node's heartbeats have stopped", "DEADLINE_EXCEEDED", temporary=True)


def _stream_error(nodes: Nodes, link: Link, error: CasheError) -> CasheError:
    if nodes.is_closed:
        return closed_error()
    if error.temporary or error.code == "RESOURCE_EXHAUSTED":
        nodes.leave(link, error)
    return error

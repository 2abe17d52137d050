"""A channel to each address of a URL, and the credentials of their calls."""

import os
import random
import re
import threading
import time
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, TypedDict

import grpc

from ._errors import CasheError, ForkError, closed_error
from ._url import DEFAULT_PORT, parse_url

Metadata = Sequence[tuple[str, str]]
File = str | os.PathLike[str]

_CHANNEL_OPTIONS = [
    # One name can stand for all nodes.
    ("grpc.lb_policy_name", "round_robin"),
    # Otherwise a new channel would share the connection of the one that it replaces.
    ("grpc.use_local_subchannel_pool", 1),
    ("grpc.enable_http_proxy", 0),
    ("grpc.max_receive_message_length", -1),
    ("grpc.max_reconnect_backoff_ms", 2_000),
    # Without pings, a stream would stay with a hung node.
    ("grpc.keepalive_time_ms", 10_000),
    ("grpc.keepalive_timeout_ms", 5_000),
    ("grpc.keepalive_permit_without_calls", 1),
    ("grpc.http2.max_pings_without_data", 0),
    ("grpc.http2.ping_timeout_ms", 5_000),
]

# A younger link is not replaced, so that an outage causes no flood of handshakes.
LINK_SECONDS_MIN = 1.0

# The process in which this package has started grpcio's threads.
_grpc_pid: int | None = None


class Options(TypedDict, total=False):
    """The options of `connect`. None counts as absent, and each TLS option turns TLS on."""

    token: str | None
    """A bearer token, in place of the URL's."""
    token_file: File | None
    """A file with the token. It is read for each call, so a rotated token needs no restart."""
    ca: File | None
    """The CA's certificate; by default grpcio's roots."""
    cert: File | None
    """A client certificate, which needs `key`."""
    key: File | None
    server_name: str | None
    """The name that the nodes' certificates must have; by default each node's host."""


def is_forked() -> bool:
    return _grpc_pid not in (None, os.getpid())


def _reject_fork() -> None:
    if is_forked():
        raise ForkError(
            "this process is a fork of one that had connected to Cashe, and grpcio can hang after "
            "a fork; connect only after the fork, or start workers with the method 'spawn'"
        )


@dataclass(eq=False)
class Link:
    """A channel to one endpoint. Once replaced, it stays open until its last call ends."""

    node: int
    channel: Any
    opened: float = field(default_factory=time.monotonic)
    calls: int = 0


class Nodes:
    """Calls go to the current node, until one of them fails there."""

    def __init__(self, url: str | None, options: Options, api: Any) -> None:
        """`api` is the module that opens the channels: grpc or grpc.aio."""
        global _grpc_pid
        _reject_fork()
        if unknown := options.keys() - Options.__annotations__.keys():
            raise TypeError(f"connect() has no option {min(unknown)!r}")
        if empty := [name for name, value in options.items() if value == ""]:
            raise ValueError(f"the option {empty[0]} is empty")
        if options.get("token") and options.get("token_file"):
            raise ValueError("pass either token or token_file")
        if url is None:
            url = os.environ.get("CASHE_URL") or f"localhost:{DEFAULT_PORT}"
        self.endpoints, is_tls, url_token = parse_url(url)
        self._token = options.get("token") or url_token
        self._token_file = options.get("token_file")
        self.is_closed = False
        credentials = _tls_credentials(options, is_tls)
        self._is_tls = credentials is not None
        # Reports a bad token before anything is sent.
        self.metadata(())
        self._current = random.randrange(len(self.endpoints))

        _grpc_pid = os.getpid()
        settings = list(_CHANNEL_OPTIONS)
        if name := options.get("server_name"):
            settings.append(("grpc.ssl_target_name_override", name))
        self._api, self._credentials, self._settings = api, credentials, settings
        # Reentrant, because the garbage collector can end a stream at any time.
        self._mutex = threading.RLock()
        self._unended: set[Link] = set()
        self._newest = [self._open(node) for node in range(len(self.endpoints))]

    def _open(self, node: int) -> Link:
        target = f"dns:///{self.endpoints[node]}"
        if self._credentials is None:
            link = Link(node, self._api.insecure_channel(target, self._settings))
        else:
            link = Link(node, self._api.secure_channel(target, self._credentials, self._settings))
        self._unended.add(link)
        return link

    def take(self) -> Link:
        """Returns the link for a call, which must release it."""
        with self._mutex:
            link = self._newest[self._current]
            link.calls += 1
            return link

    def release(self, link: Link) -> bool:
        """Returns whether the caller must close the link's channel."""
        if is_forked():
            return False
        with self._mutex:
            link.calls -= 1
            if self.is_closed or link.calls > 0 or self._newest[link.node] is link:
                return False
            self._unended.remove(link)
            return True

    def close(self) -> list[Any]:
        """Returns the channels that the caller must close."""
        with self._mutex:
            self.is_closed = True
            return [link.channel for link in self._unended]

    def check(self) -> None:
        """Raises if the channels can no longer be used."""
        _reject_fork()
        if self.is_closed:
            raise closed_error()

    def metadata(self, given: Metadata) -> list[tuple[str, str]]:
        """Returns the metadata of an attempt."""
        self.check()
        token = Path(self._token_file).read_text() if self._token_file else self._token
        if token is None or "authorization" in dict(given):
            return list(given)
        if not re.fullmatch(r"[A-Za-z0-9\-._~+/]+=*", token.strip()):
            raise ValueError("the token is empty or has characters that bearer tokens do not allow")
        return [*given, ("authorization", f"Bearer {token.strip()}")]

    def explain(self, error: BaseException) -> None:
        """Adds advice to a failed connection, because grpcio often gives no cause for one."""
        if self._is_tls and isinstance(error, CasheError) and error.temporary:
            advice = "if the nodes are up, check the CA and the names and CA of each certificate"
            error.args = (f"{error}; {advice}",)

    def leave(self, link: Link, error: CasheError) -> None:
        """Moves on to the next endpoint, unless a concurrent call has already done so.

        It also replaces a link to a silent or unavailable node, because a proxy ties each
        connection to one node and answers the pings itself. Call it before `release`.
        """
        is_stuck = error.code == "DEADLINE_EXCEEDED" or error.code == "UNAVAILABLE" and error.reason
        with self._mutex:
            if self.is_closed or self._newest[link.node] is not link:
                return
            if self._current == link.node:
                self._current = (link.node + 1) % len(self.endpoints)
            if is_stuck and time.monotonic() - link.opened >= LINK_SECONDS_MIN:
                self._newest[link.node] = self._open(link.node)


def _tls_credentials(options: Options, is_tls: bool) -> Any:
    files = ca, key, cert = options.get("ca"), options.get("key"), options.get("cert")
    if (cert is None) != (key is None):
        raise ValueError("cert and key must be given together")
    if not (is_tls or ca or cert or options.get("server_name")):
        return None
    return grpc.ssl_channel_credentials(*(file and _read_pem(file) for file in files))


def _read_pem(file: File) -> bytes:
    pem = Path(file).read_bytes()
    # Also keeps grpcio from taking an empty file as the wish for its own roots.
    if b"-----BEGIN " not in pem:
        raise ValueError(f"{file} is not a PEM file")
    return pem

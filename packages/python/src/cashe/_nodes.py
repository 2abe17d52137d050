"""A channel to each address of a URL, and the credentials of their calls."""

import os
import random
import re
from collections.abc import Sequence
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
        self.current = random.randrange(len(self.endpoints))

        _grpc_pid = os.getpid()
        settings = list(_CHANNEL_OPTIONS)
        if name := options.get("server_name"):
            settings.append(("grpc.ssl_target_name_override", name))
        self.channels: list[Any] = [
            api.insecure_channel(f"dns:///{endpoint}", settings)
            if credentials is None
            else api.secure_channel(f"dns:///{endpoint}", credentials, settings)
            for endpoint in self.endpoints
        ]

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

    def leave(self, node: int) -> None:
        """Moves on to the next node, unless a concurrent call has already done so."""
        if self.current == node:
            self.current = (node + 1) % len(self.endpoints)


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

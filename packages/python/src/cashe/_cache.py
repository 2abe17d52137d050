"""The requests with which both clients cache a query."""

from collections.abc import Sequence

from ._errors import CasheError, log
from .v1.kv_pb2 import GetRequest, GetResponse, SetRequest, Tags

# How long an outage delays a query.
CACHE_TIMEOUT_SECONDS = 5.0


def milliseconds(ttl: float) -> int:
    if not ttl >= 0.001:
        raise ValueError("ttl must be at least 0.001 seconds")
    return round(ttl * 1000)


class Load:
    def __init__(self, key: str, ttl: float, tags: Sequence[str]) -> None:
        if isinstance(tags, str):
            raise TypeError("tags must be a list of strings, not a string")
        self._ttl_ms = milliseconds(ttl)
        self._tags = Tags(names=tags) if tags else None
        self.get = GetRequest(key=key, load=True, load_tags=self._tags)

    def set(self, miss: GetResponse, value: bytes) -> SetRequest:
        # If the key was invalidated during the query, the token keeps the old value out.
        return SetRequest(
            key=self.get.key,
            value=value,
            ttl_ms=self._ttl_ms,
            tags=self._tags,
            load_token=miss.load_token,
        )

    @staticmethod
    def checked(value: bytes) -> bytes:
        # Protobuf would store None as an empty value.
        if not isinstance(value, bytes):
            raise TypeError(f"load must return bytes, not {type(value).__name__}")
        return value

    def report(self, error: CasheError) -> None:
        log.warning("%r is not cached: %s", self.get.key, error)

"""The blocking client."""

from collections.abc import Callable, Generator, Sequence
from contextlib import closing
from typing import TYPE_CHECKING, TypeVar

import grpc

from ._cache import CACHE_TIMEOUT_SECONDS, Load
from ._channel import PROBE, Channel
from ._errors import CasheError, closed_error
from ._lock import Lock, new_claim
from ._nodes import Nodes, Options, is_forked
from ._watch import RESUME_SECONDS, Resumption
from .v1.kv_pb2 import WatchRequest, WatchResponse
from .v1.lock_pb2 import LockClaim
from .v1.services import Services

if TYPE_CHECKING:
    from typing_extensions import Unpack

Result = TypeVar("Result")

TTL_SECONDS_DEFAULT = 10.0


def connect(url: str | None = None, **options: "Unpack[Options]") -> "Client":
    """Waits until a node responds. Without a URL, it uses CASHE_URL, or else localhost:3000."""
    nodes = Nodes(url, options, grpc)
    client = Client(nodes)
    try:
        Channel(nodes).call(*PROBE)
    except BaseException as error:
        client.close()
        nodes.explain(error)
        raise
    return client


class Client(Services):
    """Has a stub for each service. Threads can share a client. Times are in seconds."""

    def __init__(self, nodes: Nodes) -> None:
        self._channel = Channel(nodes)
        super().__init__(self._channel)
        self._nodes = nodes
        self._open_locks: set[Lock] = set()
        # Keeps an election from competing again while `close` releases its lock.
        self._is_closing = False

    def cached(
        self, key: str, load: Callable[[], bytes], *, ttl: float, tags: Sequence[str] = ()
    ) -> bytes:
        """Returns the cached value, or else runs `load` and caches its result.

        The result is not cached if the key or a tag was invalidated meanwhile, or in an outage.
        """
        query = Load(key, ttl, tags)
        try:
            entry = self.kv.Get(query.get, timeout=CACHE_TIMEOUT_SECONDS)
        except CasheError as error:
            if not error.temporary:
                raise
            query.report(error)
            return query.checked(load())
        if entry.found:
            return entry.value
        value = query.checked(load())
        try:
            self.kv.Set(query.set(entry, value), timeout=CACHE_TIMEOUT_SECONDS)
        except CasheError as error:
            query.report(error)
        return value

    def watch(self, request: WatchRequest) -> Generator[WatchResponse, None, None]:
        """Like `kv.Watch`, but continues on another node, until the client is closed."""
        resumption = Resumption(request)
        while not self._nodes.is_closed:
            try:
                with closing(self.kv.Watch(resumption.next_request())) as responses:
                    for response in responses:
                        resumption.note(response)
                        yield response
            except CasheError as error:
                if not (self._nodes.is_closed or resumption.continues_after(error)):
                    raise
            self._channel.pause(RESUME_SECONDS)

    def lock(
        self,
        key: str,
        *,
        ttl: float = TTL_SECONDS_DEFAULT,
        wait: float | None = None,
        name: str = "",
    ) -> Lock:
        """Waits for the lock: forever, or for `wait` seconds until it raises LockHeldError."""
        return self._acquire(new_claim(key, ttl, name), wait)

    def elect(
        self,
        key: str,
        lead: Callable[[Lock], Result],
        *,
        candidate: str,
        ttl: float = TTL_SECONDS_DEFAULT,
    ) -> Result:
        """Runs `lead` as the leader, and returns its result.

        `lead` must end when its lock is lost. The candidate then competes again.
        """
        while True:
            lock = self.lock(key, ttl=ttl, name=candidate)
            try:
                result = lead(lock)
            finally:
                lock.release()
            if not lock.lost.is_set():
                return result

    def register(self, key: str, value: bytes, *, ttl: float = TTL_SECONDS_DEFAULT) -> Lock:
        """Keeps the key set until it is released, the client is closed or the process ends.

        Raises LockHeldError if another process keeps the key for longer than a crashed one could.
        """
        if not isinstance(value, bytes):
            raise TypeError(f"value must be bytes, not {type(value).__name__}")
        return self._acquire(new_claim(key, ttl, value=value), 1.5 * ttl)

    def close(self) -> None:
        """Releases all locks and registrations, and ends all calls."""
        if is_forked():
            return
        self._is_closing = True
        for lock in self._open_locks.copy():
            lock._close()
        for channel in self._nodes.close():
            channel.close()

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _acquire(self, claim: LockClaim, wait: float | None) -> Lock:
        if not self._is_closing:
            lock = Lock(self.locks, claim, wait, self._open_locks)
            if not self._is_closing:
                return lock
            lock.release()
        raise closed_error()

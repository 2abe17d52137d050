"""Locks and registrations that renew themselves."""

import math
import threading
import time
import uuid

from ._cache import milliseconds
from ._errors import CasheError, ClosedError, LockHeldError, LockLostError, log
from ._nodes import is_forked
from .v1 import lock_pb2
from .v1.services import Locks

# A hung node is noticed only after the wait that it was given.
WAIT_SECONDS_MAX = 5.0
CALL_SECONDS_MAX = 30.0
RELEASE_SECONDS = 5.0
# How long a failed acquisition may delay its error.
CLEAN_UP_SECONDS = 1.0
RETRY_SECONDS = 0.1


def new_claim(
    key: str, ttl: float, name: str = "", value: bytes | None = None
) -> lock_pb2.LockClaim:
    owner = uuid.uuid4().hex
    return lock_pb2.LockClaim(
        key=key, owner=owner, name=name, value=value, ttl_ms=milliseconds(ttl)
    )


class Lock:
    """A lock or registration, which a thread renews until it is released or lost.

    A `with` block releases it, and raises LockLostError if it was lost before.
    """

    def __init__(
        self, stub: Locks, claim: lock_pb2.LockClaim, wait: float | None, open_locks: "set[Lock]"
    ) -> None:
        self.token = 0
        """The fencing token. Pass it to the systems that you write to."""
        self.lost = threading.Event()
        """Set when the lock is lost. A registration is not lost by an outage, but put back."""
        self._stub = stub
        self._claim = claim
        self._is_registration = claim.HasField("value")
        self._ttl = claim.ttl_ms / 1000
        # Calls give up early and try the next node, so that a hung node cannot cost the lock.
        self._call_seconds = min(self._ttl / 6, CALL_SECONDS_MAX)
        self._valid_until = 0.0
        self._released = threading.Event()
        self._open_locks = open_locks
        self._acquire(math.inf if wait is None else wait)
        self._renewer = threading.Thread(target=self._keep, name="cashe-lock", daemon=True)
        self._renewer.start()
        open_locks.add(self)

    @property
    def held(self) -> bool:
        """Whether the key is still valid. Stop working when this is false."""
        has_ended = self.lost.is_set() or self._released.is_set() or is_forked()
        return not has_ended and self._seconds_left() > 0

    def release(self) -> None:
        """Frees the lock. If the cluster cannot be reached, the lock expires instead."""
        if self._released.is_set() or is_forked():
            return
        if self._seconds_left() <= 0 and not self._is_registration:
            self.lost.set()
        self._released.set()
        if self._is_registration:
            # Otherwise a call in flight could put the key back.
            self._renewer.join()
        self._send_release(RELEASE_SECONDS)
        self._open_locks.discard(self)

    def _close(self) -> None:
        """Releases the lock for its client. Work that is still running has then lost it."""
        if not self._is_registration and not self._released.is_set():
            self.lost.set()
        self.release()

    def __enter__(self) -> "Lock":
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        self.release()
        if kind is None and self.lost.is_set():
            raise LockLostError(f"{self._claim.key!r} was lost", "FAILED_PRECONDITION", "LOCK_LOST")

    def _seconds_left(self) -> float:
        return self._valid_until - time.monotonic()

    def _acquire(self, wait: float) -> None:
        give_up = time.monotonic() + wait
        try:
            while True:
                try:
                    self._take(max(0, min(give_up - time.monotonic(), WAIT_SECONDS_MAX)))
                    if self._seconds_left() < self._ttl / 2:
                        # Retries have used up the validity. The same claim restarts the TTL.
                        self._take(0)
                    return
                except CasheError as error:
                    may_repeat = error.temporary or isinstance(error, LockHeldError)
                    if not may_repeat or time.monotonic() >= give_up:
                        raise
                    time.sleep(RETRY_SECONDS)
        except BaseException as error:
            # A call without a response may have taken the lock.
            if not is_forked() and getattr(error, "outcome", "unknown") == "unknown":
                self._send_release(CLEAN_UP_SECONDS)
            raise

    def _take(self, wait: float) -> None:
        began, wait_ms = time.monotonic(), math.ceil(wait * 1000)
        response: lock_pb2.AcquireResponse | lock_pb2.RegisterResponse
        timeout = wait + WAIT_SECONDS_MAX
        if self._is_registration:
            register = lock_pb2.RegisterRequest(claim=self._claim, wait_ms=wait_ms)
            response = self._stub.Register(register, timeout=timeout)
        else:
            acquire = lock_pb2.AcquireRequest(claim=self._claim, wait_ms=wait_ms)
            response = self._stub.Acquire(acquire, timeout=timeout)
        self.token, self._valid_until = response.token, began + response.valid_ms / 1000

    def _renew(self) -> None:
        began = time.monotonic()
        request = lock_pb2.RenewRequest(claim=self._claim, token=self.token)
        response = self._stub.Renew(request, timeout=min(self._call_seconds, self._seconds_left()))
        # Once `held` has been false, a late response must not revive the lock.
        if self._seconds_left() > 0:
            self._valid_until = began + response.valid_ms / 1000

    def _keep(self) -> None:
        cause = "no renewal was in time"
        delay = 0.0
        while not self._released.wait(max(delay, self._seconds_left() - self._ttl * 2 / 3)):
            delay = 0.0
            try:
                if self._seconds_left() > 0:
                    self._renew()
                elif self._is_registration:
                    self._take(0)
                else:
                    break
            # A token file can be missing or empty for a moment.
            except (CasheError, OSError, ValueError) as error:
                cause, delay = str(error), RETRY_SECONDS
                was_removed = isinstance(error, LockLostError) and self._seconds_left() > 0
                is_closed = isinstance(error, ClosedError)
                if was_removed or is_closed or isinstance(error, LockHeldError):
                    break
                if self._seconds_left() <= 0 and self._is_registration:
                    log.warning("%r may have expired, and is not back: %s", self._claim.key, error)
                    delay = self._call_seconds
        if not self._released.is_set():
            log.warning("%r was lost: %s", self._claim.key, cause)
            self.lost.set()
            self._open_locks.discard(self)

    def _send_release(self, timeout: float) -> None:
        try:
            self._stub.Release(lock_pb2.ReleaseRequest(claim=self._claim), timeout=timeout)
        except (CasheError, OSError, ValueError) as error:
            log.warning("%r is not released, and will expire: %s", self._claim.key, error)

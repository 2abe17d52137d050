"""A lock that renews itself in the background."""
import threading
import time
import uuid

import grpc
from cashe.v1 import lock_pb2, lock_pb2_grpc
from connection import reason

TRANSIENT = (grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.UNAVAILABLE)
RETRY_SECONDS = 0.1


class RenewingLock:
    """`with lock:` waits for the lock and holds it. Each thread needs an instance of its own.

    Stop working once `held` is false, and pass the fencing `token` to the systems that you write to.
    """

    def __init__(self, channel, key, name="", ttl_seconds=30):
        self.token = 0
        self._locks = lock_pb2_grpc.LocksStub(channel)
        self._claim = lock_pb2.LockClaim(key=key, owner=str(uuid.uuid4()), name=name, ttl_ms=int(ttl_seconds * 1000))
        self._ttl = ttl_seconds
        # Keepalive is too slow to save a lock from a hung node, so calls give up early and try the next one.
        self._timeout = ttl_seconds / 6
        self._valid_until = 0.0

    @property
    def held(self):
        return time.monotonic() < self._valid_until

    def __enter__(self):
        # The node ends the wait shortly before the call's deadline.
        request = lock_pb2.AcquireRequest(claim=self._claim, wait_ms=60_000)
        while not self.held:
            began = time.monotonic()
            if response := self._attempt(self._locks.Acquire, request):
                self.token = response.token
                self._valid_until = began + response.valid_ms / 1000
        self._done = threading.Event()
        self._renewer = threading.Thread(target=self._renew, daemon=True)
        self._renewer.start()
        return self

    def __exit__(self, *_):
        self._done.set()
        self._renewer.join()
        self._valid_until = 0.0
        request = lock_pb2.ReleaseRequest(claim=self._claim, token=self.token)
        for _ in range(3):  # after that, the lock expires by itself
            if self._attempt(self._locks.Release, request):
                break

    def _renew(self):
        request = lock_pb2.RenewRequest(claim=self._claim, token=self.token)
        while not self._done.wait(self._valid_until - self._ttl * 2 / 3 - time.monotonic()) and self.held:
            began = time.monotonic()
            try:
                if (response := self._attempt(self._locks.Renew, request)) and self.held:
                    self._valid_until = began + response.valid_ms / 1000
            except grpc.RpcError as error:
                if reason(error) == "LOCK_LOST":
                    self._valid_until = 0.0
                time.sleep(RETRY_SECONDS)

    def _attempt(self, method, request):
        """Returns None if the call should be repeated."""
        try:
            return method(request, timeout=self._timeout)
        except grpc.RpcError as error:
            if error.code() not in TRANSIENT and reason(error) != "LOCK_HELD":
                raise
            time.sleep(RETRY_SECONDS)
            return None

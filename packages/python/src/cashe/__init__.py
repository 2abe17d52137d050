"""A thin gRPC client for Cashe. `cashe.v1` has the messages, and `cashe.aio` is for asyncio."""

from ._client import Client, connect
from ._errors import CasheError, ClosedError, ForkError, LockHeldError, LockLostError
from ._lock import Lock

__all__ = [
    "CasheError",
    "Client",
    "ClosedError",
    "ForkError",
    "Lock",
    "LockHeldError",
    "LockLostError",
    "connect",
]

"""The errors that the package raises, and the log for those that it cannot raise."""

import logging

import grpc

log = logging.getLogger("cashe")


class CasheError(Exception):
    """A call has failed."""

    def __init__(
        self,
        message: str,
        code: str = "UNKNOWN",
        reason: str = "",
        outcome: str = "unknown",
        temporary: bool = False,
    ) -> None:
        super().__init__(message)
        self.code = code
        """The name of the gRPC status, such as PERMISSION_DENIED."""
        self.reason = reason
        """The most specific cause, such as WRONGTYPE. It is empty if no node has responded."""
        self.outcome = outcome
        """`not_committed` if a write has certainly had no effect, and otherwise `unknown`."""
        self.temporary = temporary
        """Whether the cause is an outage, a timeout or an overload."""


class LockHeldError(CasheError):
    """The lock still had another holder when the wait ended."""


class LockLostError(CasheError):
    """The lock has expired, or its key was deleted or overwritten."""


class ForkError(RuntimeError):
    """The process is a fork of one that had already connected."""


class ClosedError(CasheError):
    """The client was closed before or during the call."""


def closed_error() -> ClosedError:
    return ClosedError("the client is closed", "CANCELLED", "CLOSED")


def error_of(failure: grpc.RpcError) -> CasheError:
    trailers = {name: value for name, value in failure.trailing_metadata() or ()}
    code, reason = failure.code().name, trailers.get("cashe-reason", "")
    kind = {"LOCK_HELD": LockHeldError, "LOCK_LOST": LockLostError}.get(reason, CasheError)
    return kind(
        f"{code}: {failure.details()}",
        code,
        reason,
        "not_committed" if trailers.get("cashe-outcome") == "not_committed" else "unknown",
        code in ("UNAVAILABLE", "DEADLINE_EXCEEDED") or trailers.get("cashe-temporary") == "true",
    )

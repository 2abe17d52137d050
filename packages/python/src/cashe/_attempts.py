"""Decides where and how long a unary call is tried. Both kinds of channel do the I/O."""

import random
import time
import uuid
from typing import Any

from google.protobuf.message import Message

from ._errors import CasheError, closed_error
from ._nodes import Link, Metadata, Nodes

TIMEOUT_SECONDS_DEFAULT = 30.0
# The cluster keeps an idempotency key for two minutes, so a later attempt could apply again.
TIMEOUT_SECONDS_MAX = 90.0
# After this long, a node counts as hung. It doubles with each timeout, for calls that are slow.
FIRST_ATTEMPT_SECONDS = 3.0
RETRY_SECONDS_MIN = 0.05
RETRY_SECONDS_MAX = 1.0


class Attempts:
    def __init__(
        self, nodes: Nodes, path: str, request: Message, timeout: float | None, metadata: Metadata
    ) -> None:
        self._nodes = nodes
        self._wait: float = getattr(request, "wait_ms", 0) / 1000
        if timeout is None:
            timeout = self._wait + TIMEOUT_SECONDS_DEFAULT
        self._deadline = time.monotonic() + min(timeout, TIMEOUT_SECONDS_MAX)
        # Execute can block for a time that only its arguments show, and a deadline ends that wait.
        is_execute = path == "/cashe.v1.KV/Execute"
        self._patience = TIMEOUT_SECONDS_MAX if is_execute else FIRST_ATTEMPT_SECONDS
        headers = {"cashe-cut-off": "fail", "cashe-large-responses": "true"}
        given = dict(metadata)
        if "idempotency-key" not in given:
            headers |= {"idempotency-key": uuid.uuid4().hex, "cashe-unique-key": "true"}
        self._metadata = [*metadata, *(one for one in headers.items() if one[0] not in given)]
        self._failures = 0
        self._delay = RETRY_SECONDS_MIN
        self._causes: dict[str, str] = {}
        self._may_have_applied = False

    def next(self) -> tuple[Link, dict[str, Any]]:
        """Takes the link for the next attempt, and the options of its call."""
        metadata = self._nodes.metadata(self._metadata)
        timeout = min(self._wait + self._patience, self._deadline - time.monotonic())
        return self._nodes.take(), {"timeout": timeout, "metadata": metadata}

    def delay_after(self, link: Link, error: CasheError) -> float:
        """Returns the seconds until the next attempt, or raises the call's error."""
        if self._nodes.is_closed:
            raise closed_error() from None
        # A node's outcome describes only the attempt that it has seen.
        self._may_have_applied |= error.outcome == "unknown"
        if self._may_have_applied:
            error.outcome = "unknown"
        if not error.temporary:
            raise error from None
        self._nodes.leave(link, error)
        self._causes[self._nodes.endpoints[link.node]] = str(error)
        if error.code == "DEADLINE_EXCEEDED":
            self._patience *= 2
        self._failures += 1
        delay = 0.0
        if self._failures % len(self._nodes.endpoints) == 0:
            delay = self._delay * random.uniform(0.5, 1)
            self._delay = min(2 * self._delay, RETRY_SECONDS_MAX)
        if time.monotonic() + delay + RETRY_SECONDS_MIN >= self._deadline:
            causes = "; ".join(f"{node}: {cause}" for node, cause in self._causes.items())
            error.args = (f"no node has served the call: {causes}",)
            raise error from None
        return delay

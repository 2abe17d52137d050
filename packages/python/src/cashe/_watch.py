"""Decides how a watch continues after its stream has ended."""

from ._errors import CasheError
from .v1.kv_pb2 import WatchPosition, WatchRequest, WatchResponse

RESUME_SECONDS = 0.25


class Resumption:
    def __init__(self, request: WatchRequest) -> None:
        self._request = WatchRequest()
        self._request.CopyFrom(request)
        self._positions: dict[int, WatchPosition] = {one.group: one for one in request.positions}
        self._has_begun = False
        self._is_established = False

    def next_request(self) -> WatchRequest:
        self._is_established = False
        self._request.ClearField("positions")
        self._request.positions.extend(self._positions.values())
        return self._request

    def note(self, response: WatchResponse) -> None:
        if self._request.current_values and not response.HasField("phase"):
            self._is_established = False
            message = "a watch with current_values needs nodes of release 0.16.0 or later"
            raise CasheError(message, "UNIMPLEMENTED", outcome="not_committed")
        self._has_begun = self._is_established = True
        for one in response.positions:
            # A copy, because a part of the response would keep all of its values in memory.
            self._positions[one.group] = WatchPosition.FromString(one.SerializeToString())

    def continues_after(self, error: CasheError) -> bool:
        # If an established watch has ended for a lasting reason, the next call is rejected.
        is_node_full = self._has_begun and error.code == "RESOURCE_EXHAUSTED"
        return self._is_established or is_node_full or error.temporary

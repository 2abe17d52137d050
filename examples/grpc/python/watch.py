"""Keeps a copy of the keys that begin with "config:", and prints it whenever it has changed."""

from connection import connect

from cashe.v1 import kv_pb2

with connect() as client:
    config: dict[str, str] = {}
    for response in client.watch(kv_pb2.WatchRequest(prefix="config:", current_values=True)):
        if response.phase == kv_pb2.WATCH_PHASE_BEGIN:
            config = {}
        for change in response.changes:
            if change.kind == kv_pb2.CHANGE_KIND_SET:
                config[change.key] = change.value.decode(errors="replace")
            else:
                config.pop(change.key, None)
        # In the other phases, the copy is incomplete.
        is_change = response.phase == kv_pb2.WATCH_PHASE_CHANGES and response.changes
        if response.phase == kv_pb2.WATCH_PHASE_COMPLETE or is_change:
            print("config", *sorted(f"{key}={value}" for key, value in config.items()))

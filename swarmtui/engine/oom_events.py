"""Recognizes an engine's event for an out-of-memory kill.

The engine learns of the kill and of the container's exit in either order. If the exit comes first, the container's
`OOMKilled` is false, and only this event reports the kill.
"""

import json

from swarmtui.engine.responses import parse_json_object

OOM_EVENT_TIMEOUT_S = 1.0  # on a busy machine, the `oom` event comes about 0.1 s after the exit


def oom_event_filter(container_id: str) -> dict[str, str]:
    return {"filters": json.dumps({"container": [container_id], "event": ["oom"]})}


def is_oom_event(line: bytes) -> bool:
    return parse_json_object(line).get("Action") == "oom"

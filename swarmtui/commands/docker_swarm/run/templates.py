"""Fills in a service's own values in Go templates such as `data-{{.Task.Slot}}`.

Docker would fill in those of the one-off command's service, and a mount would then name another volume.
"""

import json
import re
from collections.abc import Mapping
from typing import Any

_ACTION = re.compile(r"\{\{.*?\}\}", re.DOTALL)
_FIELD = re.compile(r"(?<![\w$)])\.(Service\.Name|Service\.ID|Task\.Slot)\b")
_LABEL = re.compile(r'index\s+\.Service\.Labels\s+"([^"\\]*)"')
_OWN_VALUE = re.compile(r"\.(Service|Task)\b")


def fill_in(text: str, service: Mapping[str, Any], slot: int) -> str:
    """Replace the fields with constants, so that Docker still evaluates the rest. `service` is Docker's JSON."""
    labels = service["Spec"].get("Labels") or {}
    constants = {
        "Service.Name": _quote(service["Spec"]["Name"]),
        "Service.ID": _quote(service["ID"]),
        "Task.Slot": _quote(str(slot)) if slot else ".Node.ID",  # as Docker does for a task without a slot
    }

    def fill_action(action: re.Match[str]) -> str:
        filled = _FIELD.sub(lambda field: constants[field[1]], action[0])
        return _LABEL.sub(lambda label: _quote(labels.get(label[1], "")), filled)

    return _ACTION.sub(fill_action, text)


def needs_own_value(text: str) -> bool:
    """Whether a filled-in template still depends on its service or task, as `{{.Task.ID}}` does."""
    return any(_OWN_VALUE.search(action) for action in _ACTION.findall(text))


def escape(text: str) -> str:
    """Return the template whose result is this text."""
    return text.replace("{{", '{{"{{"}}')


def _quote(text: str) -> str:
    return json.dumps(text, ensure_ascii=False)

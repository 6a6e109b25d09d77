"""Explains a failing update: what it changed, and how to undo it."""

from __future__ import annotations

import shlex
from collections.abc import Sequence

from swarmtui.objects.crashing import ends_of
from swarmtui.objects.records import Service, Task
from swarmtui.objects.spec_merging import differences
from swarmtui.objects.specs import ServiceSpec


def describe_failing_update(service: Service, own: Sequence[Task], is_short: bool) -> list[str]:
    """Return paragraphs about the last update if it is paused or its tasks fail. `is_short` means tasks are missing."""
    before, status = service.previous_spec, service.update_status
    if before is None or service.stopped or service.is_job or service.restarted:
        return []
    if status is not None and status.state.is_rollback:
        return []
    is_paused = status is not None and status.state.is_paused
    has_new_tasks = before.task_template != service.spec.task_template
    if not is_paused and not (is_short and has_new_tasks and any(end.failed for end in ends_of(service, own))):
        return []
    changes = [_describe_change(key, before, service.spec) for key in differences(before, service.spec)]
    if not changes and service.previous_image_id not in ("", service.image_id):
        changes = ["image (a newer one of the same name)"]
    if not changes:
        return []
    return [
        f"The last update changed: {', '.join(changes)}.",
        f"To roll it back, press B on the service in the console, or run `swarmtui service rollback {service.name}`.",
    ]


def _describe_change(key: str, before: ServiceSpec, after: ServiceSpec) -> str:
    """Describe one changed key. Only a command or an image is shown, since other values may be secret."""
    old, new = (
        {"image": container.image, "command": shlex.join((*container.command, *container.args))}.get(key)
        for container in (before.task_template.container_spec, after.task_template.container_spec)
    )
    return f"{key} (from `{old}` to `{new}`)" if old and new else key

"""The note on why a slot of a Docker swarm has no task running, if the last one ran out of memory or failed its check.

Such exits are often no crash loop, because a check takes minutes to fail, or a server exits with 0 when it is stopped.
"""

from collections.abc import Sequence

from swarmtui.health.notes import HealthNote
from swarmtui.objects.causes import brief_error
from swarmtui.objects.records import Service
from swarmtui.objects.slots.account import SlotAccount
from swarmtui.objects.slots.crash_loops import last_ended_task


def last_exit_note(service: Service, slots: Sequence[SlotAccount]) -> HealthNote | None:
    task = last_ended_task(slot for slot in slots if slot.is_wanted and not slot.is_updated and slot.final is None)
    if task is None or not task.status.advice:
        return None
    how = brief_error(task.status) or "exit 0"
    return HealthNote(service.name, port=0, text=f"{service.name}: its last task ended: {how}; {task.status.advice}")

"""Chooses the keys that end the present troubles, for the key bar. These are pure functions."""

from collections.abc import Iterator
from typing import NamedTuple

from swarmtui.console.keys.commands import KeyTarget, is_paused_alone
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.model.services import ServiceRow
from swarmtui.health.faults import paused_tasks
from swarmtui.health.troubles import TroubleKind
from swarmtui.objects.states import UpdateState

COMMAND = "app.command"


class Remedy(NamedTuple):
    """A key, what it does, and to what. For the key `COMMAND`, `verb` and `subject` are the words to type."""

    key_id: str
    verb: str
    subject: str = ""


def remedies(snapshot: ClusterSnapshot, target: KeyTarget | None) -> Iterator[Remedy]:
    """Yield the remedies, the most urgent first. Where a key would act on another `target`, a command is offered."""
    if paused := paused_tasks(snapshot.faults):
        if target is not None and is_paused_alone(target, snapshot):
            yield Remedy("target.pause", "resume", target.name)
        else:
            yield Remedy(COMMAND, "resume", paused[0])
    if snapshot.quorum.health.takes_writes:
        yield from _rollback_remedy(snapshot, target)
        yield from _start_remedy(snapshot, target)
    if snapshot.can_heal:
        yield Remedy("fault.heal", "heal all")
    if snapshot.are_timers_stopped:
        yield Remedy("pace.faster", "start timers")
    elif snapshot.is_in_slow_motion and not snapshot.can_heal:  # a narrow bar needs the room for the selection's keys
        yield Remedy("pace.faster", "faster")


def service_to_roll_back(snapshot: ClusterSnapshot, target: KeyTarget | None) -> ServiceRow | None:
    """Return the selected service or, if none is selected, the only one whose update is paused."""
    if target is not None and target.kind == "service":
        return snapshot.service(target.name)
    if target is not None and target.kind == "task":
        task = snapshot.task(target.id)
        return None if task is None else snapshot.service(task.service)
    paused = _paused_updates(snapshot)
    return paused[0] if len(paused) == 1 else None


def _paused_updates(snapshot: ClusterSnapshot) -> list[ServiceRow]:
    """Return the services that a rollback would repair. Rolling back a paused rollback restores the bad version."""
    paused = (row for row in snapshot.services if row.update is not None and row.update.state is UpdateState.PAUSED)
    return [service for service in paused if service.version_before and not service.instead_of_rollback]


def _rollback_remedy(snapshot: ClusterSnapshot, target: KeyTarget | None) -> Iterator[Remedy]:
    paused = _paused_updates(snapshot)
    service = service_to_roll_back(snapshot, target)
    if service is not None and service in paused:
        yield Remedy("service.rollback", "roll back", service.name)
    elif paused:
        yield Remedy(COMMAND, "rollback", paused[0].name)


def _start_remedy(snapshot: ClusterSnapshot, target: KeyTarget | None) -> Iterator[Remedy]:
    failed = [
        service.name for service in snapshot.services if service.trouble and service.trouble.kind is TroubleKind.FAILED
    ]
    if target is not None and target.kind == "service" and target.name in failed:
        yield Remedy("target.restart", "restart", target.name)
    elif failed and snapshot.capabilities.is_local:
        yield Remedy(COMMAND, "start", failed[0])

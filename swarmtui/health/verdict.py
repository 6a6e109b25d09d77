"""The verdict on a service: how far it is from what it should be, and what is wrong with it.

Commands, the Python API, the pytest plugin and the console all judge a service here. `readiness` says which verdicts
each of them waits for. A verdict does not depend on the time, so the console can keep it.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence

from msgspec import Struct
from msgspec.structs import replace

from swarmtui.health.convergence import Convergence, compute_convergence
from swarmtui.health.last_exit import last_exit_note
from swarmtui.health.notes import HealthNote, find_task_notes
from swarmtui.health.one_off import one_off_note
from swarmtui.health.ports.troubles import must_listen_somewhere, port_troubles
from swarmtui.health.stalled_update import stalled_update_trouble, unreported_update_note
from swarmtui.health.swarm_advice import with_swarm_advice
from swarmtui.health.swarm_migration import stopped_run_trouble
from swarmtui.health.swarm_volumes import missing_pin_note, wrong_node_trouble
from swarmtui.health.troubles import (
    Trouble,
    TroubleKind,
    diagnose_service,
    exited_server_trouble,
    no_node_trouble,
    stopped_container_trouble,
    worst_first,
)
from swarmtui.objects.migrations import is_migration
from swarmtui.objects.one_off import is_one_off
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.slots.account import SlotAccount
from swarmtui.objects.slots.lifecycle import is_running
from swarmtui.wire.host_calls import HostReport, TaskPorts


class ServiceVerdict(Struct, frozen=True):
    """A service with its tasks and its convergence. `frozen` has the tasks that another program has paused."""

    service: Service
    tasks: Sequence[Task]
    nodes: Sequence[Node]
    convergence: Convergence
    frozen: Sequence[Task] = ()

    @property
    def slots(self) -> Sequence[SlotAccount]:
        return self.convergence.accounts

    def trouble(self, now: float) -> Trouble | None:
        """Return the worst problem, if any. `now` is in seconds since the epoch."""
        if is_one_off(self.service):
            return None
        name = self.service.name
        trouble = diagnose_service(self.service, self.tasks, self.convergence, now)
        if trouble is None and self.frozen:
            text = f"{self.frozen[0].name} is paused, as by docker pause or SIGSTOP"
            return Trouble(name, TroubleKind.TASK_PAUSED, text, f"resume it with: swarmtui resume {name}")
        return trouble

    @property
    def has_ended(self) -> bool:
        """Whether all its tasks have ended for good, or some have failed for good and the others keep running."""
        convergence = self.convergence
        if self.service.schedule or not convergence.ended:
            return False
        if convergence.ended >= convergence.wanted:
            return True
        return convergence.is_over and bool(convergence.failures) and not self.service.is_job

    @property
    def has_completed(self) -> bool:
        """Whether it has ended without a failure. A service that wants no tasks has not completed."""
        return self.has_ended and self.convergence.wanted > 0 and not self.convergence.failures

    @property
    def has_exited(self) -> bool:
        """Whether it has ended and no task runs."""
        return self.has_ended and all(task.status.state.is_terminal for task in self.tasks)

    @property
    def completed_tasks(self) -> list[Task]:
        """The tasks that have exited with code 0 and will not be restarted."""
        return [slot.final for slot in self.slots if slot.final is not None and slot.has_ended and not slot.failure]


def judge_service(
    service: Service,
    tasks: Iterable[Task],
    nodes: Sequence[Node],
    off: Collection[str] = (),
    frozen: Collection[str] = (),
) -> ServiceVerdict:
    """Judge the service by the records, and by what the caller knows sooner than the managers do.

    `off` has the IDs of the nodes that do not run, and `frozen` those of the tasks that another program has paused.
    """
    service_tasks = [task for task in tasks if task.service_id == service.id]
    convergence = compute_convergence(service, service_tasks, nodes, off)
    service_tasks = [task for task in service_tasks if task.node_id not in off or task.status.state.is_terminal]
    frozen_tasks = [task for task in service_tasks if task.id in frozen]
    return ServiceVerdict(service, service_tasks, nodes, convergence, frozen_tasks)


def judge_services(services: Iterable[Service], tasks: Iterable[Task], nodes: Sequence[Node]) -> list[ServiceVerdict]:
    by_service: defaultdict[str, list[Task]] = defaultdict(list)
    for task in tasks:
        by_service[task.service_id].append(task)
    return [judge_service(service, by_service[service.id], nodes) for service in services]


def starting_servers(verdicts: Iterable[ServiceVerdict], host: HostReport) -> list[TaskPorts]:
    """Return the new tasks of a Procfile's servers that listen nowhere yet."""
    tasks = (task for verdict in verdicts for task in verdict.tasks)
    server_ids = {task.id for task in tasks if is_running(task) and must_listen_somewhere(task)}
    return [ports for ports in host.task_ports or () if ports.task_id in server_ids and ports.is_starting]


def find_swarm_notes(verdicts: Iterable[ServiceVerdict], now: float) -> tuple[HealthNote, ...]:
    """Return the notes on the services of a Docker swarm. `now` is by the manager's clock."""
    notes = []
    for verdict in verdicts:
        if is_one_off(verdict.service):
            notes.append(one_off_note(verdict.service, verdict.tasks, verdict.nodes))
            continue
        if note := unreported_update_note(verdict.service, verdict.convergence, verdict.tasks, verdict.nodes, now):
            notes.append(note)
        if note := missing_pin_note(verdict.service, verdict.tasks, verdict.nodes):
            notes.append(note)
        task_notes = find_task_notes(verdict.service, verdict.convergence, now)
        notes += task_notes
        exit_note = last_exit_note(verdict.service, verdict.slots)
        if exit_note and not task_notes and verdict.trouble(now) is None:
            notes.append(exit_note)
    return tuple(notes)


def find_troubles(
    verdicts: Sequence[ServiceVerdict],
    host: HostReport | None,
    now: float,
    *,
    migration_names: Collection[str],
    is_swarm: bool = False,
) -> tuple[Trouble, ...]:
    """Return the troubles of all services, worst first. Those of ports and frozen tasks need the `host`.

    A migration is meant to exit, even if it has inherited the ports or the command of a server.
    `migration_names` are those of a local cluster (`names_to_complete`). On a swarm, a label marks them.
    """
    troubles = []
    for verdict in verdicts:
        if is_one_off(verdict.service):
            continue
        if host is not None and host.frozen_task_ids:
            verdict = replace(verdict, frozen=[task for task in verdict.tasks if task.id in host.frozen_task_ids])
        convergence = verdict.convergence
        is_meant_to_exit = verdict.service.name in migration_names or is_migration(verdict.service)
        trouble = (
            verdict.trouble(now)
            or stopped_container_trouble(verdict.service, convergence)
            or (None if is_meant_to_exit else exited_server_trouble(verdict.service, convergence))
            or no_node_trouble(convergence)
        )
        if trouble is not None and is_swarm:
            trouble = with_swarm_advice(trouble, verdict.service, verdict.tasks, verdict.nodes, convergence)
        if trouble is not None:
            troubles.append(trouble)
        if is_swarm:
            troubles += _find_swarm_troubles(verdict, now)
        if host is not None:
            troubles += port_troubles(host, verdict.service)
    return worst_first(troubles)


def _find_swarm_troubles(verdict: ServiceVerdict, now: float) -> list[Trouble]:
    """Return the troubles that Docker's own states do not show."""
    service = verdict.service
    troubles = (
        wrong_node_trouble(service, verdict.tasks, verdict.nodes),
        stopped_run_trouble(service, verdict.tasks),
        stalled_update_trouble(service, verdict.tasks, verdict.nodes, now),
    )
    return list(filter(None, troubles))

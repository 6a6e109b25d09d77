"""Lists the injected faults that are in force, for `status`, `heal` and the console.

The host reports the faults of nodes, links and pace, which `heal` ends. A paused task is recorded in the task's own
status, and only `resume` ends that.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence

from msgspec import Struct

from swarmtui.objects.faults.fault_kinds import FaultKind, traits_of
from swarmtui.objects.faults.traffic import TrafficRule
from swarmtui.objects.health import is_paused
from swarmtui.objects.records import Node, Task
from swarmtui.util.natural_order import natural_sort_key
from swarmtui.wire.host_calls import FaultReport, HostReport, Power


class ActiveFault(Struct, frozen=True):
    """An injected fault. `command` would cause it, as in `kill n1`. `id` is the host's, or 0 for a paused task."""

    id: int
    kind: str
    command: str
    since: float
    until: float | None = None
    nodes: tuple[str, ...] = ()  # empty for a paused task, and for a fault between services
    stops_timers: bool = False  # whether a `pace` fault stops the nodes' timers, instead of only slowing them
    held: int = 0  # how many connections between tasks the fault blocks
    warnings: tuple[str, ...] = ()  # each says which traffic escapes the fault and how to fix that
    task: str = ""  # the name of the paused task
    traffic: TrafficRule | None = None

    @property
    def text(self) -> str:
        """The fault's effect (`n1 killed`) where that reads better than its command."""
        if state := traits_of(self.kind).power_state:
            return f"{self.task or ' '.join(self.nodes)} {state}"
        return self.command

    @property
    def summary(self) -> str:
        """Like `text`, but a cut is put in words, for a reader who does not know the command."""
        if self.kind != FaultKind.CUT or self.traffic is None or self.traffic.healed:
            return self.text
        source, target = (" ".join(map(str, side)) for side in self.traffic.sides)
        if self.traffic.one_way:
            return f"no link from {source} to {target}"
        return f"no link between {source} and {target}"


def list_faults(
    reports: Iterable[FaultReport], tasks: Iterable[Task], node_names: Mapping[str, str], dead: Collection[str]
) -> tuple[ActiveFault, ...]:
    """Return the host's faults, oldest first, and then the paused tasks. `dead` has the IDs of the dead nodes."""
    host_faults = (
        ActiveFault(
            report.id,
            report.kind,
            report.text,
            report.since,
            report.until,
            report.nodes,
            report.stops_timers,
            report.held,
            report.warnings,
            traffic=report.traffic,
        )
        for report in reports
    )
    paused_at = {
        task.name_on(node_names.get(task.node_id, "")): task.status.paused_at
        for task in tasks
        if is_paused(task) and task.node_id not in dead
    }
    names = sorted(paused_at, key=natural_sort_key)
    task_faults = (ActiveFault(0, FaultKind.PAUSE.value, f"pause {name}", paused_at[name], task=name) for name in names)
    return (*host_faults, *task_faults)


def faults_of_poll(host: HostReport | None, tasks: Iterable[Task], nodes: Iterable[Node]) -> tuple[ActiveFault, ...]:
    """Like `list_faults`, from one report of the host, if it answered, and one read of the records."""
    host_nodes = host.nodes if host is not None else ()
    dead = {node.node_id for node in host_nodes if node.power not in (Power.RUNNING, Power.PAUSED)}
    reports = host.faults if host is not None else ()
    return list_faults(reports, tasks, {node.id: node.name for node in nodes}, dead)


def paused_tasks(faults: Iterable[ActiveFault]) -> list[str]:
    return [fault.task for fault in faults if fault.task]


def resume_advice(names: Sequence[str]) -> str:
    """Say that these tasks stay paused, and name the command that resumes them."""
    if len(names) == 1:
        return f"{names[0]} stays paused; resume it with: swarmtui resume {names[0]}"
    return f"{', '.join(names)} stay paused; resume them with: swarmtui resume {' '.join(names)}"

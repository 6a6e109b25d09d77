"""Builds Docker's tables of nodes, services and tasks. Does no I/O.

The texts follow docker/cli 28, cli/command/{node,service,task}/formatter.go. Where the table differs from the JSON, as
for an indented name or a starred ID, the table's text is in the row's `cells`.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from msgspec import Struct

from swarmtui.commands.cluster.query.container_state import ContainerState, container_state
from swarmtui.commands.framework.docker_text import format_ports, short_id, time_ago
from swarmtui.commands.framework.output import Column, Listing, Row
from swarmtui.health.ports.listening import (
    UNKNOWN_LISTENERS,
    ListenersByTask,
    address_to_call,
    chosen_listeners,
    is_slot_port_closed,
    listening_ports,
)
from swarmtui.health.status import LIVE_MANAGER_STATES
from swarmtui.health.troubles import TroubleKind
from swarmtui.objects.addresses import LOOPBACK, process_ports, slot_port, slot_ports
from swarmtui.objects.counting import completed_slot_count, docker_replica_counts, down_nodes
from swarmtui.objects.fixed_ports import is_bound_directly
from swarmtui.objects.jobs import describe_job, run_progress
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.specs import EndpointSpec, ServiceSpec, replicas_of
from swarmtui.objects.states import TaskState
from swarmtui.util.natural_order import natural_sort_key
from swarmtui.wire.host_calls import Listener

if TYPE_CHECKING:
    from swarmtui.client.status import ClusterStatus

STALE = {"Stale": True}  # added to the JSON of each object that may be out of date
HEALTH_WORDS = {"starting": "health: starting", "healthy": "healthy", "unhealthy": "unhealthy"}  # as in `docker ps`

NODE_COLUMNS = (
    Column("ID", "ID"),
    Column("HOSTNAME", "Hostname"),
    Column("STATUS", "Status"),
    Column("AVAILABILITY", "Availability"),
    Column("MANAGER STATUS", "ManagerStatus"),
    Column("ENGINE VERSION", "EngineVersion"),
)
SERVICE_COLUMNS = (
    Column("ID", "ID"),
    Column("NAME", "Name"),
    Column("MODE", "Mode"),
    Column("REPLICAS", "Replicas"),
    Column("IMAGE", "Image"),
    Column("PORTS", "Ports"),
)
TASK_COLUMNS = (
    Column("ID", "ID"),
    Column("NAME", "Name"),
    Column("IMAGE", "Image"),
    Column("NODE", "Node"),
    Column("DESIRED STATE", "DesiredState"),
    Column("CURRENT STATE", "CurrentState"),
    Column("ERROR", "Error", shrinks=True),
    Column("PORTS", "Ports"),
)


class RowFormat(Struct, frozen=True):
    """The settings for formatting rows: the current time, whether to truncate IDs, and whether the state is stale."""

    now: float
    no_trunc: bool = False
    stale: bool = False
    on_docker: bool = False

    def format_image(self, name: str) -> str:
        """Hide the digest that Docker pins to every tagged image, unless --no-trunc is given."""
        tagged = name.partition("@")[0]
        has_tag = ":" in tagged.rpartition("/")[2]
        return tagged if self.on_docker and has_tag and not self.no_trunc else name

    @property
    def stale_marker_fields(self) -> Mapping[str, Any]:
        return STALE if self.stale else {}


def node_listing(
    nodes: Iterable[Node], status: ClusterStatus, row_format: RowFormat, responder_id: str = ""
) -> Listing:
    """Build the table of `node ls`. `responder_id` is the ID of the manager that responded, Docker's "self"."""
    rows = []
    for node in sorted(nodes, key=lambda node: natural_sort_key(node.name)):
        is_self = node.id == responder_id
        values = {
            "ID": node.id,
            "Hostname": _host_name(node),
            "Status": node.status.state.value.capitalize(),
            "Availability": node.spec.availability.value.capitalize(),
            "ManagerStatus": manager_status(node, status),
            "Self": is_self,
            "EngineVersion": node.description.engine_version,
            **row_format.stale_marker_fields,
        }
        rows.append(Row(values, {"ID": f"{node.id} *" if is_self else node.id}))
    return Listing(NODE_COLUMNS, rows)


def _host_name(node: Node) -> str:
    """Return the text for a node's HOSTNAME column.

    Nodes of a Docker swarm may share a host name. Each is then named `HOSTNAME-ID`, with the start of its ID, and that
    name is shown instead.
    """
    hostname = node.description.hostname
    has_id_suffix = node.id.startswith(node.name.removeprefix(f"{hostname}-"))
    return node.name if not hostname or has_id_suffix else hostname


def manager_status(node: Node, status: ClusterStatus) -> str:
    """Return Leader, Reachable, Unreachable or Unknown for a manager, and "" for a worker or a removed manager."""
    node_status = next((entry for entry in status.nodes if entry.id == node.id), None)
    if node_status is None or node_status.role != "manager" or node_status.removed:
        return ""
    if node_status.name == status.leader:
        return "Leader"
    if node_status.state == "unknown" and not status.quorum.known:
        return "Unknown"
    return "Reachable" if node_status.state in (*LIVE_MANAGER_STATES, "learner") else "Unreachable"


def service_listing(
    services: Iterable[Service],
    tasks: Sequence[Task],
    nodes: Iterable[Node],
    row_format: RowFormat,
    listeners: ListenersByTask = UNKNOWN_LISTENERS,
) -> Listing:
    down = down_nodes(nodes)
    rows = []
    for service in sorted(services, key=lambda service: natural_sort_key(service.name)):
        service_tasks = [task for task in tasks if task.service_id == service.id]
        values = {
            "ID": short_id(service.id, row_format.no_trunc),
            "Name": service.name,
            "Mode": service.mode.WORD,
            "Replicas": format_replicas(service, service_tasks, down),
            "Image": row_format.format_image(service.spec.task_template.container_spec.image),
            "Ports": _service_ports(service, row_format),
            "ListeningPorts": listening_ports(service_tasks, listeners),
            **row_format.stale_marker_fields,
        }
        table_cells = {}
        if chosen := chosen_listeners(service_tasks, listeners):
            published = format_ports(service.spec.endpoint_spec, LOOPBACK)
            table_cells["Ports"] = ", ".join(filter(None, (_format_listeners(chosen), published)))
        rows.append(Row(values, {}, table_cells))
    return Listing(SERVICE_COLUMNS, rows)


def format_replicas(service: Service, tasks: Iterable[Task], down_node_ids: Collection[str] = ()) -> str:
    """Format the REPLICAS column: `3/5`, `3/5 (max 2 per node)`, `0/5 (stopped)` or `0/1 (1/1 completed)`."""
    tasks = list(tasks)
    running, desired = docker_replica_counts(service, tasks, down_node_ids)
    if service.stopped:
        return f"{running}/{replicas_of(service.mode) or 0} (stopped)"
    if service.is_job:
        return f"{running}/{desired} ({describe_job(service, run_progress(service, tasks))})"
    if completed := completed_slot_count(service, tasks):
        return f"{running}/{desired} ({completed}/{max(desired, completed)} completed)"
    if max_replicas := service.spec.task_template.placement.max_replicas:
        return f"{running}/{desired} (max {max_replicas} per node)"
    return f"{running}/{desired}"


def task_listing(
    tasks: Iterable[Task],
    nodes: Iterable[Node],
    row_format: RowFormat,
    *,
    resolve: bool = True,
    reasons: Mapping[str, str] = frozendict(),
    listeners: ListenersByTask = UNKNOWN_LISTENERS,
    unanswering_ids: Collection[str] = (),
) -> Listing:
    """Build the table of `ps`, `service ps` and `node ps`.

    Tasks are sorted by name, then current before finished, then newest first. A slot's later rows are indented.
    `reasons`, keyed by task ID, fills the ERROR column of current tasks that have no error of their own.
    `listeners` corrects the PORTS column of a Procfile's line. Without `resolve`, nodes are shown by ID.
    """
    tasks = list(tasks)
    nodes = list(nodes)
    node_names = {node.id: node.name for node in nodes}
    down = down_nodes(nodes)
    names = {task.id: task_display_name(task, node_names if resolve else {}) for task in tasks}
    rows = []
    previous_name = None

    def sort_key(task: Task) -> tuple[object, ...]:
        return (
            natural_sort_key(names[task.id]),
            task.desired_state > TaskState.RUNNING,
            -task.spec_version,
            -task.version,
        )

    for task in sorted(tasks, key=sort_key):
        name = names[task.id]
        is_running = task.status.state is TaskState.RUNNING and task.node_id not in down
        has_process = is_running and task.status.pid > 0
        state = f"{task.status.state.word} {time_ago(task.status.timestamp, row_format.now)}".rstrip()
        values = {
            "ID": short_id(task.id, row_format.no_trunc),
            "Name": f"{name}.{task.id}" if row_format.no_trunc else name,
            "Image": row_format.format_image(task.spec.container_spec.image),
            "Node": node_names.get(task.node_id, task.node_id) if resolve else task.node_id,
            "DesiredState": task.desired_state.word,
            "CurrentState": state,
            "Error": f'"{task.status.error}"' if task.status.error else "",
            "Ports": _task_ports(task, row_format) if is_running else "",
            "PublishedPorts": _published_ports(task, row_format) if is_running else [],
            "ListeningPorts": listening_ports([task], listeners) if is_running else [],
            "NodeID": task.node_id,
            "PID": task.status.pid if has_process else None,
            "ContainerID": short_id(task.status.container_id, row_format.no_trunc),
            "Service": task.service_name,
            "State": container_state(task, down).value,
            "Health": "" if task.node_id in down else task.status.health,
            "ExitCode": task.status.exit_code or 0,
            **row_format.stale_marker_fields,
        }
        cells = {"Name": f" \\_ {values['Name']}"} if name == previous_name else {}
        if container_state(task, down) is ContainerState.PAUSED:  # Docker's task states have no word for it
            cells["CurrentState"] = f"Paused {time_ago(task.status.paused_at, row_format.now)}"
        reason = reasons.get(task.id)
        if reason and not task.status.error and task.desired_state <= TaskState.RUNNING:
            cells["Error"] = reason
        table_cells = {}
        note = _health_note(task, unanswering_ids)
        if note and container_state(task, down) is ContainerState.RUNNING:
            table_cells["CurrentState"] = f"{state} ({note})"
        if has_process and is_running and not task.spec.is_container:
            table_cells["Ports"] = _process_ports_cell(task, listeners)
        rows.append(Row(values, cells, table_cells))
        previous_name = name
    return Listing(TASK_COLUMNS, rows)


def _health_note(task: Task, unanswering_ids: Collection[str]) -> str:
    words = [HEALTH_WORDS[task.status.health]] if task.status.health in HEALTH_WORDS else []
    if task.id in unanswering_ids:
        words.append(TroubleKind.NOT_ANSWERING.value.upper())
    return ", ".join(words)


def task_display_name(task: Task, node_names: Mapping[str, str]) -> str:
    """Return a task's display name: `web.2`, or `agent.n6` for a global service if the node's name is known."""
    return task.name_on(node_names.get(task.node_id, ""))


def _service_ports(service: Service, row_format: RowFormat) -> str:
    """Format a service's ports, omitting the host-mode ports that Docker assigns to each task separately."""
    if not row_format.on_docker:
        return format_local_ports(service.spec)
    return format_ports(EndpointSpec(tuple(port for port in service.spec.endpoint_spec.ports if port.published_port)))


def format_local_ports(spec: ServiceSpec) -> str:
    """Format the ports of a local cluster's service: each replica's assigned `PORT`, then the published ports."""
    ports = slot_ports(spec)
    assigned = f"{LOOPBACK}:{format_number_range(ports)}/tcp" if ports else ""
    return ", ".join(filter(None, (assigned, format_ports(spec.endpoint_spec, LOOPBACK))))


def format_number_range(numbers: Sequence[int]) -> str:
    """Format sorted numbers as `5000`, `5000-5002` or `5001,5011`."""
    if len(numbers) > 1 and numbers[-1] - numbers[0] == len(numbers) - 1:
        return f"{numbers[0]}-{numbers[-1]}"
    return ",".join(map(str, numbers))


def _task_ports(task: Task, row_format: RowFormat) -> str:
    if row_format.on_docker:
        return format_ports(EndpointSpec(task.status.ports))
    if task.spec.is_container:
        return format_ports(EndpointSpec(task.ports), LOOPBACK)
    return _format_process_ports(process_ports(task)) if task.status.pid > 0 else ""


def _published_ports(task: Task, row_format: RowFormat) -> list[int]:
    """Return the published ports that lead to the task. Docker assigns a host-mode port to each task separately."""
    configs = (*task.ports, *task.status.ports) if row_format.on_docker else task.ports
    return list(dict.fromkeys(config.published_port for config in configs if config.published_port))


def _process_ports_cell(task: Task, listeners: ListenersByTask) -> str:
    """Format a process's ports for the table: each published one with its target, and then the others."""
    forwarded = [port for port in task.ports if port.published_port and not is_bound_directly(port)]
    targets = {port: port.target_port or task.status.port for port in forwarded}
    words = [f"{LOOPBACK}:{port.published_port}->{target}/{port.protocol}" for port, target in targets.items()]
    closed_port = slot_port(task.spec, task.slot) if is_slot_port_closed(task, listeners) else None
    others = [port for port in process_ports(task) if port != closed_port and port not in targets.values()]
    chosen = _format_listeners(chosen_listeners([task], listeners))
    return ", ".join(filter(None, (*words, _format_process_ports(others), chosen)))


def _format_listeners(listeners: Iterable[Listener]) -> str:
    return ", ".join(f"{address_to_call(listener)}/tcp" for listener in listeners)


def _format_process_ports(ports: Iterable[int]) -> str:
    return ", ".join(f"{LOOPBACK}:{port}/tcp" for port in ports)

"""Stops and starts services by changing their desired state, and waits for the result.

Stopping or killing a node or task is a fault, which the managers repair; stopping a service is not. A stopped service
keeps its spec and replica count. Its published ports are released, so that the user can run the same program by hand.
"""

from collections.abc import Collection, Iterable, Sequence
from functools import partial

import trio

from swarmtui.client.changes import change_service
from swarmtui.commands.cluster.query.targets import has_process
from swarmtui.commands.cluster.query.views import TableSnapshot, fetch
from swarmtui.commands.cluster.waiting.ending import AwaitedService
from swarmtui.commands.cluster.waiting.polling import Poller
from swarmtui.commands.cluster.waiting.services import UpdateOutcome, wait_for_service
from swarmtui.commands.cluster.waiting.steps import AwaitedSteps
from swarmtui.commands.framework.concurrently import gather
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Line, Note, Output
from swarmtui.health.verdict import ServiceVerdict
from swarmtui.objects.counting import down_nodes
from swarmtui.objects.dependencies import starting_order
from swarmtui.objects.failed_updates import needs_rollback, rolled_back
from swarmtui.objects.records import Service, Task
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import TaskSpec
from swarmtui.objects.states import TaskState
from swarmtui.objects.stopping import time_to_stop_s
from swarmtui.objects.updates import apply_start, current_update, without_hold
from swarmtui.wire.host_calls import Power
lazy from swarmtui.client import power
lazy from swarmtui.client.cluster import Cluster

STOP_MARGIN_S = 5.0  # added to the tasks' stop grace period
REPORT_TIMEOUT_S = 5.0


async def stop_service(context: Context, service: Service) -> None:
    await power.stop_service(context.cluster, service)
    await wait_until_stopped(context, service, hint_command=f"swarmtui service ps {service.name}")


async def warn_of_stranded_tasks(context: Context, service: Service) -> None:
    """Warn about tasks on paused or partitioned nodes, which miss the stop and keep using their data."""
    tables = await fetch(context, "task", "node", service_id=service.id)
    down = down_nodes(tables.nodes)
    stranded_tasks = [task for task in tables.tasks if has_process(task) and task.node_id in down]
    if not stranded_tasks:
        return
    live_nodes = await nodes_with_process(context.cluster)
    for task in stranded_tasks:
        if node := live_nodes.get(task.node_id):
            warning = (
                f"warning: {task.name_on(node)} may still run on {node}, which is down; "
                f"to end that node: swarmtui kill {node}"
            )
            context.out.show(Note(warning))


async def nodes_with_process(cluster: Cluster) -> dict[str, str]:
    """Return the names, by ID, of the nodes that can still have tasks, even if the managers see them as down."""
    report = await cluster.host.report(REPORT_TIMEOUT_S)
    return {node.node_id: node.name for node in report.nodes if node.power in (Power.RUNNING, Power.PAUSED)}


async def wait_until_stopped(context: Context, service: Service, hint_command: str) -> None:
    """Wait until no task of the service runs.

    Raises CommandFailed shortly after the stop grace period, with the advice to run `hint_command`.
    """
    if not await stops_in_time(context, service.id, service.spec.task_template):
        raise CommandFailed(f"timed out waiting for {service.name} to stop; see: {hint_command}")


async def stops_in_time(context: Context, service_id: str, spec: TaskSpec) -> bool:
    """Wait for the service's tasks on the nodes that are not down, and return whether they ended in time."""
    with trio.move_on_after(time_to_stop_s(spec.container_spec) + STOP_MARGIN_S):
        poller = Poller()
        async for _ in poller:
            tables = await fetch(context, "task", "node", service_id=service_id)
            if not _has_live_tasks(tables):
                return True
            poller.expect_change(context.connected_cluster, tables.index)
    return False


async def wait_until_replaced(context: Context, task: Task) -> list[AwaitedService]:
    """Wait until a stopping task has a running replacement. Start one if the restart policy does not."""
    with trio.move_on_after(time_to_stop_s(task.spec.container_spec) + STOP_MARGIN_S) as waiting:
        async for _ in Poller():
            tables = await fetch(context, "service", "task", service_id=task.service_id)
            if not any(stored.id == task.id and stored.desired_state <= TaskState.RUNNING for stored in tables.tasks):
                break
    if waiting.cancelled_caught:
        raise CommandFailed(
            f"timed out waiting for {task.name} to stop", advice=f"see: swarmtui service ps {task.service_name}"
        )
    for service in tables.services:
        if service.id == task.service_id:
            revived = await power.revive_exited_replicas(context.cluster, service, only_slot=task.name)
            outcome = UpdateOutcome((revived or service).version)
            awaited = await wait_for_service(
                context,
                service.id,
                outcome,
                quiet=False,
                until_updated=True,
                slot=task.name,
                steps=AwaitedSteps([service]),
            )
            return [awaited]
    return []


async def release_held_services(context: Context) -> None:
    """Start the services that this or an earlier `up` held back until the project file was applied."""
    tables = await fetch(context, "service")
    held = [service for service in tables.services if service.run_state is RunState.HELD]
    tasks: Sequence[Task] = ()
    if any(map(current_update, held)):
        tasks = (await fetch(context, "task")).tasks

    async def release(service: Service) -> None:
        if needs_rollback(service, tables.services, tasks):
            await change_service(context.cluster, service, roll_back)
            context.out.show(Line(f"rolled back {service.name}, because its update had failed"))
        else:
            await change_service(context.cluster, service, without_hold)

    def roll_back(current: Service) -> Service:
        if needs_rollback(current, tables.services, tasks):
            current = rolled_back(current, context.wall())
        return without_hold(current)

    await gather(*(partial(release, service) for service in held))


async def start_lost_services(context: Context, verdicts: Iterable[ServiceVerdict], names: Collection[str]) -> set[str]:
    """Start those of the named services whose tasks died with their node and are not restarted. Return their names."""
    services = [verdict.service for verdict in verdicts if verdict.convergence.lost_in_restart]
    lost = [service for service in services if service.name in names]
    for group in starting_order(lost):
        for service in group:
            await change_service(context.cluster, service, apply_start)
            context.out.show(Line(f"started {service.name}"))
    return {service.name for service in lost}


def report_stopped(out: Output, services: Iterable[Service]) -> None:
    for service in services:
        if service.stopped:
            out.show(Note(describe_stopped(service.name)))


def describe_stopped(name: str) -> str:
    return f"{name} is stopped; start it with: swarmtui start {name}"


def _has_live_tasks(tables: TableSnapshot) -> bool:
    down = down_nodes(tables.nodes)
    return any(not task.status.state.is_terminal and task.node_id not in down for task in tables.tasks if task.node_id)

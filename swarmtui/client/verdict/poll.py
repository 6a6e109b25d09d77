"""Takes one look at the cluster, for `health.working`."""

import time
from collections.abc import Collection, Sequence
from functools import partial

from msgspec.structs import replace

from swarmtui.client.confirmed_records import read_confirmed
from swarmtui.client.errors import Refused, TryAgain
from swarmtui.client.replicated_state import ReplicatedState
from swarmtui.client.tasks import Tasks
from swarmtui.health.verdict import judge_service
from swarmtui.health.working import HealthPoll, why_not_ready_to_work
from swarmtui.objects.counting import down_nodes
from swarmtui.objects.records import Node, Service, Task
from swarmtui.wire.host_calls import Power
from swarmtui.wire.node_calls import Consistency


async def poll_services(state: ReplicatedState, names: Collection[str]) -> HealthPoll:
    """Look at the named services, or at all that should run now. Raises TryAgain, Refused, NoHost or NoCluster."""
    host = await state.connections.host._report_for_verdict()
    read_tables = partial(state.records, Service.TABLE, Task.TABLE, Node.TABLE, consistency=Consistency.LINEARIZABLE)
    read = await read_confirmed(read_tables, host.nodes, state.connections.report)
    if read.frozen:
        raise TryAgain(f"the tasks' states are not known: {read.frozen}")
    nodes = [record for record in read.records if isinstance(record, Node)]
    services = [record for record in read.records if isinstance(record, Service)]
    tasks = [record for record in read.records if isinstance(record, Task)]
    off_node_ids = down_nodes(nodes) | {node.node_id for node in host.nodes if node.power is not Power.RUNNING}
    awaited = _named(services, names) if names else _meant_to_run(services, host.selected_services)
    verdicts = [judge_service(service, tasks, nodes, off_node_ids) for service in awaited]
    poll = HealthPoll(awaited=verdicts, services=services, tasks=tasks, nodes=nodes, host=host, time=time.time())
    if any(why_not_ready_to_work(verdict, poll) for verdict in verdicts):
        return poll
    # Looking for frozen tasks takes time, so it is done only once the records show nothing wrong.
    reachable = [task for verdict in verdicts for task in verdict.tasks if task.node_id not in off_node_ids]
    frozen_ids = {task.id for task in await Tasks(state).frozen(reachable)}
    verdicts = [judge_service(service, tasks, nodes, off_node_ids, frozen_ids) for service in awaited]
    return replace(poll, awaited=verdicts)


def _meant_to_run(services: Sequence[Service], selected_names: Collection[str]) -> list[Service]:
    """A service that is left out although the latest `up` has selected it was stopped by that `up`, not by the user."""
    awaited = []
    for service in services:
        awaits_up = service.left_out and service.name in selected_names
        if awaits_up or not (service.stopped or service.schedule):
            awaited.append(service)
    return awaited


def _named(services: Sequence[Service], names: Collection[str]) -> list[Service]:
    by_id_or_name = {key: service for service in services for key in (service.id, service.name)}
    if absent := [name for name in names if name not in by_id_or_name]:
        raise Refused("absent", f"no such service: {absent[0]}; see swarmtui service ls")
    return [by_id_or_name[name] for name in names]

"""Collects the facts for the list of problems from one poll of a local cluster or a Docker swarm."""

from collections.abc import Sequence

from msgspec.structs import replace

from swarmtui.health.faults import faults_of_poll
from swarmtui.health.managers.manager_repair import SwarmFacts
from swarmtui.health.problems import HealthFacts, Replicas
from swarmtui.health.status import ClusterStatus, quorum_from_status
from swarmtui.health.troubles import Trouble
from swarmtui.health.verdict import ServiceVerdict, find_troubles
from swarmtui.objects.dependencies import names_to_complete
from swarmtui.objects.one_off import is_one_off
from swarmtui.objects.records import Node
from swarmtui.objects.run_state import RunState
from swarmtui.wire.host_calls import HostReport


def polled_facts(
    status: ClusterStatus,
    nodes: Sequence[Node],
    verdicts: Sequence[ServiceVerdict],
    host: HostReport | None,
    now: float,
    swarm: SwarmFacts | None = None,
) -> HealthFacts:
    """Return the facts about the cluster, and about those of its services that have a verdict."""
    services = {verdict.service.name: verdict.service for verdict in verdicts}
    replicas = []
    for counts in status.services:
        if service := services.get(counts.name):
            is_held = service.run_state is RunState.HELD
            is_job = service.is_job or is_one_off(service)
            numbers = (counts.running, counts.wanted, counts.completed)
            replicas.append(Replicas(counts.name, *numbers, is_job, is_held, service.left_out))
    tasks = (task for verdict in verdicts for task in verdict.tasks)
    migration_names = names_to_complete(services.values())
    return HealthFacts(
        quorum=quorum_from_status(status),
        nodes=nodes,
        replicas=replicas,
        troubles=find_troubles(verdicts, host, now, migration_names=migration_names, is_swarm=swarm is not None),
        host=host,
        faults=faults_of_poll(host, tasks, nodes),
        disk_errors={node.name: node.disk for node in status.nodes if node.disk},
        is_stale=status.stale,
        swarm=swarm,
    )


def with_troubles(facts: HealthFacts, found: Sequence[Trouble]) -> HealthFacts:
    """Add the troubles that a wait has found. Each replaces its service's trouble of the same kind."""
    troubles = {(trouble.service, trouble.kind): trouble for trouble in (*facts.troubles, *found)}
    return replace(facts, troubles=list(troubles.values()))

"""Helpers for tests that update the service `web` on a MiniCluster."""

from collections.abc import Callable

import attrs

from swarmtui.client.changes import update_operation
from swarmtui.objects.operations import Update
from swarmtui.objects.records import Service, UpdateStatus
from swarmtui.objects.specs import ReplicatedMode, RestartPolicy, UpdateConfig
from swarmtui.objects.states import FailureAction, RestartCondition, TaskState, UpdateOrder
from swarmtui.objects.updates import with_spec
from tests.manager.minicluster import MiniCluster, Program, make_spec

ROLL_BACK = UpdateConfig(failure_action=FailureAction.ROLLBACK)
NEVER_RESTART = RestartPolicy(RestartCondition.NONE)
START_FIRST = UpdateConfig(order=UpdateOrder.START_FIRST)
CRASHES = Program(ends=0.5, code=1)
ServiceChange = Callable[[Service], Service]


def web(cluster: MiniCluster) -> Service:
    service = cluster.store.get(Service, "id-web")
    assert service is not None
    return service


def status_of(cluster: MiniCluster) -> UpdateStatus:
    status = web(cluster).update_status
    assert status is not None
    return status


def versions(cluster: MiniCluster) -> list[str]:
    return [task.spec.container_spec.args[0] for task in cluster.running()]


def start_old_version(cluster: MiniCluster, replicas: int | None = 3, **options: object) -> None:
    cluster.service("web", replicas, args=("old",), **options)
    cluster.run(1.0)
    assert versions(cluster) == ["old"] * 3
    cluster.programs["web bad"] = Program(ends=0.5, code=1)


def deploy(cluster: MiniCluster, version: str, replicas: int | None = 3, **options: object) -> None:
    """Update the service's spec as a client would."""
    service = web(cluster)
    spec = make_spec("web", replicas, args=(version,), **options)
    cluster.apply(update_operation(service, with_spec(service, spec)))


def change_service(cluster: MiniCluster, change: ServiceChange, seconds: float = 0.0) -> None:
    cluster.apply(Update(change(web(cluster)), version=web(cluster).version))
    if seconds:
        cluster.run(seconds)


def scale(replicas: int) -> ServiceChange:
    return lambda service: with_spec(service, attrs.evolve(service.spec, mode=ReplicatedMode(replicas)))


def power_cut(cluster: MiniCluster) -> None:
    for node in cluster.agents:
        cluster.kill(node)
    cluster.now += 60.0
    for node in cluster.agents:
        cluster.start(node)
    cluster.lead()


def down_and_up(cluster: MiniCluster) -> None:
    cluster.edit_cluster(shutting_down=True)
    for agent in cluster.agents.values():
        for process in agent.tasks.values():
            agent.set(process, TaskState.SHUTDOWN)
    cluster.settle()
    power_cut(cluster)
    cluster.edit_cluster(shutting_down=False)

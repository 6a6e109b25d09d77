"""The verdict of `status --wait` on one service."""

import attrs
import pytest

from swarmtui.health.verdict import judge_service
from swarmtui.health.working import HealthPoll, judge_working
from swarmtui.objects.records import Node, NodeStatus, Service, Task, TaskStatus
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import Dependency, NodeSpec, ReplicatedMode, ServiceSpec
from swarmtui.objects.states import DependencyCondition, NodeState, TaskState
from swarmtui.wire.host_calls import HostReport

NOW = 1000.0
NODE = Node(id="n", spec=NodeSpec("n1"), status=NodeStatus(NodeState.READY))
DB = Service(id="db", spec=ServiceSpec("db"))
STOPPED_DB = attrs.evolve(DB, run_state=RunState.STOPPED)
REQUIRED = Dependency("db")


def web(*depends_on: Dependency, **fields) -> Service:
    return Service(id="web", spec=ServiceSpec("web", depends_on=depends_on), **fields)


def scaled_to_zero(service: Service) -> Service:
    return attrs.evolve(service, spec=attrs.evolve(service.spec, mode=ReplicatedMode(0)))


def judge(service, *others, health="", checks={}, reasons={}, reloading=(), is_outdated=False):  # noqa: B006
    status = TaskStatus(TaskState.RUNNING, timestamp=NOW - 60, health=health)
    tasks = [Task(id="t", service_id=service.id, service_name=service.name, slot=1, node_id="n", status=status)]
    verdict = judge_service(service, tasks, [NODE])
    host = HostReport(
        "shop", "c", 1, (), (), (), (), "/shop", reloading_services=reloading, has_outdated_ports=is_outdated
    )
    poll = HealthPoll(
        awaited=[verdict], reasons=reasons, services=[service, *others], tasks=tasks, nodes=[NODE], host=host, time=NOW
    )
    return judge_working(verdict, poll, checks)


@pytest.mark.parametrize(
    ("service", "others", "reason"),
    [
        (web(), [], ""),
        (web(run_state=RunState.STOPPED), [], "web is stopped"),
        (scaled_to_zero(web()), [], "web is scaled to 0"),
        (web(REQUIRED), [DB], ""),
        (web(REQUIRED), [], "web requires db, which is gone"),
        (web(REQUIRED), [STOPPED_DB], "web requires db, which is stopped"),
        (web(REQUIRED), [attrs.evolve(DB, run_state=RunState.LEFT_OUT)], "web requires db, which is stopped"),
        (web(REQUIRED), [scaled_to_zero(DB)], ""),
        (web(REQUIRED), [scaled_to_zero(STOPPED_DB)], ""),
        (web(REQUIRED, skipped_dependencies=("db",)), [], ""),
        (web(Dependency("db", required=False)), [STOPPED_DB], ""),
        (web(Dependency("db", DependencyCondition.COMPLETED)), [], ""),
    ],
)
def test_what_no_wait_can_cure_is_final(service, others, reason):
    finding = judge(service, *others)
    assert finding.reason.partition(";")[0] == reason
    assert finding.is_final == bool(reason)


@pytest.mark.parametrize(
    ("service", "facts", "reason", "lacks_only_checks"),
    [
        (web(), {"health": "healthy", "checks": {"t": ""}}, "", False),
        (web(), {"health": "healthy"}, "the health check of web has not ended", True),
        (web(), {"health": "healthy", "checks": {"t": "HTTP 500"}}, "web is unhealthy: HTTP 500", False),
        (web(), {"health": "healthy", "reloading": ("web",)}, "web does not answer on its port", False),
        (web(), {"reloading": ("web",), "is_outdated": True}, "the ports of web have not been checked yet", False),
        (web(), {"reasons": {"web": "web has 0 of 1 healthy tasks"}}, "web has 0 of 1 healthy tasks", False),
        (web(run_state=RunState.HELD), {}, "up has not started web yet", False),
    ],
)
def test_what_may_still_pass_is_awaited(service, facts, reason, lacks_only_checks):
    finding = judge(service, **facts)
    assert (finding.reason, finding.is_final, finding.lacks_only_checks) == (reason, False, lacks_only_checks)

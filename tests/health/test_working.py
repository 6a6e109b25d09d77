"""The verdict on one service."""

import attrs
import pytest

from swarmtui.health.verdict import judge_service
from swarmtui.health.working import HealthPoll, describe_failed_build, judge_working
from swarmtui.objects.records import Node, NodeStatus, Service, Task, TaskStatus
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import (
    Dependency,
    EndpointSpec,
    NodeSpec,
    PortConfig,
    ReplicatedMode,
    RestartPolicy,
    ServiceSpec,
    TaskSpec,
)
from swarmtui.objects.states import DependencyCondition, NodeState, RestartCondition, TaskState
from swarmtui.wire.host_calls import HostReport, SilentPort, TaskPorts

NOW = 1000.0
NODE = Node(id="n", spec=NodeSpec("n1"), status=NodeStatus(NodeState.READY))
DB = Service(id="db", spec=ServiceSpec("db"))
STOPPED_DB = attrs.evolve(DB, run_state=RunState.STOPPED)
REQUIRED = Dependency("db")


def web(*depends_on: Dependency, **fields) -> Service:
    return Service(id="web", spec=ServiceSpec("web", depends_on=depends_on), **fields)


def scaled_to_zero(service: Service) -> Service:
    return attrs.evolve(service, spec=attrs.evolve(service.spec, mode=ReplicatedMode(0)))


def published(service: Service, port: PortConfig) -> Service:
    return attrs.evolve(service, spec=attrs.evolve(service.spec, endpoint_spec=EndpointSpec((port,))))


def judge(service, *others, state=TaskState.RUNNING, health="", checks={}, closed=0, **of_host):  # noqa: B006
    """Judge a service with one task. `closed` is the port on which that does not listen."""
    task = Task(
        id="t",
        service_id=service.id,
        service_name=service.name,
        slot=1,
        node_id="n",
        spec=service.spec.task_template,
        ports=service.spec.endpoint_spec.ports,
        desired_state=TaskState.SHUTDOWN if state.is_terminal else TaskState.RUNNING,
        status=TaskStatus(state, timestamp=NOW - 60, health=health),
    )
    ports = TaskPorts("t", missing=SilentPort(service.name, task.name, closed) if closed else None)
    host = HostReport("shop", "c", 1, (), (), (), (), "/shop", task_ports=(ports,), **of_host)
    verdict = judge_service(service, [task], [NODE])
    poll = HealthPoll(awaited=[verdict], services=[service, *others], tasks=[task], nodes=[NODE], host=host, time=NOW)
    return judge_working(verdict, poll, checks)


@pytest.mark.parametrize(
    ("service", "others", "reason"),
    [
        (web(), [], ""),
        (web(run_state=RunState.STOPPED), [], "web is stopped"),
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
        (web(), {"health": "healthy", "reloading_services": ("web",)}, "web does not answer on its port", False),
        (
            web(),
            {"reloading_services": ("web",), "has_outdated_ports": True},
            "the ports of web have not been checked yet",
            False,
        ),
        (web(), {"state": TaskState.STARTING}, "web has 0 of 1 healthy tasks", False),
        (web(run_state=RunState.HELD), {}, "up has not started web yet", False),
        (web(run_state=RunState.LEFT_OUT), {"selected_services": ("web",)}, "up has not started web yet", False),
    ],
)
def test_what_may_still_pass_is_awaited(service, facts, reason, lacks_only_checks):
    finding = judge(service, **facts)
    assert (finding.reason.partition(";")[0], finding.is_final, finding.lacks_only_checks) == (
        reason,
        False,
        lacks_only_checks,
    )


FIXED = PortConfig(80, 80)
PASSED = {"health": "healthy", "checks": {"t": ""}}
CALLER = Service(id="ui", spec=ServiceSpec("ui", depends_on=(Dependency("web"),)))


@pytest.mark.parametrize(
    ("port", "others", "facts", "advice"),
    [
        (FIXED, [], {}, None),
        (FIXED, [], {"closed": 80}, "or if that port may stay closed, give web a health check"),
        (FIXED, [], {"closed": 80, **PASSED}, None),
        (FIXED, [CALLER], {"closed": 80, **PASSED}, "or if that port may stay closed, remove it from the ports of web"),
        (FIXED, [scaled_to_zero(CALLER)], {"closed": 80, **PASSED}, None),
        (PortConfig(80), [], {"closed": 80, **PASSED}, "see: swarmtui logs web"),
        (PortConfig(53, 53, protocol="udp"), [], {"closed": 53}, None),
    ],
)
def test_a_server_must_listen_unless_its_check_excuses_the_port(port, others, facts, advice):
    finding = judge(published(web(), port), *others, **facts)
    assert not finding.is_final
    if advice is None:
        assert finding.reason == ""
    else:
        assert finding.reason == "nothing is listening on port 80 of web.1"
        assert str(finding.trouble).endswith(advice)


@pytest.mark.parametrize(
    ("port", "condition", "works"),
    [
        (FIXED, DependencyCondition.STARTED, False),
        (FIXED, DependencyCondition.COMPLETED, True),
        (None, DependencyCondition.STARTED, True),
    ],
)
def test_a_server_must_not_exit_unless_it_is_a_migration(port, condition, works):
    once = TaskSpec(restart_policy=RestartPolicy(RestartCondition.NONE))
    service = Service(id="web", spec=ServiceSpec("web", task_template=once))
    caller = Service(id="ui", spec=ServiceSpec("ui", depends_on=(Dependency("web", condition),)))
    finding = judge(published(service, port) if port else service, caller, state=TaskState.COMPLETE)
    assert (not finding.reason, not finding.is_final) == (works, works)


@pytest.mark.parametrize(
    ("failed_build", "awaits_all", "fails"),
    [("", True, False), ("web", True, True), ("web", False, True), ("new", True, True), ("db", False, False)],
)
def test_a_failed_build_fails_the_waits_that_include_its_service(failed_build, awaits_all, fails):
    host = HostReport("shop", "c", 1, (), (), (), (), "/shop", failed_build=failed_build)
    awaited = [judge_service(web(), [], [NODE])]
    poll = HealthPoll(awaited=awaited, services=[web(), DB], tasks=[], nodes=[NODE], host=host, time=NOW)
    assert bool(describe_failed_build(poll, awaits_all=awaits_all)) == fails

"""Tests the prediction of a command's effect, which keys and typed commands share."""

from pathlib import Path

import attrs
import pytest

from swarmtui.commands.cluster.query.target_effects import predict_effect
from swarmtui.commands.framework.effects import PredictedEffect, ServiceOutage, TargetView
from swarmtui.interpreter.grammar import parse, split_line
from swarmtui.objects.identifiers import new_id
from swarmtui.objects.operations import Create
from swarmtui.objects.records import Node, Service, Task, TaskStatus
from swarmtui.objects.specs import (
    ContainerSpec,
    Dependency,
    GlobalMode,
    Placement,
    ReplicatedMode,
    RestartPolicy,
    ServiceSpec,
    TaskSpec,
)
from swarmtui.objects.states import DependencyCondition, RestartCondition, TaskState
from tests.commands.fakes import FakeCluster


@pytest.fixture
async def view(tmp_path: Path) -> TargetView:
    """Five managers; `web` runs twice, `ticker` once, `agent` on every node, and `once` is never restarted."""
    cluster = FakeCluster(tmp_path, 5, 0)
    template = TaskSpec(ContainerSpec(args=("x",)))
    for name, mode in (("ticker", ReplicatedMode(1)), ("web", ReplicatedMode(2)), ("agent", GlobalMode())):
        cluster.write(Create(Service(id=new_id(), spec=ServiceSpec(name, task_template=template, mode=mode))))
    never = TaskSpec(template.container_spec, restart_policy=RestartPolicy(RestartCondition.NONE))
    cluster.write(Create(Service(id=new_id(), spec=ServiceSpec("once", task_template=never))))
    cluster.run_services()
    store = cluster.store
    return TargetView(await cluster.status(), tuple(store.all(Node)), tuple(store.all(Service)), tuple(store.all(Task)))


@pytest.mark.parametrize(
    ("line", "outages"),
    [
        ("kill web.1", ()),
        ("kill web.1 web.2", (ServiceOutage("web", 2, 2),)),
        ("kill web", (ServiceOutage("web", 2, 2),)),
        ("kill ticker.1", (ServiceOutage("ticker", 1, 1),)),
        ("kill once", (ServiceOutage("once", 1, 1, comes_back=False),)),
        ("pause ticker", (ServiceOutage("ticker", 1, 1, comes_back=False),)),
        ("kill agent", (ServiceOutage("agent", 5, 5),)),
        ("pause agent", (ServiceOutage("agent", 5, 5, comes_back=False),)),
        ("kill agent.1", ()),
        ("stop web.1", ()),
        ("stop agent", (ServiceOutage("agent", 5, 5, comes_back=False),)),
        ("stop web ticker.1", (ServiceOutage("web", 2, 2, comes_back=False), ServiceOutage("ticker", 1, 1))),
        ("restart web", ()),
        ("restart ticker.1", (ServiceOutage("ticker", 1, 1),)),
        ("service rm web", (ServiceOutage("web", 2, 2, comes_back=False),)),
        ("service scale web=0 ticker=3", (ServiceOutage("web", 2, 2, comes_back=False),)),
        ("service scale web=1", ()),
    ],
)
async def test_ending_the_last_task_of_a_service_is_predicted(view: TargetView, line: str, outages) -> None:
    parsed = parse(split_line(line))
    assert parsed.command is not None
    effect: PredictedEffect = predict_effect(parsed.command, view, parsed.arguments)
    assert effect.outages == outages
    assert effect.needs_confirmation == bool(outages)
    assert ("until it is replaced" in effect.text) == any(ending.comes_back for ending in outages)


def effect_of(view: TargetView, line: str) -> PredictedEffect:
    parsed = parse(split_line(line))
    assert parsed.command is not None
    return predict_effect(parsed.command, view, parsed.arguments)


@pytest.mark.parametrize(
    ("condition", "restarts", "line", "comes_back"),
    [
        ("any", 1, "kill ticker.1", True),
        ("any", 2, "kill ticker.1", False),
        ("any", 2, "stop ticker.1", False),
        ("any", 2, "restart ticker.1", True),
        ("any", 2, "kill NODE", True),  # a move is no attempt
        ("on-failure", 0, "kill ticker.1", True),
        ("on-failure", 0, "stop ticker.1", False),
        ("none", 0, "kill NODE", False),
    ],
)
async def test_a_replacement_is_promised_only_if_it_is_certain(view: TargetView, condition, restarts, line, comes_back):
    (task,) = (task for task in view.tasks if task.service_name == "ticker")
    spec = attrs.evolve(task.spec, restart_policy=RestartPolicy(RestartCondition(condition), max_attempts=2))
    view = attrs.evolve(view, tasks=(attrs.evolve(task, spec=spec, restarts=restarts),))
    effect = effect_of(view, line.replace("NODE", task.node_id))
    assert effect.outages == (ServiceOutage("ticker", 1, 1, comes_back),)
    assert ("until it is replaced" in effect.text) == comes_back


async def test_a_drain_asks_before_it_ends_a_service_that_never_restarts(view: TargetView) -> None:
    (node,) = (task.node_id for task in view.tasks if task.service_name == "once")
    effect = effect_of(view, f"drain {node}")
    assert (effect.last_replicas, effect.text) == (("once",), "once will stay down: it is set not to restart")
    assert not effect_of(view, f"drain --order start-first {node}").needs_confirmation


def with_web_on_a_failed_dependency(view: TargetView, *, has_failed: bool = True) -> TargetView:
    """Make `web`, on n1 and n2, need `once`, on n1."""
    needs = (Dependency("once", DependencyCondition.HEALTHY),)
    services = [evolve_spec(one, depends_on=needs) if one.name == "web" else one for one in view.services]
    failed = {"status": TaskStatus(TaskState.FAILED), "desired_state": TaskState.SHUTDOWN} if has_failed else {}
    tasks = [attrs.evolve(one, **failed) if one.service_name == "once" else one for one in view.tasks]
    return attrs.evolve(view, services=tuple(services), tasks=tuple(tasks))


def evolve_spec(service: Service, **fields) -> Service:
    return attrs.evolve(service, spec=attrs.evolve(service.spec, **fields))


@pytest.mark.parametrize("has_failed", [True, False], ids=["failed before", "ended by the command"])
@pytest.mark.parametrize("line", ["kill web once", "kill n1 n2", "drain n1 n2", "partition n1 n2"])
async def test_a_service_stays_down_without_its_dependency(view: TargetView, line: str, has_failed: bool) -> None:
    effect = effect_of(with_web_on_a_failed_dependency(view, has_failed=has_failed), line)
    assert ServiceOutage("web", 2, 2, comes_back=False) in effect.outages
    assert "until it is replaced" not in effect.text


async def test_a_service_comes_back_while_its_dependency_runs(view: TargetView) -> None:
    view = with_web_on_a_failed_dependency(view, has_failed=False)
    assert effect_of(view, "kill web").outages == (ServiceOutage("web", 2, 2),)


@pytest.mark.parametrize(
    ("line", "ended"),
    [
        ("partition n1", ("once",)),
        ("partition n2", ()),
        ("partition n1 n2 / n3 n4 / n5", ()),  # without a leader, nothing ends the task
        ("cut n1 n2", ()),
    ],
)
async def test_cutting_off_a_node_asks_only_for_services_that_stay_down(view: TargetView, line: str, ended) -> None:
    assert effect_of(view, line).last_replicas == ended


async def test_cutting_the_last_link_of_a_node_asks_like_a_partition(view: TargetView) -> None:
    cuts = (("n1", "n3"), ("n1", "n4"), ("n1", "n5"))
    view = attrs.evolve(view, status=attrs.evolve(view.status, cuts=cuts, leader="n2"))
    assert effect_of(view, "cut n1 n2").last_replicas == ("once",)


@pytest.mark.parametrize(("line", "comes_back"), [("kill n1", False), ("node rm n1", False), ("restart n1", True)])
async def test_a_service_that_fits_on_one_node_comes_back_only_with_it(
    view: TargetView, line: str, comes_back: bool
) -> None:
    (ticker,) = (one for one in view.services if one.name == "ticker")
    template = attrs.evolve(ticker.spec.task_template, placement=Placement(constraints=("node.hostname==n1",)))
    view = attrs.evolve(view, services=(evolve_spec(ticker, task_template=template),))
    assert effect_of(view, line).outages == (ServiceOutage("ticker", 1, 1, comes_back),)


async def test_an_unknown_target_does_not_hide_a_quorum_loss(view: TargetView) -> None:
    parsed = parse(split_line("kill n1 n2 nobody n3"))
    assert parsed.command is not None
    assert predict_effect(parsed.command, view, parsed.arguments).loses_quorum


@pytest.mark.parametrize(
    ("action", "args", "comes_back"),
    [("pause", ("x",), True), ("pause", ('{{.Volume "data"}}',), False), ("kill", ('{{.Volume "data"}}',), True)],
)
async def test_no_replacement_is_promised_while_a_paused_task_has_a_volume(view: TargetView, action, args, comes_back):
    (task,) = (task for task in view.tasks if task.service_name == "ticker")
    view = attrs.evolve(view, tasks=(attrs.evolve(task, spec=TaskSpec(ContainerSpec(args=args))),))
    assert effect_of(view, f"{action} {task.node_id}").outages == (ServiceOutage("ticker", 1, 1, comes_back),)

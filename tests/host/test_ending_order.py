"""During `down`, services stop before their dependencies."""

from collections.abc import Iterable

import attrs
import pytest
import trio

from swarmtui.host.ending_order import EXIT_MARGIN_S, dependents_limit_s, stop_dependents
from swarmtui.host.feed import ManagerView
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Service, Task, TaskStatus
from swarmtui.objects.specs import ContainerSpec, Dependency, Hook, ServiceSpec, TaskSpec
from swarmtui.objects.states import TaskState


class Scene:
    """Services with one task each: proxy depends on api, and api on db. The `hanging` ones ignore the stop request."""

    def __init__(self, *hanging: str, **more: tuple[str, ...]) -> None:
        needs = {"db": (), "api": ("db",), "proxy": ("api",), "alone": (), **more}
        self.ended: list[str] = []
        self.view = ManagerView()
        self.hanging, self.changed = hanging, trio.Event()
        self.stop_requests: list[str] = []
        self.asked_at: dict[str, float] = {}
        self.takes_s: dict[str, float] = {}
        for name, others in needs.items():
            self.view.services[name] = Service(
                id=name, spec=ServiceSpec(name, depends_on=tuple(map(Dependency, others)))
            )
            status = TaskStatus(TaskState.RUNNING)
            self.view.tasks[name] = Task(id=name, service_id=name, service_name=name, node_id="n1", status=status)

    def change(self, id: str, **fields) -> None:
        self.view.tasks[id] = attrs.evolve(self.view.tasks[id], **fields)
        self.changed.set()
        self.changed = trio.Event()

    async def stop(self, node_id: str, task_ids: Iterable[str]) -> None:
        for id in task_ids:
            self.stop_requests.append(id)
            self.asked_at[id] = trio.current_time()
            await trio.sleep(self.takes_s.get(id, 1))
            if id not in self.hanging:
                self.change(id, status=TaskStatus(TaskState.SHUTDOWN))

    async def end(self, *dead_nodes: str) -> list[str]:
        return await stop_dependents(
            lambda: self.view, lambda: self.changed, lambda node: node not in dead_nodes, self.stop, self.ended.append
        )


async def test_dependents_stop_first_and_services_without_dependencies_are_left_to_their_nodes(autojump_clock) -> None:
    scene = Scene()
    await scene.end()
    assert scene.stop_requests == scene.ended == ["proxy", "api"]
    assert trio.current_time() == 2


async def test_waiting_for_a_hanging_task_times_out(autojump_clock) -> None:
    scene = Scene("proxy")
    assert await scene.end() == ["proxy"]
    assert scene.asked_at == {"proxy": 0, "api": 10 + EXIT_MARGIN_S}


@pytest.mark.parametrize(("hooks", "takes_s"), [((), 899), ((Hook(("flush",)),), 1799)])
async def test_each_task_of_a_chain_gets_its_own_grace_period(autojump_clock, hooks, takes_s: float) -> None:
    scene = Scene()
    for name in ("proxy", "api"):
        scene.change(name, spec=TaskSpec(ContainerSpec(stop_grace_period_ns=900 * SECOND_NS, pre_stop=hooks)))
        scene.takes_s[name] = takes_s
    announced_s = dependents_limit_s(scene.view)
    assert await scene.end() == []
    assert scene.asked_at == {"proxy": 0, "api": takes_s}
    assert trio.current_time() == 2 * takes_s < announced_s


async def test_the_announced_limit_is_reached_if_every_task_hangs(autojump_clock) -> None:
    scene = Scene("proxy", "api")
    assert await scene.end() == ["proxy", "api"]
    assert trio.current_time() == dependents_limit_s(scene.view)


async def test_a_task_that_starts_during_the_shutdown_is_stopped_in_its_turn(autojump_clock) -> None:
    scene = Scene()
    scene.view.tasks["late"] = attrs.evolve(scene.view.tasks["proxy"], id="late", status=TaskStatus(TaskState.READY))
    async with trio.open_nursery() as nursery:
        nursery.start_soon(scene.end)
        await trio.sleep(0.5)
        scene.change("late", status=TaskStatus(TaskState.RUNNING))
    assert scene.stop_requests == ["proxy", "late", "api"]
    assert scene.asked_at["api"] == 1.5


async def test_a_service_waits_only_for_its_own_dependents(autojump_clock) -> None:
    scene = Scene("proxy", worker=("db",))
    await scene.end()
    assert scene.asked_at == {"proxy": 0, "worker": 1, "api": 10 + EXIT_MARGIN_S}
    assert scene.ended == ["worker", "api"]


async def test_services_that_depend_on_each_other_stop_together(autojump_clock) -> None:
    scene = Scene(left=("right", "db"), right=("left",))
    await scene.end()
    assert sorted(scene.ended) == ["api", "left", "proxy", "right"]


async def test_tasks_of_a_dead_node_are_not_awaited(autojump_clock) -> None:
    scene = Scene()
    await scene.end("n1")
    assert (scene.stop_requests, trio.current_time()) == ([], 0)

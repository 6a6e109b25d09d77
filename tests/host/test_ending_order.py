"""During `down`, services stop before their dependencies."""

from __future__ import annotations

from collections.abc import Iterable

import attrs
import trio

from swarmtui.host.ending_order import STOP_TIMEOUT_S, stop_dependents
from swarmtui.host.feed import View
from swarmtui.objects.records import Service, Task, TaskStatus
from swarmtui.objects.specs import Dependency, ServiceSpec
from swarmtui.objects.states import TaskState


class Scene:
    """Services with one task each: proxy depends on api, and api on db. The `hanging` ones ignore the stop request."""

    def __init__(self, *hanging: str, **more: tuple[str, ...]) -> None:
        needs = {"db": (), "api": ("db",), "proxy": ("api",), "alone": (), **more}
        self.ended: list[str] = []
        self.view = View()
        self.hanging, self.changed = hanging, trio.Event()
        self.stop_requests: list[str] = []
        for name, others in needs.items():
            self.view.services[name] = Service(
                id=name, spec=ServiceSpec(name, depends_on=tuple(map(Dependency, others)))
            )
            status = TaskStatus(TaskState.RUNNING)
            self.view.tasks[name] = Task(id=name, service_id=name, service_name=name, node_id="n1", status=status)

    async def stop(self, node_id: str, task_ids: Iterable[str]) -> None:
        for id in task_ids:
            self.stop_requests.append(id)
            await trio.sleep(1)
            if id not in self.hanging:
                ended = attrs.evolve(self.view.tasks[id], status=TaskStatus(TaskState.SHUTDOWN))
                self.view.tasks[id] = ended
                self.changed.set()
                self.changed = trio.Event()

    async def end(self, *dead_nodes: str) -> None:
        await stop_dependents(
            lambda: self.view, lambda: self.changed, lambda node: node not in dead_nodes, self.stop, self.ended.append
        )


async def test_dependents_stop_first_and_services_without_dependencies_are_left_to_their_nodes(autojump_clock) -> None:
    scene = Scene()
    await scene.end()
    assert scene.stop_requests == scene.ended == ["proxy", "api"]
    assert trio.current_time() == 2


async def test_waiting_for_a_hanging_task_times_out(autojump_clock) -> None:
    scene = Scene("proxy")
    await scene.end()
    assert scene.stop_requests == ["proxy"]
    assert trio.current_time() == STOP_TIMEOUT_S


async def test_a_service_waits_only_for_its_own_dependents(autojump_clock) -> None:
    scene = Scene("proxy", worker=("db",))
    await scene.end()
    assert (sorted(scene.stop_requests), scene.ended) == (["proxy", "worker"], ["worker"])


async def test_services_that_depend_on_each_other_stop_together(autojump_clock) -> None:
    scene = Scene(left=("right", "db"), right=("left",))
    await scene.end()
    assert sorted(scene.ended) == ["api", "left", "proxy", "right"]


async def test_tasks_of_a_dead_node_are_not_awaited(autojump_clock) -> None:
    scene = Scene()
    await scene.end("n1")
    assert (scene.stop_requests, trio.current_time()) == ([], 0)

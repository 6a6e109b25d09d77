"""Tasks that need each other to become healthy get their connections, and other callers still wait for health."""

import attrs
import pytest
import trio

from swarmtui.host.ports import forwarding
from swarmtui.objects.states import TaskState
from tests.host.network.proxy_scene import QUIET_S, Program, Scene, scene  # noqa: F401  (a fixture)
from tests.support.waiting import FOREVER_S, until

# ruff: noqa: F811

SHORT_S = 0.3


def set_state(scene: Scene, task_id: str, state: TaskState) -> None:
    task = scene.web.view.tasks[task_id]
    scene.web.view.tasks[task_id] = attrs.evolve(task, status=attrs.evolve(task.status, state=state))
    scene.web.ports.on_change()


async def until_identified(scene: Scene) -> None:
    connections = scene.web.network.proxy._connections
    await until(lambda: connections and all(one.caller for one in connections), "the callers are known", 30)


async def give_up(scene: Scene, caller: Program) -> None:
    await caller.do(f"connect({scene.web.port})")
    await until_identified(scene)
    await caller.do("connections.pop().close()")
    await scene.until_no_connections()


async def test_a_connection_goes_to_a_starting_task_after_waiting_for_a_healthy_one(
    scene: Scene, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(forwarding, "TARGET_TIMEOUT_S", SHORT_S)
    set_state(scene, "t1", TaskState.STARTING)
    caller = await scene.start("app")
    began = trio.current_time()
    await scene.call(caller, "late")
    await scene.until_received(b"late")
    assert trio.current_time() - began >= SHORT_S


@pytest.mark.slow
@pytest.mark.parametrize(
    ("state", "gives_up", "waits"),
    [(TaskState.STARTING, True, False), (TaskState.STARTING, False, True), (TaskState.RUNNING, True, True)],
    ids=["a member that gave up", "a patient starting task", "a healthy task"],
)
async def test_only_a_starting_caller_that_has_given_up_stops_waiting(
    scene: Scene, monkeypatch: pytest.MonkeyPatch, state: TaskState, gives_up: bool, waits: bool
) -> None:
    monkeypatch.setattr(forwarding, "TARGET_TIMEOUT_S", 1.0 if gives_up else SHORT_S)
    caller = await scene.start("app")
    set_state(scene, "app", state)
    set_state(scene, "t1", TaskState.STARTING)
    if gives_up:
        await give_up(scene, caller)
    else:
        await scene.call(caller, "first")
        await scene.until_received(b"first")
        scene.received.clear()
    monkeypatch.setattr(forwarding, "TARGET_TIMEOUT_S", FOREVER_S)
    await scene.call(caller, "next")
    if waits:
        await until_identified(scene)
        await trio.sleep(QUIET_S)
        assert scene.received == []
        set_state(scene, "t1", TaskState.RUNNING)
    await scene.until_received(b"next")


async def test_after_a_kill_the_port_opens_only_for_members_that_are_stuck(
    scene: Scene, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(forwarding, "TARGET_TIMEOUT_S", QUIET_S)
    web = scene.web
    member = await scene.start("member")
    web.kill(1)
    await until(lambda: not web.published(web.port).listening, "the port is closed")
    await scene.serve(2)
    set_state(scene, "t2", TaskState.STARTING)
    await trio.sleep(2 * QUIET_S)
    assert await web.outcome() == "refused"

    set_state(scene, "member", TaskState.STARTING)
    await web.listening()
    assert await web.outcome() == "reset"
    await scene.call(member, "hello")
    await scene.until_received(b"hello")


@pytest.mark.parametrize("replaces_healthy", [True, False], ids=["a replacement", "a first start"])
async def test_only_tasks_reach_the_starting_replacement_of_a_healthy_task(
    scene: Scene, monkeypatch: pytest.MonkeyPatch, replaces_healthy: bool
) -> None:
    monkeypatch.setattr(forwarding, "TARGET_TIMEOUT_S", QUIET_S)
    tasks = scene.web.view.tasks
    tasks["t1"] = attrs.evolve(tasks["t1"], replaces_healthy=replaces_healthy)
    set_state(scene, "t1", TaskState.STARTING)
    await scene.web.get(b"outside")
    await scene.call(await scene.start("app"), "task")
    expected = [b"task"] if replaces_healthy else [b"outside", b"task"]
    await scene.until_received(*expected)

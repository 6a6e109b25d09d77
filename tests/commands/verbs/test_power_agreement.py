"""Each power command and `cluster.host.power` do the same from the same state."""

from collections.abc import Callable
from typing import Any, get_args

import attrs
import pytest
import trio

from swarmtui.client import power
from swarmtui.client.errors import Refused
from swarmtui.client.targets import resolve
from swarmtui.objects.operations import Advance, Update
from swarmtui.objects.records import Service, Task, TaskStatus, UpdateStatus
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import ContainerSpec, Dependency, ReplicatedMode, RestartPolicy, ServiceSpec, TaskSpec
from swarmtui.objects.states import DependencyCondition, RestartCondition, TaskState, UpdateState
from swarmtui.util.errors import ExpectedError
from swarmtui.wire.host_calls import PowerAction
from swarmtui.wire.task_calls import SignalTask
from tests.commands.fake_answers import NOW
from tests.commands.fakes import FakeCluster

TEMPLATE = TaskSpec(ContainerSpec(args=("serve",)), restart_policy=RestartPolicy(RestartCondition.NONE))


def end(cluster: FakeCluster, task: Task, state: TaskState = TaskState.FAILED) -> None:
    cluster.write(Advance(task.id, TaskStatus(state, timestamp=NOW, error="boom"), TaskState.SHUTDOWN))


def end_tasks(cluster: FakeCluster, *names: str, state: TaskState = TaskState.FAILED) -> None:
    for task in cluster.store.tasks():
        if task.name in names:
            end(cluster, task, state)


def change(cluster: FakeCluster, name: str, **fields: Any) -> None:
    service = cluster.service(name)
    cluster.write(Update(attrs.evolve(service, **fields), version=service.version))


def with_run_state(cluster: FakeCluster, state: RunState, *names: str) -> None:
    for name in names:
        change(cluster, name, run_state=state)
    cluster.run_services()


def with_update(cluster: FakeCluster, state: UpdateState) -> None:
    old = cluster.service("web").spec
    template = attrs.evolve(TEMPLATE, container_spec=ContainerSpec(args=("new",)))
    change(cluster, "web", spec=attrs.evolve(old, task_template=template), previous_spec=old)
    change(cluster, "web", update_status=UpdateStatus(state, started_at=NOW, since=cluster.store.index))


STATES: dict[str, Callable[[FakeCluster], None]] = {
    "running": lambda cluster: None,
    "stopped": lambda cluster: with_run_state(cluster, RunState.STOPPED, "web"),
    "stopped with its dependency": lambda cluster: with_run_state(cluster, RunState.STOPPED, "web", "db"),
    "left out with its dependency": lambda cluster: with_run_state(cluster, RunState.LEFT_OUT, "web", "db"),
    "one replica failed": lambda cluster: end_tasks(cluster, "web.1"),
    "all completed": lambda cluster: end_tasks(cluster, "web.1", "web.2", state=TaskState.COMPLETE),
    "its dependency failed": lambda cluster: end_tasks(cluster, "db.1"),
    "being updated": lambda cluster: with_update(cluster, UpdateState.UPDATING),
    "update paused": lambda cluster: with_update(cluster, UpdateState.PAUSED),
    "scaled up": lambda cluster: change(
        cluster, "web", spec=attrs.evolve(cluster.service("web").spec, mode=ReplicatedMode(3))
    ),
    "on a dead node": lambda cluster: cluster.turn_off("n1"),
}


def prepare(cluster: FakeCluster, state: str) -> FakeCluster:
    needs = (Dependency("db", DependencyCondition.HEALTHY),)
    cluster.add_service(Service(id="db".ljust(25, "0"), spec=ServiceSpec("db", task_template=TEMPLATE)))
    web = ServiceSpec("web", task_template=TEMPLATE, mode=ReplicatedMode(2), depends_on=needs)
    cluster.add_service(Service(id="web".ljust(25, "0"), spec=web))
    cluster.run_services()
    STATES[state](cluster)
    ask = cluster.ask

    async def ask_and_obey(node: str, call: Any) -> Any:
        if isinstance(call, SignalTask) and call.action in ("kill", "stop"):
            end(cluster, next(task for task in cluster.store.tasks() if task.id == call.task_id))
        return await ask(node, call)

    cluster.ask = ask_and_obey  # type: ignore[method-assign]
    return cluster


async def effects_of(action: Any, cluster: FakeCluster) -> tuple[object, ...]:
    """Return the writes and signals, or else the error. No manager plays here, so the waits that follow may fail."""
    error = None
    with trio.move_on_after(1):
        try:
            await action()
        except ExpectedError as caught:
            error = str(caught), caught.exit_code
    signals = [call for _, call in cluster.asked if isinstance(call, SignalTask)]
    return cluster.transactions, signals, None if cluster.transactions or signals else error


@pytest.mark.parametrize("state", STATES)
async def test_each_power_command_has_the_same_effect_as_its_client_method(
    state, run_command, machine, tmp_path, monkeypatch, autojump_clock
) -> None:
    monkeypatch.setattr(power.time, "time", lambda: NOW)
    for action in get_args(PowerAction):
        for word in ("web", "web.1"):
            by_command = machine.cluster = prepare(FakeCluster(tmp_path), state)
            by_method = prepare(FakeCluster(tmp_path), state)

            async def command(action: str = action, word: str = word) -> None:
                await run_command(f"{action} {word}")

            async def method(action: Any = action, word: str = word, cluster: Any = by_method) -> None:
                view = await cluster.view()
                await power.apply_power_action(cluster, view, resolve(word, view), action)

            assert await effects_of(method, by_method) == await effects_of(command, by_command), (action, word)


async def test_the_client_method_starts_the_dependencies_that_up_left_out(cluster) -> None:
    view = await prepare(cluster, "left out with its dependency").view()
    await power.apply_power_action(cluster, view, resolve("web", view), "start")
    assert not cluster.service("db").stopped
    assert not cluster.service("web").stopped


@pytest.mark.parametrize("state", ["running", "one replica failed", "update paused", "being updated", "scaled up"])
async def test_a_service_is_paused_only_if_no_replica_is_about_to_get_a_new_task(cluster, state: str) -> None:
    view = await prepare(cluster, state).view()
    if state in ("being updated", "scaled up"):
        with pytest.raises(Refused, match=r"about to get a new task.* such as web\.1"):
            await power.apply_power_action(cluster, view, resolve("web", view), "pause")
        await power.apply_power_action(cluster, view, resolve("web.1", view), "pause")
    else:
        await power.apply_power_action(cluster, view, resolve("web", view), "pause")
    signals = [call for _, call in cluster.asked if isinstance(call, SignalTask)]
    assert len(signals) == (2 if state in ("running", "update paused") else 1)

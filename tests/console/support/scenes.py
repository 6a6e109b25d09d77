"""Scenes that prepare the scripted cluster for a picture. Each is called as `scene(app, cluster, pilot)`."""

from collections.abc import Awaitable, Callable
from typing import Any

import attrs

from swarmtui.console.app import ConsoleApp
from swarmtui.console.facts import ScreenFacts
from swarmtui.console.model.observations import TaskUsage, UsageSeen
from swarmtui.console.panes.bars.status_line import StatusLine
from swarmtui.console.view import View
from swarmtui.objects.states import TaskState
from tests.console.support.fake_cluster import ScriptedCluster

Scene = Callable[[ConsoleApp, ScriptedCluster, Any], Awaitable[None]]


def scripted(**options: Any) -> tuple[ConsoleApp, ScriptedCluster]:
    """Create the application on a scripted cluster. It uses the cluster's clock and paints only on request."""
    cluster = ScriptedCluster()
    options = {"ascii_only": False, "paint_interval_s": None, "utc": True, **options}
    return ConsoleApp(cluster.manifest, cluster, now=lambda: cluster.now, **options), cluster


async def play(scene: Scene, app: ConsoleApp, cluster: ScriptedCluster, pilot: Any) -> None:
    """Run the scene and paint the result twice: the first paint requests log entries, and the second shows them."""
    await cluster.wait_until_started()
    await scene(app, cluster, pilot)
    running = [task.id for task in cluster.tasks.values() if task.status.state is TaskState.RUNNING]
    cluster.emit(UsageSeen(tuple(TaskUsage(id, at % 3, (9 + at) * 2**20) for at, id in enumerate(running))))
    for _ in range(2):
        app.paint()
        await pilot.pause()


async def calm(app: ConsoleApp, cluster: ScriptedCluster, pilot: Any) -> None:
    """Run one minute of writes without faults."""
    cluster.open()
    for second in range(60):
        cluster.step(1.0, writes=1)
        if second % 10 == 0:
            app.paint()
    for _ in range(2):
        app.paint()
        await pilot.pause()


async def run_for(app: ConsoleApp, cluster: ScriptedCluster, seconds: int) -> None:
    for _ in range(seconds):
        cluster.step(1.0, writes=1)
        app.paint()


async def leader_killed(app: ConsoleApp, cluster: ScriptedCluster, pilot: Any) -> None:
    await calm(app, cluster, pilot)
    cluster.apply_command("kill", "n1")
    await run_for(app, cluster, 5)


async def leader_cut_off(app: ConsoleApp, cluster: ScriptedCluster, pilot: Any) -> None:
    await calm(app, cluster, pilot)
    cluster.apply_command("partition", "n1", "n2")
    await run_for(app, cluster, 3)
    cluster.count_down("n1", "n2")
    await run_for(app, cluster, 2)


async def quorum_lost(app: ConsoleApp, cluster: ScriptedCluster, pilot: Any) -> None:
    await calm(app, cluster, pilot)
    for name in ("n1", "n2", "n3"):
        cluster.apply_command("kill", name)
        await run_for(app, cluster, 2)


async def everything_lost(app: ConsoleApp, cluster: ScriptedCluster, pilot: Any) -> None:
    await calm(app, cluster, pilot)
    cluster.silent.update(cluster.nodes)
    cluster.host_responds = False
    cluster.emit_host_report()
    await run_for(app, cluster, 12)


async def troubled(app: ConsoleApp, cluster: ScriptedCluster, pilot: Any) -> None:
    """Create a failed task, an unschedulable task, a drained node and a paused node."""
    await calm(app, cluster, pilot)
    flaky = next(task for task in cluster.tasks.values() if task.service_name == "flaky")
    cluster.change(flaky, TaskState.FAILED, "task: non-zero exit (1): flaky: the dice said 1 of 6")
    cluster.place("flaky", 1, "n3", cluster.now, TaskState.READY)
    stuck = cluster.place("web", 6, "", cluster.now, TaskState.PENDING)
    why = "no suitable node (scheduling constraints not satisfied on 7 nodes)"
    cluster.tasks[stuck.id] = attrs.evolve(stuck, status=attrs.evolve(stuck.status, error=why))
    cluster.scale("web", 6)
    cluster.apply_command("drain", "n2")
    cluster.apply_command("pause", "n5")
    await run_for(app, cluster, 4)


def pressing(scene: Scene, *keys: str) -> Scene:
    async def then(app: ConsoleApp, cluster: ScriptedCluster, pilot: Any) -> None:
        await scene(app, cluster, pilot)
        app.paint()
        for key in keys:
            await pilot.press(key)
            await pilot.pause()
            app.paint()
        await pilot.pause()

    return then


async def not_yet_connected(app: ConsoleApp, cluster: ScriptedCluster, pilot: Any) -> None:
    await pilot.pause()


def project_header(observed: Any) -> str:
    """Return the header of a one-manager project on a wide screen."""
    status, model = StatusLine(), observed.model
    status.use_facts(ScreenFacts(shows_raft=False))
    view = View(observed.snapshot(), model.log, (), model.output, observed.now)
    return "".join(text for text, _ in status.draw(view, 200, 1)[0])

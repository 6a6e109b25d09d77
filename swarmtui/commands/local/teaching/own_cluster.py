"""Creates a temporary cluster for a lesson and deletes it afterwards."""

import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import attrs
import trio

from swarmtui.client.cluster import Cluster, connect_to
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Failure, Item
from swarmtui.commands.local.apply.carry_out import apply_project
from swarmtui.commands.local.apply.inputs import ApplyRequest, Verb
from swarmtui.commands.local.teaching.player import Player
from swarmtui.commands.local.teaching.visitor import Visitor
from swarmtui.commands.local.temporary.directory import temporary_directory
from swarmtui.commands.machine.machine import CLUSTER_DIRECTORY
from swarmtui.datadir.layout import Layout
from swarmtui.datadir.user_state import state_directory
from swarmtui.lessons.lesson import WITHIN_S, Lesson, LessonStep
from swarmtui.lessons.variables import LessonCondition
from swarmtui.objects.specs import ReplicatedMode
from swarmtui.platforms.free_ports import free_port
from swarmtui.project.cluster_file import ClusterFile


class _Quiet:
    """An output that shows nothing, and raises CommandFailed for a failure."""

    def show(self, item: Item) -> None:
        if isinstance(item, Failure):
            raise CommandFailed(item.text)


def with_fast_timings(file: ClusterFile) -> ClusterFile:
    """Apply the shortest timings that do not cause spurious elections on a busy machine."""
    raft = attrs.evolve(file.raft, heartbeat_s=0.1, election_timeout_s=1.0)
    return attrs.evolve(file, raft=raft, agent_heartbeat_s=0.4, node_timeout_s=2.0)


@contextmanager
def lesson_cluster(context: Context, lesson: Lesson, player: Player) -> Iterator[Path]:
    """Start a lesson's cluster, run its services and setup step, and yield its `.swarmtui/` directory."""
    context = attrs.evolve(context, out=_Quiet())
    with temporary_directory(context, state_directory() / "lessons") as base:
        context.machine.create(lesson.cluster, base, ())
        trio.run(start_cluster, context, base / CLUSTER_DIRECTORY, lesson, player)
        yield base / CLUSTER_DIRECTORY


async def start_cluster(context: Context, directory: Path, lesson: Lesson, player: Player) -> None:
    """Start the cluster that was created in `directory`, and bring it into the state of the lesson's first page."""
    file = lesson.cluster
    if lesson.visit:
        port = free_port(excluded=lambda port: False)  # several students may share the machine
        file = _with_published_port(file, lesson.visit, port)
        player.visitor = Visitor(port)
    first_manager = lesson.cluster.managers[0].name
    nodes_ready = [LessonCondition(f"{node.name}.status", "==", "ready") for node in file.nodes]
    services_running = [
        LessonCondition(f"{name}.running", "==", str(spec.mode.replicas))
        for name, spec in file.services.items()
        if isinstance(spec.mode, ReplicatedMode)
    ]
    await context.machine.ensure_host(directory)
    context.machine.register(directory)
    async with connect_to(directory) as cluster:
        await player.play(LessonStep(until=(LessonCondition("leader", "!=", "none"), *nodes_ready)), cluster)
        await apply_project(attrs.evolve(context, connected_cluster=cluster), ApplyRequest(verb=Verb.DEPLOY, file=file))
        await player.play(
            LessonStep(
                run=(f"raft transfer {first_manager}",),
                until=(LessonCondition("leader", "==", first_manager), *services_running),
            ),
            cluster,
        )
        await _set_up(lesson, player, cluster)


async def _set_up(lesson: Lesson, player: Player, cluster: Cluster) -> None:
    for move in lesson.setup:
        await player.play(move, cluster)
    for name in lesson.destroy:
        await player.play(LessonStep(run=(f"kill node/{name}",)), cluster)
        shutil.rmtree(Layout(cluster.directory).node(name).directory, ignore_errors=True)
    if player.visitor is not None:
        with trio.move_on_after(WITHIN_S) as limit:
            await player.visitor.wait_until_served()
        if limit.cancelled_caught:
            raise CommandFailed(f"{lesson.visit} did not answer GET / with the status 200 within {WITHIN_S:g} s")
    player.readings.forget_history()
    await player.poll(cluster)


def _with_published_port(file: ClusterFile, service: str, number: int) -> ClusterFile:
    spec = file.services[service]
    (port,) = spec.endpoint_spec.ports
    endpoint = attrs.evolve(spec.endpoint_spec, ports=(attrs.evolve(port, published_port=number),))
    return attrs.evolve(file, services={**file.services, service: attrs.evolve(spec, endpoint_spec=endpoint)})

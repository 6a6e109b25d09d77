"""Implements `run`, `attach` and `stats` for containers. Imported on demand, because it loads an HTTP client."""

from collections.abc import Mapping, Sequence

import trio

from swarmtui.client.cluster import Cluster
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed, FailedWith
from swarmtui.commands.framework.output import Note
from swarmtui.commands.interactive import containers
from swarmtui.commands.interactive.attach import Incomplete, TaskUnreachable
from swarmtui.commands.interactive.one_off import CannotRun, Project
from swarmtui.commands.interactive.one_off_container import RunOverrides, create_one_off_container
from swarmtui.commands.machine.foreground_container import run_in_foreground
from swarmtui.inspection.usage import Usage
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Task
from swarmtui.objects.specs import ServiceSpec
from swarmtui.util.errors import ExpectedError
from swarmtui.wire.task_calls import EnterTask, TaskSurroundings

CANNOT_RUN = 125  # the exit code that `docker run` uses
CONCURRENT_REQUESTS_MAX = 32


async def run_container(
    context: Context, service: ServiceSpec, request: RunOverrides, project: Project, *, fails_on_signal: bool
) -> int:
    """Run a one-off container of the service in the foreground, and return its exit code."""

    def show_note(text: str, trouble: str = "", pull: str = "", **_: object) -> None:
        context.out.show(Note(text))

    shell = context.place.environment
    grace_s = service.task_template.container_spec.stop_grace_period_ns / SECOND_NS
    try:
        async with create_one_off_container(service, request, project, shell, show_note) as (engine, id):
            return await run_in_foreground(
                engine, id, is_terminal=request.is_terminal, grace_s=grace_s, fails_on_signal=fails_on_signal
            )
    except CannotRun as error:
        raise FailedWith(str(error), CANNOT_RUN) from None


async def attach_container(task: TaskSurroundings, *, is_terminal: bool, detach_keys: bytes | None) -> int:
    try:
        return await containers.attach(task.engine, task.container, is_terminal=is_terminal, keys=detach_keys)
    except TaskUnreachable as error:
        raise CommandFailed(str(error)) from None
    except Incomplete as error:
        raise FailedWith(str(error), error.exit_code) from None


async def container_usage(cluster: Cluster, tasks: Sequence[Task], node_names: Mapping[str, str]) -> dict[str, Usage]:
    """Return the resource usage by task ID, omitting ended and unreachable tasks. `node_names` maps IDs to names."""
    usage_by_task: dict[str, Usage] = {}
    limiter = trio.CapacityLimiter(CONCURRENT_REQUESTS_MAX)

    async def fetch_usage(task: Task) -> None:
        async with limiter:
            try:
                surroundings = await cluster.ask(node_names.get(task.node_id, ""), EnterTask(task.id, attach=False))
            except ExpectedError:
                return
            if not surroundings.container:
                return
            if usage := await containers.usage_of_container(surroundings.engine, surroundings.container):
                usage_by_task[task.id] = usage

    async with trio.open_nursery() as nursery:
        for task in tasks:
            nursery.start_soon(fetch_usage, task)
    return usage_by_task

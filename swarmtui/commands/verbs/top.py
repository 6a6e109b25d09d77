"""`top`: lists the processes of running tasks."""

from collections.abc import Iterable, Iterator

import psutil

from swarmtui.commands.cluster.query.running_task import locate_task, running_tasks
from swarmtui.commands.framework.command import Arguments, Command
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.options.compose import SERVICES
from swarmtui.commands.framework.output import Column, Listing, Row
from swarmtui.commands.framework.place import Place
from swarmtui.commands.machine.docker_command import docker_argv_for_engine, run_docker
from swarmtui.inspection.usage import pids_of_task
from swarmtui.platforms.psutil_errors import UNREADABLE
from swarmtui.wire.task_calls import TaskSurroundings

COLUMNS = (
    Column("TASK", "Task"),
    Column("USER", "User"),
    Column("PID", "PID"),
    Column("COMMAND", "Command", shrinks=True),
)
Process = tuple[str, int, str]  # user, pid, command


async def run_top(context: Context, arguments: Arguments) -> None:
    rows = []
    for task in await running_tasks(context, arguments.repeated(SERVICES)):
        _, node, surroundings = await locate_task(context, task.id, attach=False)
        processes: Iterable[Process]
        if surroundings.container:
            processes = await _container_processes(context.place, surroundings)
        else:
            processes = _process_tree(task.status.pid)
        for user, pid, command in processes:
            rows.append(Row({"Task": task.name_on(node), "User": user, "PID": pid, "Command": command}))
    context.out.show(Listing(COLUMNS, rows, quiet="PID"))


async def _container_processes(place: Place, surroundings: TaskSurroundings) -> list[Process]:
    """List a container's processes. Docker and Podman both print the user and PID first, and the command last."""
    environment = place.environment
    command = (*docker_argv_for_engine(surroundings.engine, environment), "top", surroundings.container)
    result = await run_docker(environment, command, capture_stdout=True, capture_stderr=True)
    if result.returncode:
        raise CommandFailed(f"cannot list the processes: {result.stderr.decode(errors='replace').strip()}")
    heading, *lines = result.stdout.decode(errors="replace").splitlines()
    rows = (line.split(maxsplit=len(heading.split()) - 1) for line in lines)
    return [(row[0], int(row[1]), row[-1].rstrip()) for row in rows]


def _process_tree(pid: int) -> Iterator[Process]:
    for member in pids_of_task(pid):
        try:
            process = psutil.Process(member)
            yield process.username(), member, " ".join(process.cmdline())
        except UNREADABLE:
            continue  # it has just exited


COMMANDS: tuple[Command, ...] = (
    Command(name=("top",), summary="List the processes of running tasks", parameters=(SERVICES,), run=run_top),
)

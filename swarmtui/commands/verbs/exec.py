"""`exec`: runs a command in the environment of a running task."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

import trio

from swarmtui.commands.framework.command import (
    Arguments,
    Command,
    Completes,
    Context,
    Parameter,
    Risk,
    flag,
    option,
)
from swarmtui.commands.framework.errors import CommandFailed, FailedWith
from swarmtui.commands.query.running_task import TARGET, enter_task
from swarmtui.commands.verbs.run import OWN_TERMINAL, VARIABLES, with_variables
from swarmtui.objects.quantities import SECOND_NS

if TYPE_CHECKING:
    from swarmtui.wire.task_calls import TaskSurroundings


GRACE_MAX_S = 1.0  # for a command whose task has ended: an interactive shell ignores SIGTERM
KILLED = 137  # as `docker exec` when the container ends


async def run_exec(context: Context, arguments: Arguments) -> None:
    command = arguments.texts("command")
    if not command:
        raise CommandFailed(f"missing command, for example: swarmtui exec {arguments.text('target')} -- env")
    task, node, found = await enter_task(context, arguments.text("target"), attach=False)
    grace_s = task.spec.container_spec.stop_grace_period_ns / SECOND_NS
    if found.container:
        argv = _inside(context, found, with_variables(arguments, context), arguments.text("workdir"), command)
        code = await context.machine.run_program(argv, context.place.environment, grace_s)
        if code:
            raise FailedWith("", code)
        return
    environment = dict(os.fsdecode(variable).split("=", 1) for variable in found.environment)
    environment |= {name: value for name in ("TERM",) if (value := context.place.environment.get(name))}
    environment |= with_variables(arguments, context)
    directory = os.path.join(os.fsdecode(found.directory), arguments.text("workdir"))
    if user := task.spec.container_spec.user:
        command = context.machine.as_user(user, command)
    outcome: int | FailedWith = FailedWith(f"{task.name_on(node)} exited, so the command was stopped", KILLED)

    async def end_with_task() -> None:
        await context.machine.process_ended(task.status.pid)  # its node may be dead, and cannot be asked
        nursery.cancel_scope.cancel()

    async with trio.open_nursery() as nursery:
        if task.status.pid:
            nursery.start_soon(end_with_task)
        try:
            outcome = await context.machine.run_program(
                command, environment, min(grace_s, GRACE_MAX_S), directory=directory
            )
        except FailedWith as error:  # raised outside, or it would come in a group
            outcome = error
        nursery.cancel_scope.cancel()
    if outcome:
        raise outcome if isinstance(outcome, FailedWith) else FailedWith("", outcome)


def _inside(
    context: Context, found: TaskSurroundings, variables: Mapping[str, str], directory: str, command: Sequence[str]
) -> tuple[str, ...]:
    """The docker command brings terminal and program together, whatever the engine is."""
    from swarmtui.commands.machine.docker_command import docker_at

    words = [*docker_at(found.engine, context.place.environment), "exec", "--interactive"]
    if os.isatty(0) and os.isatty(1):
        words.append("--tty")
    for name, value in variables.items():
        words += ["--env", f"{name}={value}"]
    if directory:
        words += ["--workdir", directory]
    return (*words, found.container, *command)


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("exec",),
        summary="Run a command in the environment of a running task",
        detail="The command runs in this terminal with the task's variables, port and working directory, and its "
        "exit code is passed on. It is stopped if the task exits.",
        parameters=(
            VARIABLES,
            option(
                "-w --workdir", "Working directory, relative to the task's", metavar="DIR", completes=Completes.FILE
            ),
            flag("-i --interactive", "Ignored; standard input is always connected"),
            flag("-t --tty", "Ignored; the command always uses this terminal"),
            TARGET,
            Parameter(name="command", rest=True, bare=True, metavar="Command to run", help="What to run"),
        ),
        run=run_exec,
        foreign={"-T": OWN_TERMINAL},
        risk=Risk.CHANGE,
        in_console=False,
        examples=("exec web env", "exec web.2 -- python manage.py shell"),
    ),
)

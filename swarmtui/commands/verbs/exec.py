"""`exec`: runs a command in the environment of a running task."""

import os
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

from swarmtui.commands.cluster.query.running_task import TARGET, locate_task, replica_name
from swarmtui.commands.framework.command import Arguments, Command, Parameter, Risk, flag
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed, FailedWith
from swarmtui.commands.framework.options.compose import REPLICA
from swarmtui.commands.framework.options.one_off import COMMAND_OPTIONS, check_process_options, wants_terminal
from swarmtui.commands.framework.output import Note
from swarmtui.commands.local.ports.moved.old_addresses import describe_typed_ports
from swarmtui.commands.machine.docker_command import docker_argv_for_engine, exec_variables
from swarmtui.commands.verbs.lock import LOCK_VARIABLE
from swarmtui.commands.verbs.run import VARIABLES, env_overrides, refuse_variable_as_name
from swarmtui.datadir.markers.moved_ports import read_port_table
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.util.exception_groups import open_unwrapping_nursery
lazy from swarmtui.commands.docker_swarm.containers import locate_container
lazy from swarmtui.commands.interactive.attach import TaskUnreachable
lazy from swarmtui.commands.interactive.exec_guard import guard_command
lazy from swarmtui.docker_swarm.errors import ChangeUnconfirmed
lazy from swarmtui.docker_swarm.transport import docker_invocation

if TYPE_CHECKING:
    from swarmtui.wire.task_calls import TaskSurroundings


GRACE_MAX_S = 1.0  # short, because an interactive shell ignores the SIGTERM sent when its task exits
KILLED = 137  # the exit code of `docker exec` when the container exits


def _required_command(arguments: Arguments) -> tuple[str, ...]:
    command = arguments.get_texts("command")
    if not command:
        raise CommandFailed(f"missing command, for example: swarmtui exec {arguments.value(TARGET)} -- env")
    return command


async def run_exec(context: Context, arguments: Arguments) -> None:
    refuse_variable_as_name(arguments.value(TARGET))
    command = _required_command(arguments)
    task, node, surroundings = await locate_task(
        context, replica_name(arguments.value(TARGET), arguments), attach=False
    )
    grace_s = task.spec.container_spec.stop_grace_period_ns / SECOND_NS
    table = read_port_table(context.cluster.directory, context.cluster.manifest.id)
    overrides = table.with_new_variables(task.spec, env_overrides(arguments, context.place))
    for text in describe_typed_ports(table, task.spec, command):
        context.out.show(Note(text))
    if surroundings.container:
        if code := await _exec_in_container(context, surroundings, arguments, overrides, grace_s):
            raise FailedWith("", code)
        return
    check_process_options(arguments, task.service_name)
    environment = dict(os.fsdecode(variable).split("=", 1) for variable in surroundings.environment)
    if term := context.place.environment.get("TERM"):
        environment["TERM"] = term
    environment |= overrides
    directory = os.path.join(os.fsdecode(surroundings.directory), arguments.get_text("workdir"))
    if user := arguments.get_text("user") or task.spec.container_spec.user:
        command = context.machine.command_as_user(user, command)
    exit_code: int | None = None

    async def end_with_task() -> None:
        await context.machine.wait_for_pid(task.status.pid)  # watch the process itself, since its node may be down
        nursery.cancel_scope.cancel()

    async with open_unwrapping_nursery() as nursery:
        if task.status.pid:
            nursery.start_soon(end_with_task)
        exit_code = await context.machine.run_program(
            command, environment, min(grace_s, GRACE_MAX_S), directory=directory
        )
        nursery.cancel_scope.cancel()
    if exit_code is None:
        raise FailedWith(f"{task.name_on(node)} exited, so the command was stopped", KILLED)
    if exit_code:
        raise FailedWith("", exit_code)


async def _exec_in_container(
    context: Context, surroundings: TaskSurroundings, arguments: Arguments, overrides: Mapping[str, str], grace_s: float
) -> int:
    """Run the command with `docker exec` and return its exit code.

    Under `swarmtui lock`, the command must not outlive the lock, so a guard ends it if this process is interrupted.
    """

    async def run(guard_variables: Mapping[str, str]) -> int:
        options, docker_environment = exec_variables({**overrides, **guard_variables}, context.place.environment)
        docker = docker_argv_for_engine(surroundings.engine, context.place.environment)
        argv = _docker_exec_command(docker, surroundings.container, arguments, options)
        return await context.machine.run_program(argv, docker_environment, grace_s, fails_on_signal=True)

    if LOCK_VARIABLE not in context.place.environment or arguments.get_flag("detach"):
        return await run({})  # As with Compose, the command outlives an interrupted `exec`.
    try:
        async with guard_command(surroundings.engine, surroundings.container, arguments.get_text("user")) as guard:
            if not guard.variables:
                context.out.show(Note("cannot run /bin/sh in the container, so the command may outlive the lock"))
            code = await run(guard.variables)
            # Only 0 proves that the command has ended. Any other code may come from docker, while the command runs on.
            guard.has_command_ended = code == 0
    except TaskUnreachable as error:
        raise CommandFailed(str(error)) from None
    return code


async def run_docker_exec(context: Context, arguments: Arguments) -> None:
    _required_command(arguments)
    context_name, container = await locate_container(context.swarm, replica_name(arguments.value(TARGET), arguments))

    async def run(docker: Sequence[str], shell: Mapping[str, str]) -> int:
        options, environment = exec_variables(env_overrides(arguments, context.place), shell)
        argv = _docker_exec_command(docker, container, arguments, options)
        return await context.machine.run_program(argv, environment, GRACE_MAX_S, fails_on_signal=True)

    if relay := await context.swarm.ssh_relay(context_name):
        async with relay.serving():
            code = await run(relay.argv, relay.environment)
        if code and relay.failure and relay.changes_sent:
            raise ChangeUnconfirmed(f"{relay.failure}; the command may still be running")
        if code and relay.failure:
            raise relay.failure
    else:
        code = await run(*docker_invocation(context_name))
    if code:
        raise FailedWith("", code)


def _docker_exec_command(
    docker: Sequence[str], container: str, arguments: Arguments, env_options: list[str]
) -> tuple[str, ...]:
    """Build the `docker exec` command line. The docker CLI handles the terminal, for Podman too."""
    words = [*docker, "exec"]
    words.append("--detach" if arguments.get_flag("detach") else "--interactive")
    if wants_terminal(arguments):
        words.append("--tty")
    if arguments.get_flag("privileged"):
        words.append("--privileged")
    words += env_options
    for name in ("workdir", "user"):
        if value := arguments.get_text(name):
            words += [f"--{name}", value]
    return (*words, container, *arguments.get_texts("command"))


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("exec",),
        summary="Run a command in the environment of a running task",
        detail="The command runs in this terminal with the task's variables, port and working directory, and its "
        "exit code is passed on. It is stopped if the task exits.",
        parameters=(
            VARIABLES,
            *COMMAND_OPTIONS,
            flag("-d --detach", "Run in the background of the container"),
            flag("--privileged", "Give the command all capabilities in the container"),
            REPLICA,
            TARGET,
            Parameter(name="command", rest=True, bare=True, metavar="COMMAND [ARG...]", help="Command to run"),
        ),
        run=run_exec,
        on_docker=run_docker_exec,
        risk=Risk.CHANGE,
        in_console=False,
        examples=("exec web env", "exec web.2 -- python manage.py shell"),
    ),
)

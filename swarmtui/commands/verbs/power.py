"""`kill`, `stop`, `start`, `restart`, `pause` and `resume` for nodes, services and tasks.

The host process starts and signals nodes, and each node signals its own tasks. Stopping a service changes its desired
state and is not a fault.
"""

from __future__ import annotations

import secrets
from collections.abc import Awaitable, Callable, Collection, Mapping
from contextlib import suppress

import trio
from msgspec.structs import replace

from swarmtui.client.power import carry_out
from swarmtui.client.power_plan import RestartTask, Revive, Start, Stop, plan_power, why_no_task_runs, with_time_limit
from swarmtui.commands.framework.command import (
    YES,
    Arguments,
    Command,
    Completes,
    Context,
    Parameter,
    Risk,
    flag,
    positional,
)
from swarmtui.commands.framework.effects import TargetView
from swarmtui.commands.framework.errors import CommandFailed, Reworded, WrongUsage
from swarmtui.commands.framework.for_each import for_each
from swarmtui.commands.framework.output import Line, Note
from swarmtui.commands.options.compose import TIMEOUT
from swarmtui.commands.query.confirmation import confirm_and_run
from swarmtui.commands.query.quorum_advice import recovery_advice
from swarmtui.commands.query.target_effects import pause_effect, power_off_effect, restart_effect, stop_effect
from swarmtui.commands.query.targets import (
    NodeTarget,
    ServiceTarget,
    TaskTarget,
    as_command_errors,
    current_tasks,
    has_process,
    resolve,
)
from swarmtui.commands.query.views import fetch, fetch_view
from swarmtui.commands.selection.project import select_files_of
from swarmtui.commands.services.finished_services import services_to_skip
from swarmtui.commands.services.restart import Restarts, spec_for_restart
from swarmtui.commands.verbs.faults import FOR
from swarmtui.commands.waiting.all_services import for_all_services, in_dependency_order
from swarmtui.commands.waiting.ending import AwaitedService, end_wait
from swarmtui.commands.waiting.nodes import wait_until_started
from swarmtui.commands.waiting.services import wait_for_changed_services
from swarmtui.commands.waiting.stop_start import (
    wait_until_replaced,
    wait_until_stopped,
    warn_of_stranded_tasks,
)
from swarmtui.commands.waiting.stop_timeout import stop_with_timeout
from swarmtui.health.obstacles import is_coming_up
from swarmtui.objects.run_state import RunState
from swarmtui.util.errors import ExpectedError
from swarmtui.wire.host_calls import PowerAction

VIEW_TIMEOUT_S = 1.0  # timeout for checking whether a node name is also a service name
_START_ACTIONS = ("start", "restart")

TARGET_HELP = (
    "TARGET is a node, a task (web.2), a service, an ID prefix, or one of leader, follower and worker. "
    "If a node and a service have the same name, use node/NAME or service/NAME."
)
TARGETS = positional("targets", repeated=True, completes=Completes.TARGET, metavar="TARGET")
_ANY_TARGETS = replace(TARGETS, required=False)
_PARAMETERS_WITH_OPTIONAL_TARGETS: Mapping[str, tuple[Parameter, ...]] = {
    "stop": (TIMEOUT, _ANY_TARGETS),
    "start": (flag("--wait", "Ignored; start always waits"), _ANY_TARGETS),
    "restart": (_ANY_TARGETS,),
    "kill": (replace(_ANY_TARGETS, help="Without one, stop a Compose project's services with --timeout 0"),),
}


async def _apply_action(context: Context, arguments: Arguments, action: PowerAction) -> None:
    """Apply `action` to every target, continuing after failures."""
    words = arguments.get_texts("targets")
    node_ids = {node.name: node.id for node in context.cluster.manifest.nodes}
    are_all_nodes = words and all(word in node_ids for word in words)
    if are_all_nodes:  # Nodes can be controlled without a manager, so the view is optional.
        view = await _try_fetch_view(context)
    else:
        view = await _fetch_full_view(context)
    restarts = Restarts(context)
    awaited: list[AwaitedService] = []
    skipped: Collection[str] = ()
    if not words and view is not None and action in _START_ACTIONS:
        skipped = services_to_skip(context, view)

    # The faults of one command share an ID, so that `undo` ends them together.
    order_id = secrets.token_hex(4) if len(words) > 1 else ""

    async def apply_to_target(word: str) -> None:
        target = NodeTarget(node_ids[word], word) if view is None else resolve(word, view)
        timeout_s = arguments.if_declared(TIMEOUT)
        if timeout_s is not None and not isinstance(target, ServiceTarget):
            raise WrongUsage(f"--timeout applies only to services; {target.name} is a {target.kind}")
        if isinstance(target, NodeTarget) and action in _START_ACTIONS:
            await _start_node(context, target.name, action)
        elif isinstance(target, NodeTarget):
            await context.cluster.host.power(target.name, action, for_s=arguments.if_declared(FOR), order=order_id)
        elif view and isinstance(target, ServiceTarget) and action == "restart" and not target.service.stopped:
            await restarts.request(target.service, view)
            return  # `restarts` shows the name, once the restart is accepted
        else:
            for_s = arguments.if_declared(FOR)
            if for_s is not None and action == "stop":
                raise WrongUsage(f"stop --for applies only to nodes; {target.name} is a {target.kind}")
            # Restarting a stopped scheduled job also runs it at once. Without names, only resume its schedule.
            target_action = "start" if action == "restart" and not words else action

            async def apply() -> None:
                awaited.extend(await _apply_to_service_or_task(context, view, target, target_action, skipped, for_s))

            await stop_with_timeout(context, timeout_s, apply, target.id)
        context.out.show(Line(target.name))

    async def finish() -> None:
        awaited.extend(await restarts.wait())
        await end_wait(context, awaited, is_restart=action == "restart")

    if words:
        has_order = action in ("stop", *_START_ACTIONS)
        ordered = in_dependency_order(words, action, view) if view is not None and has_order else words
        await for_each(context, ordered, apply_to_target, afterwards=finish)
    else:
        await for_all_services(context, action, apply_to_target, skipped=skipped, afterwards=finish)


async def _fetch_full_view(context: Context) -> TargetView:
    return await fetch_view(context, "node", "service", "task")


async def _try_fetch_view(context: Context) -> TargetView | None:
    """Fetch the cluster view, or return None if that fails or is slow: nodes can be controlled without a manager."""
    with trio.move_on_after(VIEW_TIMEOUT_S), suppress(ExpectedError):
        return await _fetch_full_view(context)
    return None


async def _start_node(context: Context, name: str, action: PowerAction) -> None:
    """Start or restart a node.

    If that fails and the quorum is permanently lost, advise recovering the cluster: replacing the node needs a quorum.
    """
    try:
        await context.cluster.host.power(name, action)
        await wait_until_started(context, name)
    except ExpectedError as error:
        if not (advice := await recovery_advice(context.cluster)):
            raise
        raise Reworded(error, f"{error.problem}; {advice}") from None


async def _apply_to_service_or_task(
    context: Context,
    view: TargetView | None,
    target: TaskTarget | ServiceTarget,
    action: PowerAction,
    skipped: Collection[str],
    for_s: float | None,
) -> list[AwaitedService]:
    """Carry out the action as `cluster.host.power` does, and then wait for its effect.

    `skipped` names the finished services that must not be started along the way. After `for_s`, the action is undone.
    """
    if view is None:  # cannot happen: without a view, every target is a node
        raise CommandFailed(f"no such node: {target.name}")
    with as_command_errors():
        step = plan_power(view, target, action, context.wall(), skipped)
        if isinstance(step, Start) and step.stopped_dependencies:
            # The view has stopped dependencies, but this command may have started them since. So plan with a new one.
            step = plan_power(await _fetch_full_view(context), target, action, context.wall(), skipped)
        spec = None
        if isinstance(step, Start):
            for dependency in step.stopped_dependencies:
                context.out.show(Note(f"starting {dependency.name}, which {target.name} depends on"))
            spec = await spec_for_restart(context, step.service)
        written = await carry_out(context.cluster, view, with_time_limit(step, view, for_s), spec)
    match step:
        case Stop(service):
            await wait_until_stopped(context, service, hint_command=f"swarmtui service ps {service.name}")
            await warn_of_stranded_tasks(context, service)
        case Start(service, is_restart=False) if service.stopped and service.schedule:
            pass  # a stopped scheduled job only resumes its schedule
        case Start() | Revive() if written is not None:
            return await wait_for_changed_services(context, [written])
        case Revive(service, stopped_tasks) if stopped_tasks:  # its restart policy replaces them
            return await wait_for_changed_services(context, [service])
        case Revive(service) if is_coming_up(service, view, context.wall()):  # an earlier command started it
            return await wait_for_changed_services(context, [service])
        case Revive(service) if not any(map(has_process, current_tasks(view, service))):
            raise CommandFailed(why_no_task_runs(view, target, context.wall()))
        case RestartTask(task):
            return await wait_until_replaced(context, task)
    return []


async def run_kill(context: Context, arguments: Arguments) -> None:
    if arguments.get_texts("targets"):
        await _apply_action(context, arguments, "kill")
    else:
        await _kill_project(context, arguments)


async def _kill_project(context: Context, arguments: Arguments) -> None:
    """End the services of the command's files and profiles at once. As in Compose, nothing restarts them."""
    from swarmtui.commands.loading.project import read_cluster_project  # slow to import

    manifest = context.cluster.manifest
    selection = select_files_of(context, context.cluster.directory)
    is_compose = bool(manifest.compose_project and selection.files)
    # The console (`stays_connected`) is refused: it decides from the targets whether to ask for confirmation, so it
    # would kill every service without asking.
    if not is_compose or context.stays_connected or arguments.get(FOR) is not None:
        raise WrongUsage("kill needs a TARGET; to kill all services: swarmtui stop --timeout 0")
    file_services = read_cluster_project(context, selection, manifest).services
    services = (await fetch(context, "service")).services
    targets = [
        service.id
        for service in services
        if service.name in file_services and service.run_state is not RunState.LEFT_OUT
    ]
    if not targets:
        context.out.show(Note("no services to kill"))
        return
    stop = Arguments.of(STOP.parameters, targets=targets, timeout=0.0, yes=arguments.get(YES))
    await confirm_and_run(context, STOP, stop)


def _make_handler(action: PowerAction) -> Callable[[Context, Arguments], Awaitable[None]]:
    async def run(context: Context, arguments: Arguments) -> None:
        await _apply_action(context, arguments, action)

    return run


async def run_docker_restart(context: Context, arguments: Arguments) -> None:
    from swarmtui.commands.docker_swarm import services

    await services.restart(context, arguments)


def _power_command(action: PowerAction, summary: str, risk: Risk, undo: str, *, takes_for: bool = False) -> Command:
    """Define the command for one action. `takes_for` gives it the option --for."""
    effects = {"pause": pause_effect, "restart": restart_effect, "stop": stop_effect, "start": None, "resume": None}
    effect = effects.get(action, power_off_effect)
    detail = TARGET_HELP
    if action in ("stop", *_START_ACTIONS):
        detail += " Default: all services."
    parameters: list[Parameter] = []
    if takes_for:
        parameters.append(FOR)
    if effect:
        parameters.append(YES)
    parameters += _PARAMETERS_WITH_OPTIONAL_TARGETS.get(action, (TARGETS,))
    examples: tuple[str, ...] = ()
    if action in ("kill", "pause"):
        examples = (f"{action} leader", f"{action} n3 web.2", f"{action} db --for 10s")
    return Command(
        name=(action,),
        summary=summary,
        detail=detail,
        parameters=tuple(parameters),
        run=run_kill if action == "kill" else _make_handler(action),
        on_docker=run_docker_restart if action == "restart" else None,
        risk=risk,
        undo=undo,
        effect=effect,
        examples=examples,
    )


STOP = _power_command("stop", "Stop nodes, services or tasks gracefully", Risk.FAULT, "start", takes_for=True)
COMMANDS: tuple[Command, ...] = (
    _power_command(
        "kill", "Kill nodes, services or tasks to simulate a crash (SIGKILL)", Risk.FAULT, "start", takes_for=True
    ),
    STOP,
    _power_command("start", "Start killed or stopped nodes and services", Risk.CHANGE, "stop"),
    _power_command("restart", "Restart nodes, services or tasks", Risk.FAULT, ""),
    _power_command("pause", "Pause nodes, services or tasks (SIGSTOP)", Risk.FAULT, "resume", takes_for=True),
    _power_command("resume", "Resume paused nodes, services or tasks", Risk.CHANGE, "pause"),
)

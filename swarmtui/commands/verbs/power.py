"""`kill`, `stop`, `start`, `restart`, `pause` and `resume` for nodes, services and tasks.

The host process starts and signals nodes, and each node signals its own tasks. Stopping a service changes its desired
state and is not a fault.
"""

from __future__ import annotations

import secrets
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial

import attrs
import trio

from swarmtui.commands.deploy.restart import Restarts, refuse_if_kept_down, spec_for_restart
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
from swarmtui.commands.framework.effects import View
from swarmtui.commands.framework.errors import CommandFailed, FailedWith, WrongUsage
from swarmtui.commands.framework.for_each import for_each
from swarmtui.commands.framework.output import Line
from swarmtui.commands.options.compose import TIMEOUT
from swarmtui.commands.query.quorum_advice import recovery_advice
from swarmtui.commands.query.target_effects import pause_effect, power_off_effect, restart_effect, stop_effect
from swarmtui.commands.query.targets import (
    NodeTarget,
    ServiceTarget,
    Target,
    TaskTarget,
    current_tasks,
    has_process,
    live_task,
    live_tasks,
    node_names,
    resolve,
)
from swarmtui.commands.query.views import fetch_view
from swarmtui.commands.verbs.faults import FOR
from swarmtui.commands.waiting.all_services import for_all_services
from swarmtui.commands.waiting.dependencies import find_obstacle
from swarmtui.commands.waiting.stop_start import (
    start_exited_replicas,
    start_service,
    stop_service,
    wait_until_replaced,
    warn_of_tasks_left,
)
from swarmtui.commands.waiting.stop_timeout import stop_with_timeout
from swarmtui.objects.records import Service, Task
from swarmtui.objects.updates import Phase, phase_of
from swarmtui.util.errors import ExpectedError
from swarmtui.wire.host_calls import Power, PowerAction
from swarmtui.wire.task_calls import SignalTask

START_TIMEOUT_S = 5.0  # time for a started node to respond or exit
START_POLL_INTERVAL_S = 0.05
VIEW_TIMEOUT_S = 1.0  # timeout for checking whether a node name is also a service name
_START_ACTIONS = ("start", "restart")

TARGETS = positional("targets", repeated=True, completes=Completes.TARGET, metavar="TARGET")
_ANY_TARGETS = attrs.evolve(TARGETS, required=False)
_PARAMETERS_WITH_OPTIONAL_TARGETS: Mapping[str, tuple[Parameter, ...]] = {
    "stop": (TIMEOUT, _ANY_TARGETS),
    "start": (flag("--wait", "Ignored; start always waits"), _ANY_TARGETS),
    "restart": (_ANY_TARGETS,),
}


async def _apply_action(context: Context, arguments: Arguments, action: PowerAction) -> None:
    """Apply `action` to every target, continuing after failures."""
    words = arguments.get_texts("targets")
    known = {node.name: node.id for node in context.cluster.manifest.nodes}
    are_all_known = words and all(word in known for word in words)
    view = await _try_fetch_view(context) if are_all_known else await _fetch_full_view(context)
    restarts = Restarts(context)

    order = secrets.token_hex(4) if len(words) > 1 else ""

    async def apply_to_target(word: str) -> None:
        target = NodeTarget(known[word], word) if view is None else resolve(word, view)
        if (timeout_s := arguments.if_declared(TIMEOUT)) is not None and not isinstance(target, ServiceTarget):
            raise WrongUsage(f"--timeout applies only to services; {target.name} is a {target.kind}")
        if isinstance(target, NodeTarget) and action in _START_ACTIONS:
            await _start_node(context, target.name, action)
        elif isinstance(target, NodeTarget):
            await context.cluster.host.power(target.name, action, for_s=arguments.if_declared(FOR), order=order)
        elif view and isinstance(target, ServiceTarget) and action == "restart" and not target.service.stopped:
            await restarts.request(target.service, view)
            return  # `restarts` shows the name, once the restart is accepted
        else:
            _reject_duration_option(arguments, target)
            await stop_with_timeout(
                context, timeout_s, partial(_apply_to_service_or_task, context, view, target, action), target.id
            )
        context.out.show(Line(target.name))

    if words:
        await for_each(context, words, apply_to_target, before_raising=restarts.wait)
    else:
        await for_all_services(context, action, apply_to_target, before_raising=restarts.wait)


async def _fetch_full_view(context: Context) -> View:
    return await fetch_view(context, "node", "service", "task")


async def _try_fetch_view(context: Context) -> View | None:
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
        await _wait_until_started(context, name)
    except ExpectedError as error:
        if not (advice := await recovery_advice(context.cluster)):
            raise
        raise FailedWith(f"{str(error).partition('; ')[0]}; {advice}", error.exit_code) from None


async def _wait_until_started(context: Context, name: str) -> None:
    """Wait until a started node responds, and raise if it exits first, as it does when its directory is unusable.

    Gives up silently after START_TIMEOUT_S, because replaying a long log can take longer.
    """
    with trio.move_on_after(START_TIMEOUT_S):
        while await context.cluster.report(name, START_POLL_INTERVAL_S) is None:
            report = await context.cluster.host.report()
            node = next((node for node in report.nodes if node.name == name), None)
            if node is None or node.power in (Power.REFUSED, Power.EXITED):
                raise CommandFailed(f"{name} is {node.power.value}: {node.text}" if node else f"{name} is gone")
            await trio.sleep(START_POLL_INTERVAL_S)


def _reject_duration_option(arguments: Arguments, target: Target) -> None:
    if arguments.if_declared(FOR) is not None:
        raise WrongUsage(f"--for applies only to nodes; {target.name} is a {target.kind}")


async def _apply_to_service_or_task(
    context: Context, view: View | None, target: TaskTarget | ServiceTarget, action: str
) -> None:
    if view is None:  # cannot happen: without a view, every target is a node
        raise CommandFailed(f"no such node: {target.name}")
    if isinstance(target, ServiceTarget):
        if await _try_service_action(context, view, target.service, action):
            return
        tasks = current_tasks(view, target.service) if action == "start" else live_tasks(view, target)
    else:
        tasks = [target.task if action == "start" else live_task(view, target)]
        if action == "restart":
            _refuse_task_restart(context, view, tasks[0])
    names = node_names(view)
    if action == "start":
        _require_running_task(target, tasks, view, context.wall())
        return
    if not tasks and action in ("pause", "kill", "stop"):
        raise CommandFailed(f"{target.name} has no running task")
    for task in tasks:
        await _signal_task(context, task, names, "stop" if action == "restart" else action)
        if action == "restart":
            await wait_until_replaced(context, task)


def _refuse_task_restart(context: Context, view: View, task: Task) -> None:
    """Refuse to restart a task that would stay down, or during an update, which would count the exit as a failure."""
    for service in (one for one in view.services if one.id == task.service_id):
        refuse_if_kept_down(context, service, view)
        if phase_of(service) in (Phase.PENDING, Phase.UPDATING, Phase.ROLLING_BACK):
            advice = f"wait for that, or restart all its tasks with: swarmtui restart {service.name}"
            raise CommandFailed(f"{service.name} is being updated; {advice}")


async def _try_service_action(context: Context, view: View, service: Service, action: str) -> bool:
    """Stop or start a whole service. Return False if the action must be applied to its tasks instead."""
    if action == "stop":
        await stop_service(context, service)
        await warn_of_tasks_left(context, service)
        return True
    if action in _START_ACTIONS and (service.stopped or not current_tasks(view, service)):
        await start_service(context, service, await spec_for_restart(context, service))
        return True
    return action == "start" and await start_exited_replicas(context, service)


def _require_running_task(target: TaskTarget | ServiceTarget, tasks: Sequence[Task], view: View, now: float) -> None:
    """Raise an error with advice if none of the tasks is running. Only the managers can start tasks."""
    if any(map(has_process, tasks)):
        return
    service = target.service.name if isinstance(target, ServiceTarget) else target.task.service_name
    if isinstance(target, TaskTarget) and target.task.status.state.is_terminal:
        raise CommandFailed(f"{target.name} is not running; start exited replicas with: swarmtui start {service}")
    if obstacle := next((find_obstacle(one, view, now) for one in view.services if one.name == service), None):
        raise CommandFailed(f"{target.name} is not running, because {obstacle}; {obstacle.trouble.see}")
    raise CommandFailed(
        f"{target.name} is not running; to see why the managers have not started it: swarmtui service ps {service}"
    )


async def _signal_task(context: Context, task: Task, names: Mapping[str, str], action: str) -> None:
    if task.status.state.is_terminal and action in ("kill", "stop"):
        return
    node = names.get(task.node_id)
    if node is None or task.status.state.is_terminal:
        raise CommandFailed(f"{task.name_on(node or '')} is not running")
    answer = await context.cluster.ask(node, SignalTask(task.id, action))
    if answer.refused:
        raise CommandFailed(answer.refused)


def _make_handler(action: PowerAction) -> Callable[[Context, Arguments], Awaitable[None]]:
    async def run(context: Context, arguments: Arguments) -> None:
        await _apply_action(context, arguments, action)

    return run


async def run_docker_restart(context: Context, arguments: Arguments) -> None:
    from swarmtui.commands.docker_swarm import services

    await services.restart(context, arguments)


def _power_command(action: PowerAction, summary: str, risk: Risk, undo: str, *, takes_for: bool = False) -> Command:
    effects = {"pause": pause_effect, "restart": restart_effect, "stop": stop_effect, "start": None, "resume": None}
    effect = effects.get(action, power_off_effect)
    return Command(
        name=(action,),
        summary=summary,
        detail="TARGET is a node, a task (web.2), a service, an ID prefix, or one of leader, follower and worker. "
        "If a node and a service have the same name, use node/NAME or service/NAME."
        + (" Default: all services." if action in _PARAMETERS_WITH_OPTIONAL_TARGETS else ""),
        parameters=(
            *((FOR,) if takes_for else ()),
            *((YES,) if effect else ()),
            *_PARAMETERS_WITH_OPTIONAL_TARGETS.get(action, (TARGETS,)),
        ),
        run=_make_handler(action),
        on_docker=run_docker_restart if action == "restart" else None,
        risk=risk,
        undo=undo,
        effect=effect,
        examples=(f"{action} leader", f"{action} n3 web.2") if action in ("kill", "pause") else (),
    )


COMMANDS: tuple[Command, ...] = (
    _power_command("kill", "Kill nodes or tasks to simulate a crash (SIGKILL)", Risk.FAULT, "start", takes_for=True),
    _power_command("stop", "Stop nodes, services or tasks gracefully", Risk.FAULT, "start", takes_for=True),
    _power_command("start", "Start killed or stopped nodes and services", Risk.CHANGE, "stop"),
    _power_command("restart", "Restart nodes, services or tasks", Risk.FAULT, ""),
    _power_command("pause", "Pause nodes or tasks (SIGSTOP)", Risk.FAULT, "resume", takes_for=True),
    _power_command("resume", "Resume paused nodes or tasks", Risk.CHANGE, "pause"),
)

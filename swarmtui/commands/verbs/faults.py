"""Injects and heals faults: `kill stop start restart pause resume partition cut link heal undo`.

A node is switched by the host, the machine's parent process; a task is signalled by the node that runs it; to stop or to start a
service is no fault but a desired state (`stopped`). Every order is idempotent: what is already so is done.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial

import attrs
import trio

from swarmtui.commands.deploy.spec_change import change_spec
from swarmtui.commands.framework.command import (
    YES,
    Arguments,
    Command,
    Completes,
    Context,
    Parameter,
    Risk,
    flag,
    option,
    positional,
)
from swarmtui.commands.framework.effects import Effect, View, cutting, splitting
from swarmtui.commands.framework.errors import CommandFailed, FailedWith, WrongUsage, exit_code_of
from swarmtui.commands.framework.for_each import for_each
from swarmtui.commands.framework.output import Line
from swarmtui.commands.options.compose import TIMEOUT
from swarmtui.commands.query.quorum_advice import only_way
from swarmtui.commands.query.target_effects import restart_effect, stop_effect, switch_effect
from swarmtui.commands.query.targets import (
    NodeTarget,
    ServiceTarget,
    Target,
    TaskTarget,
    current_tasks,
    node_names,
    resolve,
    resolve_node,
)
from swarmtui.commands.query.views import fetch_view
from swarmtui.commands.waiting.all_services import for_all_services
from swarmtui.commands.waiting.stop_start import start_ended, start_service, stop_service
from swarmtui.commands.waiting.stop_timeout import with_stop_timeout
from swarmtui.objects.quantities import parse_duration_s
from swarmtui.objects.records import Task
from swarmtui.objects.specs import with_tasks_anew
from swarmtui.objects.states import TaskState
from swarmtui.parsing.tables import nearest
from swarmtui.wire.host_calls import Power
from swarmtui.wire.node_calls import DELAY_MS_MAX
from swarmtui.wire.task_calls import SignalTask

LINK_WORDS = ("delay", "jitter", "loss")
BEGIN_WAIT_S = 5.0  # for a node that was started to answer or to end
BEGIN_POLL_S = 0.05
VIEW_PATIENCE_S = 1.0  # for what else may be meant by the name of a node
_BEGIN = ("start", "restart")
SIDES = "/"  # between the groups of a partition


def _positive(text: str) -> float:
    seconds = parse_duration_s(text)
    if seconds <= 0:
        raise ValueError(f"duration {text!r} must be greater than zero")
    return seconds


FOR = option("--for", "Undo automatically after this duration", metavar="DURATION", name="for_s", reader=_positive)
TARGETS = positional("targets", repeated=True, completes=Completes.TARGET, metavar="TARGET")
_ANY_TARGETS = attrs.evolve(TARGETS, required=False)
_FOR_ALL: Mapping[str, tuple[Parameter, ...]] = {
    "stop": (TIMEOUT, _ANY_TARGETS),
    "start": (flag("--wait", "Ignored; start always waits"), _ANY_TARGETS),
    "restart": (_ANY_TARGETS,),
}


# ------------------------------------------------------------------------------------------------------ power and signals


async def _switch(context: Context, arguments: Arguments, action: str) -> None:
    """Does `action` to every target and goes on after one that failed."""
    words = arguments.texts("targets")
    known = {node.name: node.id for node in context.cluster.manifest.nodes}
    view = await _view_if_any(context) if words and all(word in known for word in words) else await _view(context)

    async def act(word: str) -> None:
        target = NodeTarget(known[word], word) if view is None else resolve(word, view)
        if (timeout_s := arguments.get("timeout")) is not None and not isinstance(target, ServiceTarget):
            raise WrongUsage(f"--timeout applies only to services; {target.name} is a {target.kind}")
        if isinstance(target, NodeTarget) and action in _BEGIN:
            await _begin(context, target.name, action)
        elif isinstance(target, NodeTarget):
            await context.cluster.host.power(target.name, action, for_s=arguments.get("for_s"))
        else:
            _refuse_limit(arguments, target)
            await with_stop_timeout(context, timeout_s, partial(_signal, context, view, target, action), target.id)
        context.out.show(Line(target.name))

    await (for_each(context, words, act) if words else for_all_services(context, action, act))


async def _view(context: Context) -> View:
    return await fetch_view(context, "node", "service", "task")


async def _view_if_any(context: Context) -> View | None:
    """For names of nodes, which a service may have as well. A node can be switched whatever else answers: None."""
    with trio.move_on_after(VIEW_PATIENCE_S):
        try:
            return await _view(context)
        except Exception as error:
            if exit_code_of(error) is None:
                raise
    return None


async def _begin(context: Context, name: str, action: str) -> None:
    """Starts a node. One that is refused says how to put another in its place, which takes a quorum."""
    try:
        await context.cluster.host.power(name, action)
        await _see_it_begin(context, name)
    except Exception as error:
        code = exit_code_of(error)
        if code is None or not (way := await only_way(context.cluster)):
            raise
        raise FailedWith(f"{str(error).partition('; ')[0]}; {way}", code) from None


async def _see_it_begin(context: Context, name: str) -> None:
    """A node that cannot use its directory ends in its first moments: whoever started it is told so, and what to do. One
    that has a long log to read is not waited for to its end."""
    with trio.move_on_after(BEGIN_WAIT_S):
        while await context.cluster.report(name, BEGIN_POLL_S) is None:
            report = await context.cluster.host.report()
            node = next((node for node in report.nodes if node.name == name), None)
            if node is None or node.power in (Power.REFUSED, Power.EXITED):
                raise CommandFailed(f"{name} is {node.power.value}: {node.text}" if node else f"{name} is gone")
            await trio.sleep(BEGIN_POLL_S)


def _refuse_limit(arguments: Arguments, target: Target) -> None:
    if arguments.get("for_s") is not None:
        raise WrongUsage(f"--for applies only to nodes; {target.name} is a {target.kind}")


async def _signal(context: Context, view: View | None, target: TaskTarget | ServiceTarget, action: str) -> None:
    if view is None:  # unreachable by construction: only nodes are found without a view
        raise CommandFailed(f"no such node: {target.name}")
    if isinstance(target, ServiceTarget):
        if action == "restart" and not target.service.stopped:
            await change_spec(context, target.service.id, with_tasks_anew)
            return
        if action == "stop":
            await stop_service(context, target.service)
            return
        if action in _BEGIN and not current_tasks(view, target.service):
            await start_service(context, target.service)
            return
        if action == "start" and await start_ended(context, target.service):
            return
        tasks = [task for task in current_tasks(view, target.service) if _has_process(task)]
    else:
        tasks = [target.task]
    names = node_names(view)
    if action == "start":
        _check_started(target, tasks)
        return
    if not tasks and action in ("pause", "kill", "stop"):
        raise CommandFailed(f"{target.name} has no running task")
    for task in tasks:
        await _signal_task(context, task, names, "stop" if action == "restart" else action)


def _has_process(task: Task) -> bool:
    """It runs, be it healthy yet or not."""
    return TaskState.STARTING <= task.status.state <= TaskState.RUNNING


def _check_started(target: TaskTarget | ServiceTarget, tasks: Sequence[Task]) -> None:
    """Tasks are never started by hand: the managers do, wherever one is missing."""
    if any(map(_has_process, tasks)):
        return
    service = target.service.name if isinstance(target, ServiceTarget) else target.task.service_name
    if isinstance(target, TaskTarget) and target.task.status.state.is_terminal:
        raise CommandFailed(f"{target.name} is not running; start exited replicas with: swarmtui start {service}")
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


def _switcher(action: str) -> Callable[[Context, Arguments], Awaitable[None]]:
    async def run(context: Context, arguments: Arguments) -> None:
        await _switch(context, arguments, action)

    return run


# ----------------------------------------------------------------------------------------------------------------- links


def groups_of(words: Sequence[str], view: View) -> list[tuple[str, ...]]:
    """`A B / C D E` as groups of node names."""
    groups: list[list[str]] = [[]]
    for word in words:
        if word == SIDES:
            groups.append([])
        else:
            groups[-1].append(resolve_node(word, view).name)
    if not all(groups):
        raise WrongUsage("a group is empty; separate groups of nodes with /, for example: partition n1 n2 / n3 n4 n5")
    members = [name for group in groups for name in group]
    for name in members:
        if members.count(name) > 1:
            raise WrongUsage(f"{name} is named twice; a node can be in only one group")
    if len(groups) == 1 and len(members) == len(view.status.nodes):
        raise WrongUsage("all nodes are in the same group; leave out the nodes of the other side")
    return [tuple(group) for group in groups]


async def run_partition(context: Context, arguments: Arguments) -> None:
    view = await fetch_view(context)
    groups = groups_of(arguments.texts("nodes"), view)
    text = await context.cluster.host.partition(groups, for_s=arguments.get("for_s"))
    context.out.show(Line(text or " / ".join(" ".join(group) for group in groups), "Text"))


def partition_effect(view: View, arguments: Arguments) -> Effect:
    return splitting(view, groups_of(arguments.texts("nodes"), view))


async def run_cut(context: Context, arguments: Arguments) -> None:
    view = await fetch_view(context)
    source, target = _ends(arguments, view)
    one_way = arguments.flag("one_way")
    await context.cluster.host.link(source, target, one_way=one_way, cut=True, for_s=arguments.get("for_s"))
    context.out.show(Line(f"{source} {'->' if one_way else '<->'} {target}", "Text"))


def cut_effect(view: View, arguments: Arguments) -> Effect:
    return cutting(view, [_ends(arguments, view)])


def _ends(arguments: Arguments, view: View) -> tuple[str, str]:
    source = resolve_node(arguments.text("source"), view).name
    target = resolve_node(arguments.text("target"), view).name
    if source == target:
        raise WrongUsage(f"a link needs two different nodes; both are {source}")
    return source, target


def parse_link_word(text: str) -> tuple[str, float]:
    """`delay=200ms`, `jitter=50ms`, `loss=10%`: milliseconds, or a share from 0 to 1."""
    key, equals, value = text.partition("=")
    if not equals or key not in LINK_WORDS:
        raise ValueError(f"unknown link setting {text!r}; {nearest(key, [f'{word}=' for word in LINK_WORDS])}")
    if key == "loss":
        return "loss", _share(value)
    milliseconds = parse_duration_s(value) * 1000
    if milliseconds > DELAY_MS_MAX:
        raise ValueError(f"{text!r}: at most {DELAY_MS_MAX / 1000:g}s")
    return f"{key}_ms", milliseconds


def _share(text: str) -> float:
    try:
        share = float(text.removesuffix("%")) / (100 if text.endswith("%") else 1)
    except ValueError:
        share = -1.0
    if not 0 <= share <= 1:
        raise ValueError(f"invalid loss {text!r}: expected 0% to 100%")
    return share


async def run_link(context: Context, arguments: Arguments) -> None:
    view = await fetch_view(context)
    source, target = _ends(arguments, view)
    amounts: dict[str, float] = dict(arguments.values["amounts"])
    one_way = arguments.flag("one_way")
    await context.cluster.host.link(
        source,
        target,
        one_way=one_way,
        delay_ms=amounts.get("delay_ms", 0.0),
        jitter_ms=amounts.get("jitter_ms", 0.0),
        loss=amounts.get("loss", 0.0),
        for_s=arguments.get("for_s"),
    )
    context.out.show(Line(f"{source} {'->' if one_way else '<->'} {target}", "Text"))


def link_effect(view: View, arguments: Arguments) -> Effect:
    """A link that loses everything is cut."""
    loses_all = dict(arguments.values["amounts"]).get("loss") == 1
    return cutting(view, [_ends(arguments, view)]) if loses_all else Effect()


# --------------------------------------------------------------------------------------------------------------- healing


async def run_heal(context: Context, arguments: Arguments) -> None:
    words = arguments.texts("nodes")
    names: list[str] = []
    if words:
        view = await fetch_view(context)
        names = [resolve_node(word, view).name for word in words]
    text = await context.cluster.host.heal(names) or "healed"
    healed, _, refused = text.partition("; ")
    if refused and (way := await only_way(context.cluster)):
        text = f"{healed}; {way}"
    context.out.show(Line(text, "Text"))


async def run_undo(context: Context, arguments: Arguments) -> None:
    context.out.show(Line(await context.cluster.host.undo() or "undone", "Text"))


def _power_command(action: str, summary: str, risk: Risk, undo: str, *, takes_for: bool = False) -> Command:
    effect = {"restart": restart_effect, "stop": stop_effect, "start": None, "resume": None}.get(action, switch_effect)
    return Command(
        name=(action,),
        summary=summary,
        detail="TARGET is a node, a task (web.2), a service, an ID prefix, or one of leader, follower and worker. "
        "If a node and a service have the same name, use node/NAME or service/NAME."
        + (" Default: all services." if action in _FOR_ALL else ""),
        parameters=(*((FOR,) if takes_for else ()), *((YES,) if effect else ()), *_FOR_ALL.get(action, (TARGETS,))),
        run=_switcher(action),
        risk=risk,
        undo=undo,
        effect=effect,
        examples=(f"{action} leader", f"{action} n3 web.2") if action in ("kill", "pause") else (),
    )


ONE_WAY = flag("--one-way", "From A to B only")
NODES_OF_LINK = (
    positional("source", completes=Completes.NODE, metavar="A"),
    positional("target", completes=Completes.NODE, metavar="B"),
)

COMMANDS: tuple[Command, ...] = (
    _power_command("kill", "Kill nodes or tasks to simulate a crash (SIGKILL)", Risk.FAULT, "start", takes_for=True),
    _power_command("stop", "Stop nodes, services or tasks gracefully", Risk.FAULT, "start", takes_for=True),
    _power_command("start", "Start killed or stopped nodes and services", Risk.CHANGE, "stop"),
    _power_command("restart", "Restart nodes, services or tasks", Risk.FAULT, ""),
    _power_command("pause", "Pause nodes or tasks (SIGSTOP)", Risk.FAULT, "resume", takes_for=True),
    _power_command("resume", "Resume paused nodes or tasks", Risk.CHANGE, "pause"),
    Command(
        name=("partition",),
        summary="Split the network into isolated groups",
        detail="Unlisted nodes, and nodes that join later, belong to the last group. If you give only one group, "
        "the remaining nodes form a second.",
        parameters=(FOR, YES, positional("nodes", repeated=True, completes=Completes.NODE, metavar="NODE|/")),
        run=run_partition,
        risk=Risk.FAULT,
        undo="heal",
        effect=partition_effect,
        examples=("partition n1 n2 / n3 n4 n5", "partition leader --for 30s"),
    ),
    Command(
        name=("cut",),
        summary="Cut the link between two nodes",
        parameters=(ONE_WAY, FOR, YES, *NODES_OF_LINK),
        run=run_cut,
        risk=Risk.FAULT,
        undo="heal",
        effect=cut_effect,
    ),
    Command(
        name=("link",),
        summary="Make the link between two nodes slow or lossy",
        parameters=(
            ONE_WAY,
            FOR,
            YES,
            *NODES_OF_LINK,
            positional("amounts", repeated=True, reader=parse_link_word, metavar="delay=|jitter=|loss="),
        ),
        run=run_link,
        risk=Risk.FAULT,
        undo="heal",
        effect=link_effect,
        examples=("link n1 n2 delay=200ms jitter=50ms loss=10%",),
    ),
    Command(
        name=("heal",),
        summary="Undo all faults, or those of the given nodes",
        parameters=(positional("nodes", required=False, repeated=True, completes=Completes.NODE, metavar="NODE"),),
        run=run_heal,
        risk=Risk.CHANGE,
    ),
    Command(
        name=("undo",),
        summary="Undo the last fault",
        run=run_undo,
        risk=Risk.CHANGE,
    ),
)

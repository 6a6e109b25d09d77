"""`service rm` and `stack rm` on a Docker swarm."""

from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping
from functools import partial
from http import HTTPStatus
from typing import Any

import trio

from swarmtui.commands.cluster.query.stacks import empty_stack_error
from swarmtui.commands.cluster.query.targets import find_service
from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.docker_swarm.confirmation import confirm
from swarmtui.commands.docker_swarm.volumes.pins import PinPlan, plan_pins
from swarmtui.commands.docker_swarm.volumes.survey import survey_volumes
from swarmtui.commands.docker_swarm.volumes.writing import write_labels
from swarmtui.commands.docker_swarm.waiting import wait_until
from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.for_each import for_each
from swarmtui.commands.framework.output import Line
from swarmtui.docker_swarm.client import filters
from swarmtui.docker_swarm.errors import SwarmRefused
from swarmtui.docker_swarm.records import read_task_state
from swarmtui.objects.counting import down_nodes
from swarmtui.objects.local_volumes import local_volumes
from swarmtui.objects.one_off import ONE_OFF_STACK_LABEL
from swarmtui.objects.records import Service
from swarmtui.objects.stacks import STACK_LABEL
lazy from swarmtui.docker_swarm.client import DockerSwarm

KINDS = ("service", "secret", "config", "network")  # in removal order; services go first, as they use the rest
STOP_TIMEOUT_S = 120.0

Contents = dict[str, dict[str, str]]
"""For each kind of object in a stack, the IDs by name."""


async def remove_services(context: Context, arguments: Arguments) -> None:
    services = (await fetch(context, "service")).services
    targets = {word: find_service(word, services) for word in arguments.get_texts("services")}
    names = ", ".join(service.name for service in targets.values())
    pins = await _plan_labels(context.swarm, targets.values())
    await confirm(context, arguments, f"remove {names}", warnings=[_removal_warning(names), *_describe_labels(pins)])
    await write_labels(context, pins)

    async def remove(word: str) -> None:
        await context.swarm.delete(f"/services/{targets[word].id}")
        context.out.show(Line(word))

    await for_each(context.out, list(targets), remove)


async def remove_stacks(context: Context, arguments: Arguments) -> None:
    """Remove exactly the objects that the confirmation prompt listed."""
    stacks = {stack: await _fetch_stack_contents(context.swarm, stack) for stack in arguments.get_texts("stacks")}
    details = []
    for contents in stacks.values():
        details += [f"{kind}s: {', '.join(ids)}" for kind, ids in contents.items() if ids]
    names = f"stack {', '.join(stacks)}"
    ids = {*contents["service"].values() for contents in stacks.values()}
    pins = await _plan_labels(
        context.swarm, (service for service in await context.swarm.services() if service.id in ids)
    )
    warnings = [_removal_warning(names), *_describe_labels(pins)]
    await confirm(context, arguments, f"remove {names}", details, warnings=warnings)
    await write_labels(context, pins)

    async def remove(stack: str) -> None:
        await _remove_stack(context, stack, stacks[stack], detach=arguments.get_flag("detach"))

    await for_each(context.out, list(stacks), remove)


async def _plan_labels(swarm: DockerSwarm, services: Iterable[Service]) -> PinPlan:
    """Find the nodes of the services' volumes, which stay. Afterwards, no task shows them."""
    specs = [service.spec for service in services if local_volumes(service.spec)]
    return plan_pins([], await survey_volumes(swarm, specs), former=specs) if specs else PinPlan()


def _describe_labels(pins: PinPlan) -> list[str]:
    doubts = filter(None, (home.doubt for home in pins.homes.values()))
    return [*pins.describe_labels(), *(f"{doubt.problem}; {doubt.advice}" for doubt in doubts)]


def _removal_warning(names: str) -> str:
    return f"this stops the tasks of {names}, and cannot be undone"


async def _list_stack_objects(swarm: DockerSwarm, kind: str, stack: str) -> Any:
    """List the stack's objects with its one-off commands, which would keep its networks and secrets in use."""
    labels = (STACK_LABEL, ONE_OFF_STACK_LABEL) if kind in ("service", "task") else (STACK_LABEL,)
    objects: list[Any] = []
    for label in labels:
        objects += await swarm.get(f"/{kind}s", filters(label=[f"{label}={stack}"])) or []
    return objects


async def _fetch_stack_contents(swarm: DockerSwarm, stack: str) -> Contents:
    contents = {}
    for kind in KINDS:
        objects = await _list_stack_objects(swarm, kind, stack)
        contents[kind] = dict(sorted(map(_name_and_id, objects)))
    if not any(contents.values()):
        raise empty_stack_error(stack)
    return contents


def _name_and_id(docker_object: Any) -> tuple[str, str]:
    """Return an object's name and ID. Unlike the other kinds, a network has no `Spec`, and its ID is in `Id`."""
    return docker_object.get("Spec", docker_object)["Name"], docker_object.get("ID") or docker_object["Id"]


async def _remove_stack(context: Context, stack: str, contents: Contents, *, detach: bool) -> None:
    errors: list[str] = []
    for kind, ids in contents.items():
        if kind == "network" and not detach and not errors:  # Docker keeps a network that a task still uses
            await _wait_with_timeout(context, stack, partial(_tasks_have_stopped, context, stack))
        for name, id in ids.items():
            try:
                await context.swarm.delete(f"/{kind}s/{id}")
            except SwarmRefused as error:
                if error.status != HTTPStatus.NOT_FOUND:
                    errors.append(f"cannot remove {kind} {name}: {error}")
                    continue
            context.out.show(Line(f"removed {name}" if kind == "service" else f"removed {kind} {name}"))
    if errors:
        raise CommandFailed("; ".join(errors))

    async def networks_are_gone() -> bool:
        return not await _list_stack_objects(context.swarm, "network", stack)

    if not detach:  # wait, or the next deploy could reuse a network that is being removed
        await _wait_with_timeout(context, stack, networks_are_gone)


async def _tasks_have_stopped(context: Context, stack: str) -> bool:
    down = down_nodes((await fetch(context, "node")).nodes)
    tasks = await _list_stack_objects(context.swarm, "task", stack)
    return not any(delays_removal(task, down) for task in tasks)


def delays_removal(task: Mapping[str, Any], down_node_ids: Collection[str]) -> bool:
    """Whether to wait until Docker no longer lists this task of a removed service."""
    if task.get("NodeID") in down_node_ids:  # it never reports a stop
        return False
    if "JobIteration" in task:  # Docker keeps listing the tasks of a removed job
        return not read_task_state(task["Status"]["State"]).is_terminal
    return True


async def _wait_with_timeout(context: Context, stack: str, condition: Callable[[], Awaitable[bool]]) -> None:
    """Wait for the condition. It times out only while the manager answers, as the outcome is otherwise unknown."""
    deadline = trio.current_time() + STOP_TIMEOUT_S

    async def check() -> bool:
        is_met = await condition()
        if not is_met and trio.current_time() > deadline:
            advice = "only its tasks are left, and Docker keeps stopping them"
            if await _list_stack_objects(context.swarm, "network", stack):
                advice = f"try again with: swarmtui stack rm {stack}"
            raise CommandFailed(f"timed out waiting for {stack} to stop; {advice}")
        return is_met

    await wait_until(context, check)

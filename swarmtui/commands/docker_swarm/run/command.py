"""Runs a one-off command in a new container, with a deployed service's settings."""

import shlex
from collections.abc import Mapping
from typing import Any

import trio

from swarmtui.commands.cluster.query.targets import find_service
from swarmtui.commands.docker_swarm.reader import read_view
from swarmtui.commands.docker_swarm.run.ending import NeedsBufferedLog
from swarmtui.commands.docker_swarm.run.options import OneOff, read_one_off
from swarmtui.commands.docker_swarm.run.place import RunPlace, choose_place
from swarmtui.commands.docker_swarm.run.service import OneOffService
from swarmtui.commands.docker_swarm.run.spec import one_off_spec, with_buffered_log
from swarmtui.commands.docker_swarm.run.standard_input import has_unread_input
from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed, FailedWith
from swarmtui.commands.framework.output import Note
from swarmtui.commands.framework.signals import raising_on_signal
from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ReplicatedMode

STANDARD_INPUT = 0


async def run(context: Context, arguments: Arguments, variables: Mapping[str, str]) -> None:
    one_off = read_one_off(arguments, variables)
    if has_unread_input(STANDARD_INPUT):
        raise CommandFailed(
            "run cannot pass input to a command on a Docker swarm; if it needs none, add </dev/null; "
            f"otherwise use: swarmtui exec {shlex.quote(arguments.get_text('service'))} COMMAND"
        )
    context.interrupted = "nothing was changed"
    view = await read_view(context.swarm, tasks=True)
    source = find_service(arguments.get_text("service"), view.services)
    place = choose_place(source, view.nodes, view.tasks)
    spec = await _fetch_spec(context.swarm, source, one_off, place)
    if place.warning:
        context.out.show(Note(place.warning))
    async with raising_on_signal():
        try:
            exit_code = await _run_service(OneOffService(context, source, spec))
        except NeedsBufferedLog:  # no container was created, so the command still runs only once
            exit_code = await _run_service(OneOffService(context, source, with_buffered_log(spec)))
    if exit_code:
        raise FailedWith("", exit_code)


async def _run_service(service: OneOffService) -> int:
    try:
        await service.create()
        return await service.follow()
    finally:
        with trio.CancelScope(shield=True):
            await service.remove()


async def _fetch_spec(swarm: DockerSwarm, source: Service, one_off: OneOff, place: RunPlace) -> dict[str, Any]:
    service = await swarm.get_for_update(f"/services/{source.id}")
    task = place.task
    if task is None:
        slot = 1 if isinstance(source.mode, ReplicatedMode) else 0
        return one_off_spec(service, one_off, slot=slot, pins=place.pins)
    is_numbered_from_zero = source.is_job and task.slot > 0  # by Docker
    return one_off_spec(service, one_off, task.node_id, task.slot - 1 if is_numbered_from_zero else task.slot)

"""`status` on a Docker swarm. The term, the log positions and the PIDs are null in JSON and left out of the text."""

from __future__ import annotations

import attrs
from msgspec.structs import replace

from swarmtui.commands.docker_swarm.dispatch import add_docker_flags
from swarmtui.commands.docker_swarm.reader import read_view, swarm_status
from swarmtui.commands.framework.command import Arguments, Context
from swarmtui.commands.framework.output import Document
from swarmtui.commands.query.status_text import format_status, status_json
from swarmtui.docker_swarm.errors import NoSwarmLeader
from swarmtui.health.assessment import Quorum
from swarmtui.health.status import service_status
from swarmtui.health.verdict import find_troubles, judge_services
from swarmtui.objects.counting import down_nodes, task_counts


async def show(context: Context, arguments: Arguments) -> None:
    try:
        view = await read_view(context.swarm, tasks=True)
    except NoSwarmLeader as error:
        values = status_json(swarm_status(context.swarm, Quorum(0, 0, 0, held=False, known=False)))
        values["quorum"] |= dict.fromkeys(("voters", "needed", "reachable"))
        text = (
            f"{context.swarm.context}: NO LEADER\n{error}\nDocker lists no nodes or services until a leader is elected"
        )
    else:
        down = down_nodes(view.nodes)
        verdicts = judge_services(sorted(view.services, key=lambda service: service.name), view.tasks, view.nodes)
        services = tuple(service_status(verdict.service, verdict.tasks, down) for verdict in verdicts)
        status = attrs.evolve(view.status, services=services, tasks=task_counts(view.tasks, down))
        diagnosed = find_troubles(verdicts, None, context.wall())
        troubles = [replace(trouble, see=add_docker_flags(trouble.see, status.name)) for trouble in diagnosed]
        values = status_json(status, troubles)
        text = format_status(status, troubles=troubles, is_local=False)
    context.out.show(Document({**values, "term": None}, text))

"""`stats` on a Docker swarm. A task that cannot be measured is listed without figures, and a note says why."""

from collections.abc import Sequence

import attrs
import trio

from swarmtui.commands.cluster.logs.sources import with_stacks_expanded
from swarmtui.commands.cluster.query.listing_options import NO_TRUNC
from swarmtui.commands.cluster.query.stats_rows import (
    COLUMNS,
    NO_FIGURE,
    SAMPLE_INTERVAL_S,
    running_tasks,
    task_fields,
    usage_figures,
)
from swarmtui.commands.cluster.query.targets import node_names
from swarmtui.commands.docker_swarm.reader import read_view
from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.effects import TargetView
from swarmtui.commands.framework.output import Listing, Note, Row
from swarmtui.docker_swarm.poller import PollResult, PollState, SwarmPoller
from swarmtui.docker_swarm.split_check import LOGIN_INTERVAL_S
from swarmtui.docker_swarm.usage import SamplingPace, UsageSampler
from swarmtui.objects.records import Task
from swarmtui.util.exception_groups import open_unwrapping_nursery

PACE = SamplingPace(interval_s=SAMPLE_INTERVAL_S, login_pause_s=LOGIN_INTERVAL_S)


async def show(context: Context, arguments: Arguments) -> None:
    view = await read_view(context.swarm, tasks=True)
    tasks = _selected_tasks(view, arguments)
    sampler = UsageSampler(context.swarm, PACE)
    sampler.watch(tasks)
    await sampler.measure_once()
    if not arguments.get_flag("no_stream"):
        await _stream(context, arguments, view, sampler)
        return
    context.out.show(Listing(COLUMNS, _rows(tasks, view, sampler, arguments)))
    for gap in sampler.find_gaps(view.nodes):
        context.out.show(Note(gap.text))


async def _stream(context: Context, arguments: Arguments, view: TargetView, sampler: UsageSampler) -> None:
    """Print every second. While the managers do not answer, the nodes can still measure the last known tasks."""
    poll = PollResult(0, PollState.LIVE)

    def remember(result: PollResult) -> None:
        nonlocal poll
        poll = result

    async with open_unwrapping_nursery() as nursery:
        nursery.start_soon(SwarmPoller(context.swarm).run, remember)
        nursery.start_soon(sampler.run)
        earlier_notes: list[str] = []
        while True:
            if snapshot := poll.snapshot:
                view = attrs.evolve(view, nodes=snapshot.nodes, services=snapshot.services, tasks=snapshot.tasks)
            tasks = _selected_tasks(view, arguments)
            sampler.watch(tasks)
            context.out.show(Listing(COLUMNS, _rows(tasks, view, sampler, arguments), live=True))
            notes = [gap.text for gap in sampler.find_gaps(view.nodes)]
            if poll.reason:
                notes.append(f"the list of tasks may be out of date: {poll.reason}")
            for text in notes:
                if context.place.is_terminal or text not in earlier_notes:  # each table clears a terminal
                    context.out.show(Note(text))
            earlier_notes = notes
            await trio.sleep(SAMPLE_INTERVAL_S)


def _selected_tasks(view: TargetView, arguments: Arguments) -> list[Task]:
    return running_tasks(view, with_stacks_expanded(arguments.get_texts("targets"), view))


def _rows(tasks: Sequence[Task], view: TargetView, sampler: UsageSampler, arguments: Arguments) -> list[Row]:
    names = node_names(view)
    node_bytes = {node.id: node.description.resources.memory_bytes for node in view.nodes}
    measurements = sampler.measurements
    rows = []
    for task in tasks:
        figures = {}
        if found := measurements.get(task.id):
            figures = usage_figures(task, found.usage, found.cpu_percent, node_bytes.get(task.node_id, 0))
            if not found.usage.memory_bytes:  # its node accounts none
                figures |= {"MemUsage": NO_FIGURE, "MemPerc": NO_FIGURE}
        fields = task_fields(task, names, figures, arguments.value(NO_TRUNC))
        rows.append(Row({**fields, "Restarts": None}, {"Restarts": NO_FIGURE}))  # Docker does not count them
    return rows

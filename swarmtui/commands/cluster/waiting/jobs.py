"""Waits for a job to complete, however long its tasks take, as Docker does."""

from collections.abc import Mapping

from swarmtui.commands.cluster.query.views import TableSnapshot, fetch
from swarmtui.commands.cluster.waiting.blocked_starts import BlockedStarts
from swarmtui.commands.cluster.waiting.polling import STALL_TIMEOUT_S, STUCK_S, Poller
from swarmtui.commands.cluster.waiting.steps import AwaitedSteps
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note, WaitProgress
from swarmtui.health.jobs import JobState, find_job_failure, judge_job, may_be_stalled
from swarmtui.health.slot_progress import SlotMark, SlotProgress
from swarmtui.objects.dependencies import make_lookup, why_not_running
from swarmtui.objects.jobs import JobRun, job_status_of, run_progress
from swarmtui.objects.records import Service, Task
from swarmtui.objects.schedules import format_local_time
from swarmtui.objects.slots.account import account_for_slots
from swarmtui.objects.states import TaskState


async def wait_for_job(context: Context, service: Service, steps: AwaitedSteps, *, quiet: bool) -> None:
    """Wait until the job completes. For a scheduled job, wait only for a run that the user has just started.

    Raises CommandFailed if tasks have failed for good, keep being retried, or cannot start, or if the job is stopped
    meanwhile.
    """
    poller = Poller()
    blocked_starts = BlockedStarts(context.wall())
    was_stopped = service.stopped
    async for _ in poller:
        service, tables = await _fetch_job(context, service, steps)
        name = service.name
        run = run_progress(service, tables.tasks)
        state = judge_job(service, run, tables.tasks, was_stopped=was_stopped)
        if state is JobState.INTERRUPTED:
            raise CommandFailed(f"{name} was stopped before it completed", advice=f"run it with: swarmtui start {name}")
        if state is JobState.STOPPED:
            context.out.show(Note(f"{name} is stopped; start it with: swarmtui start {name}"))
            return
        if state is JobState.SCHEDULED:
            context.out.show(Note(next_run_text(service)))
            return
        is_done = state is JobState.DONE
        why = _waiting_reason(run, tables, context.wall())
        if not quiet and (is_done or not run.is_over):
            slots = tuple(_slot_progress(task, tables.node_names) for task in run.active)
            text = f"Job {name} is complete" if run.is_complete else why
            context.out.show(WaitProgress(name, slots, run.completed, run.total, is_done, text, word="completed"))
        accounts = account_for_slots(service, tables.tasks, tables.nodes)
        if failure := find_job_failure(service, run, accounts, context.wall(), is_done=is_done):
            raise CommandFailed(failure.problem, advice=failure.advice)
        if is_done:
            return
        lookup = make_lookup(tables.services, tables.tasks, tables.nodes, context.wall())
        await blocked_starts.fail_if_waiting(context, service, lookup, tables.nodes)
        poller.observe(run.active, tables.stale, run.completed, run.failed)
        poller.expect_change(context.connected_cluster, tables.index)
        limit_s = STUCK_S if run.scheduling_errors else STALL_TIMEOUT_S
        if may_be_stalled(run, is_snapshot_stale=tables.stale) and poller.has_stalled(limit_s):
            raise CommandFailed(f"{name}: {run}: {why or 'no progress'}", advice=f"see: swarmtui service ps {name}")


def next_run_text(service: Service, *, allows_run: bool = True) -> str:
    text = f"{service.name} runs next at {format_local_time(job_status_of(service).next_at)}"
    return f"{text}; run it now with: swarmtui start {service.name}" if allows_run else text


async def _fetch_job(context: Context, service: Service, steps: AwaitedSteps) -> tuple[Service, TableSnapshot]:
    needs_other_tasks = service.spec.depends_on or steps.needs_more_than(service.id)
    tables = await fetch(context, "service", "task", "node", service_id="" if needs_other_tasks else service.id)
    steps.fail_if_ended(tables)
    for stored in tables.services:
        if stored.id == service.id:
            return stored, tables
    raise CommandFailed(f"{service.name} was removed before it completed")


def _waiting_reason(run: JobRun, tables: TableSnapshot, wall: float) -> str:
    if tables.stale:
        return tables.why_stale
    lookup = make_lookup(tables.services, tables.tasks, tables.nodes, wall)
    task_reasons = (why_not_running(task, lookup) for task in run.active)
    return next(filter(None, (*run.scheduling_errors, *task_reasons)), "")


def _slot_progress(task: Task, node_names: Mapping[str, str]) -> SlotProgress:
    state = task.status.state
    mark = SlotMark.WAITING if state < TaskState.ASSIGNED else SlotMark.MOVING
    text = state.name.lower()
    if task.restarts:
        text += f", attempt {task.restarts + 1}"
    return SlotProgress(str(task.slot or node_names.get(task.node_id, task.node_id)), mark, text)

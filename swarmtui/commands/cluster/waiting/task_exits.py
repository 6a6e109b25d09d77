"""Reports task exits during `up --foreground` and finds the exit code for `--exit-code-from`."""

from collections.abc import Iterable, Sequence

import attrs
import trio

from swarmtui.commands.cluster.query.listings import task_display_name
from swarmtui.commands.cluster.query.targets import has_process
from swarmtui.commands.cluster.query.views import TableSnapshot, fetch
from swarmtui.commands.cluster.waiting.polling import NewExits
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.output import Line, Note
from swarmtui.objects.causes import was_lost_in_restart
from swarmtui.objects.jobs import run_progress
from swarmtui.objects.records import Task
from swarmtui.objects.states import TaskState
from swarmtui.util.errors import ExpectedError

POLL_INTERVAL_S = 0.5
_EXITED_STATES = (TaskState.COMPLETE, TaskState.FAILED, TaskState.REJECTED)


@attrs.define
class ExitWatcher:
    """Watches for task exits after `since`, a Unix time. `options` select the exit that ends the command."""

    _since: float
    _options: UpOptions
    cannot_start: bool = attrs.field(default=False, init=False)  # set if the project did not become healthy
    failure: str = attrs.field(default="", init=False)  # why `watch` has returned a code other than 0
    _reported_task_ids: set[str] = attrs.field(factory=set, init=False)
    _new_exits: NewExits = attrs.field(init=False)

    def __attrs_post_init__(self) -> None:
        self._new_exits = NewExits(self._since)

    async def watch(self, context: Context) -> int:
        """Show each task exit. Return the exit code once an exit ends the command."""
        while True:
            if (code := await self._poll(context)) is not None:
                return code
            await trio.sleep(POLL_INTERVAL_S)

    async def _poll(self, context: Context) -> int | None:
        """Show the new exits. Return the command's exit code, or None to keep watching."""
        try:
            tables = await fetch(context, "service", "task", "node")
        except ExpectedError:
            return None  # there is no leader at the moment
        ended = self._find_new_exits(tables.tasks)
        for task in sorted(ended, key=lambda task: task.status.timestamp):
            if task.id not in self._reported_task_ids:
                self._reported_task_ids.add(task.id)
                context.out.show(Line(_describe_exit(task, tables)))
        if (code := awaited_exit_code(self._options, ended, tables)) is not None:
            if code:
                self.failure = self._describe_failure(ended, tables)
            return code
        if self._options.attach and not self._options.awaits_exit:
            return self._attached_exit_code(ended, tables)
        if not self.cannot_start:
            return None
        service = self._options.exit_code_from
        if service:
            will_never_exit = not self._is_awaited_service_running(tables)
        else:
            will_never_exit = self._options.abort_on_container_exit or self._options.abort_on_container_failure
        if will_never_exit:
            self.failure = f"{service or 'the project'} cannot start"
            context.out.show(Note(self.failure))
            return 1
        return None

    def _describe_failure(self, ended: Sequence[Task], tables: TableSnapshot) -> str:
        """Name the first awaited task that has failed. A job's run can also fail without one, by losing a task."""
        awaited = (task for task in ended if _is_awaited(self._options, task, tables))
        failed = [task for task in awaited if task.status.state is not TaskState.COMPLETE]
        if not failed:
            return f"{self._options.exit_code_from} has not completed its run"
        return _describe_exit(min(failed, key=lambda task: task.status.timestamp), tables)

    def _attached_exit_code(self, ended: Sequence[Task], tables: TableSnapshot) -> int | None:
        """Return the exit code of `up --attach`, or None to keep watching.

        The command waits for the services that it names, or else for the attached ones. As in Compose, it succeeds once
        they have all exited for good, whatever their exit codes. It fails if the project cannot start and none of them
        ever ran.
        """
        exited = {verdict.service.name for verdict in tables.verdicts() if verdict.has_exited}
        awaited = set(self._options.names or self._options.attach)
        exited_during_command = exited & {task.service_name for task in ended}
        if awaited <= exited_during_command:
            return 0
        started = {task.service_name for task in (*ended, *filter(has_process, tables.tasks))}
        if self.cannot_start and not awaited & started:
            self.failure = f"{', '.join(sorted(awaited))} cannot start"
            return 1
        return None

    def _find_new_exits(self, tasks: Iterable[Task]) -> list[Task]:
        """Return the tasks that have exited during this command."""
        exited = [task for task in tasks if task.status.state in _EXITED_STATES]
        new_ids = self._new_exits.observe({task.id: task.status.timestamp for task in exited})
        return [task for task in exited if task.id in new_ids and not was_lost_in_restart(task.status)]

    def _is_awaited_service_running(self, tables: TableSnapshot) -> bool:
        running = (task for task in tables.tasks if task.status.state is TaskState.RUNNING)
        return any(task.service_name == self._options.exit_code_from for task in running)


def awaited_exit_code(options: UpOptions, ended: Sequence[Task], tables: TableSnapshot) -> int | None:
    """Return the exit code if one of these exits ends the command. A job has succeeded only once its whole run has."""
    awaited_exits = [task for task in ended if _is_awaited(options, task, tables)]
    if not awaited_exits:
        return None
    jobs = (service for service in tables.services if service.is_job)
    job = next((service for service in jobs if service.name == options.exit_code_from), None)
    if job is not None:
        awaited_exits = [task for task in awaited_exits if task.status.state is not TaskState.COMPLETE]
        if not awaited_exits:
            run = run_progress(job, tables.tasks)
            if not run.is_over:
                return None
            return 0 if run.is_complete else 1
    status = min(awaited_exits, key=lambda task: task.status.timestamp).status
    exit_code = 1 if status.exit_code is None else status.exit_code
    return 0 if status.state is TaskState.COMPLETE else exit_code


def _is_awaited(options: UpOptions, task: Task, tables: TableSnapshot) -> bool:
    """Whether the options make this task's exit end the command."""
    if options.abort_on_container_failure and task.status.state is not TaskState.COMPLETE:
        return True
    if options.exit_code_from:
        return task.service_name == options.exit_code_from
    is_scheduled = any(service.schedule for service in tables.services if service.id == task.service_id)
    if is_scheduled and task.status.state is TaskState.COMPLETE:
        # The time of day must not decide when the command ends, or it would stop the tests and report a success.
        return options.abort_on_container_exit and task.service_name in (*options.names, *options.attach)
    return options.abort_on_container_exit


def _describe_exit(task: Task, tables: TableSnapshot) -> str:
    name = task_display_name(task, tables.node_names)
    status = task.status
    if status.exit_code is None:
        return f"{name} stopped: {status.error or status.state.word.lower()}"
    # With a non-zero exit code, omit the error: the task's output already shows the cause.
    why = f": {status.error}" if status.error and not status.exit_code else ""
    return f"{name} exited with code {status.exit_code}{why}"

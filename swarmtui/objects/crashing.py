"""Detects crash loops from the way a service's tasks exited.

A service that crashes, is started again and crashes runs most of the time, so how many of its tasks run says nothing. It is
`crashing` from its third end, if between the first and the third it was healthy for no more than WINDOW_S, and until nothing has
ended for QUIET_S. How long it waited between two attempts does not count. Programs that end well and are started again all the same
make a loop too, and so do tasks whose program never runs, as for an image that cannot be pulled: both are told in other words.
"""

from __future__ import annotations

import re
from collections.abc import Iterable

import attrs

from swarmtui.objects.counting import without_removed_slots
from swarmtui.objects.jobs import run_of
from swarmtui.objects.matching import is_clean, is_revived
from swarmtui.objects.records import NODE_WAS_RESTARTED, NOT_STARTED, Service, Task, TaskStatus
from swarmtui.objects.states import RestartCondition, TaskState

WINDOW_S = 30.0
QUIET_S = 60.0  # the longest delay of a restart, and as long as it takes to be trusted
ENDS_MIN = 3

_EXIT = re.compile(r"task: non-zero exit \((-?\d+)\)(?:: )?")  # as the agent words it


@attrs.frozen
class End:
    """A task that ended by itself. `at` in seconds since the epoch; `why` as its status says, mostly "" where it ended well.
    `restarted`: another one takes its place. `healthy_s`: for how long it had been healthy. `ran`: its program was started."""

    task_id: str
    at: float
    why: str
    failed: bool = True
    restarted: bool = True
    healthy_s: float = 0.0
    ran: bool = True


@attrs.frozen
class CrashLoop:
    """How often the service ended since when, and why the last time."""

    restarts: int
    since: float
    why: str
    failed: bool = True
    ran: bool = True

    def text(self, now: float) -> str:
        """`crashing: 9 restarts in 40 s: KeyError: 'database'`."""
        seconds = max(1, round(now - self.since))
        span = f"{seconds} s" if seconds < 120 else f"{seconds // 60} min"
        if not self.ran:
            return f"not starting: {self.restarts} attempts in {span}: {self.why}"
        word = "crashing" if self.failed else "exiting repeatedly"
        return f"{word}: {self.restarts} restarts in {span}{f': {self.why}' if self.why else ''}"


def end_of(task: Task) -> End | None:
    """How this task ended by itself, None if it did not: it lives, was told to stop, was lost with its node, or has done
    what it was there for."""
    status = task.status
    if status.state is TaskState.COMPLETE and task.job_iteration:
        return None
    if status.state is TaskState.COMPLETE and task.spec.restart_policy.condition is RestartCondition.ANY:
        return End(task.id, status.timestamp, status.error, failed=False, healthy_s=status.healthy_s)
    if status.state not in (TaskState.FAILED, TaskState.REJECTED) or status.error == NODE_WAS_RESTARTED:
        return None
    restarted = task.spec.restart_policy.condition is not RestartCondition.NONE
    return End(
        task.id, status.timestamp, status.error, restarted=restarted, healthy_s=status.healthy_s, ran=_ran(status)
    )


def _ran(status: TaskStatus) -> bool:
    """An engine finds some faults only when it starts the container: that task has failed, and without an exit."""
    return status.state is not TaskState.REJECTED and status.message != NOT_STARTED


def where_to_look(service: Service, tasks: Iterable[Task]) -> str:
    """The command that tells more of its last failure: a program that never ran has no logs."""
    last = max(ends_of(service, tasks), key=lambda end: end.at, default=None)
    command = "logs" if last is None or last.ran else "service ps --no-trunc"
    return f"see: swarmtui {command} {service.name}"


def ends_of(service: Service, tasks: Iterable[Task]) -> list[End]:
    """How tasks of what the service is now have ended: what an earlier version did is over. Of a job only slots count that
    are still tried, and have failed often enough to be a loop: among many slots some fail once."""
    if service.is_job:
        tasks = list(tasks)
        run = run_of(service, tasks)
        looping = {task.name for task in run.active if task.restarts >= ENDS_MIN}
        tasks = [task for task in tasks if task.name in looping]
    tasks = without_removed_slots(service, (task for task in tasks if task.service_id == service.id))
    own = (task for task in tasks if is_clean(task, service))
    own = (task for task in own if not is_revived(task, service) and not _predates_update(task, service))
    return [end for end in map(end_of, own) if end is not None]


def _predates_update(task: Task, service: Service) -> bool:
    """Comparing specs is not enough: an observer or a recording cannot see that the value of a variable has changed."""
    update = service.update_status
    return update is not None and task.service_spec_version != service.spec_version and task.version < update.since


def crash_loop(ends: Iterable[End], now: float) -> CrashLoop | None:
    """The crash loop that these ends make, None where they make none. Ends that lie far ahead are of before the clock was put
    back."""
    row = sorted((end for end in ends if end.restarted and end.at - now <= WINDOW_S), key=lambda end: end.at)
    if len(row) < ENDS_MIN or now - row[-1].at > QUIET_S:
        return None
    first = len(row)
    while first >= ENDS_MIN and sum(end.healthy_s for end in row[first - ENDS_MIN + 1 : first]) <= WINDOW_S:
        first -= 1
    if first == len(row):
        return None
    begin = first - ENDS_MIN + 1
    last = row[-1]
    return CrashLoop(len(row) - begin, row[begin].at, reason_of(last.why), last.failed, last.ran)


def reason_of(why: str) -> str:
    """What says most of an error: the last words of the program, else how it ended."""
    said = _EXIT.sub("", why, count=1)
    return said or _EXIT.sub(r"exit \1", why)

"""Says how long a task may take to work, for the waits whose time limit the user has not set.

Each task has the wait's limit from its own start. Only what the project states extends that: the timings of a health
check, from its file or its image, and a migration or `pre_start` step that still runs.
"""

import math

from swarmtui.objects.causes import runs_step
from swarmtui.objects.health import HealthTiming, awaits_first_check, health_timing, seconds_in_state
from swarmtui.objects.records import Task
from swarmtui.objects.slots.lifecycle import is_runnable, is_running
from swarmtui.objects.specs import HealthConfig


def stated_time_s(task: Task) -> float:
    """Return the time that the project states for the task's present state, or 0.

    A task that has passed its check may still have to open its port, for which it has the check's `start_period`.
    """
    if awaits_first_check(task):
        return task.status.stated_start_s
    if is_running(task) and task.status.health:
        return _timing_in_file(task).start_period_s
    return 0.0


def seconds_left(task: Task, limit_s: float, now: float, *, is_migration: bool = False) -> float:
    """Return for how much longer a task that does not work yet deserves to be awaited, which may be negative.

    One that replaces a crashed task has no time of its own, or a crash loop would prolong the wait for ever.
    """
    if not is_runnable(task) or task.restarts:
        return -math.inf
    if runs_step(task.status) or (is_migration and is_running(task)):
        return math.inf
    if not (awaits_first_check(task) or is_running(task)):
        return -math.inf
    return max(limit_s, stated_time_s(task)) - seconds_in_state(task, now)


def _timing_in_file(task: Task) -> HealthTiming:
    return health_timing(task.spec.container_spec.healthcheck or HealthConfig())

"""How long the verdict waits for a task, if the user has set no limit."""

import math

import pytest

from swarmtui.health.time_limits import seconds_left
from swarmtui.objects.health import stated_start_s
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Task, TaskStatus
from swarmtui.objects.specs import ContainerSpec, HealthConfig, TaskSpec
from swarmtui.objects.states import TaskState

NOW = 1000.0
LIMIT_S = 30.0
AGE_S = 10.0


def task(state: TaskState, *, restarts: int = 0, retries: int = 0, **timings_s: int) -> Task:
    timings = {f"{name}_ns": seconds * SECOND_NS for name, seconds in timings_s.items()}
    check = HealthConfig(("TCP",), retries=retries, **timings)
    status = TaskStatus(state, timestamp=NOW - AGE_S, health="starting", stated_start_s=stated_start_s(check))
    spec = TaskSpec(ContainerSpec(healthcheck=check))
    return Task(id="t", service_id="s", service_name="web", spec=spec, status=status, restarts=restarts)


@pytest.mark.parametrize(
    ("subject", "total_s"),
    [
        (task(TaskState.STARTING), 30),
        (task(TaskState.STARTING, timeout=3), 30),
        (task(TaskState.STARTING, interval=2), 30),
        (task(TaskState.STARTING, start_period=120), 120),
        (task(TaskState.STARTING, interval=10, retries=10), 100),
        (task(TaskState.STARTING, retries=5, start_period=60, timeout=5), 215),
        (task(TaskState.RUNNING, start_period=120), 120),
        (task(TaskState.RUNNING, interval=600), 30),
        (task(TaskState.STARTING, start_period=120, restarts=1), -math.inf),
        (task(TaskState.PENDING), -math.inf),
        (task(TaskState.FAILED), -math.inf),
    ],
)
def test_only_stated_timings_extend_the_limit(subject, total_s):
    assert seconds_left(subject, LIMIT_S, NOW) == total_s - AGE_S


def test_a_migration_has_no_limit_unless_it_has_crashed():
    assert seconds_left(task(TaskState.RUNNING), LIMIT_S, NOW, is_migration=True) == math.inf
    assert seconds_left(task(TaskState.RUNNING, restarts=1), LIMIT_S, NOW, is_migration=True) == -math.inf

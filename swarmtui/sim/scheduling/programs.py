"""Simulates task programs and records their actual behavior, which managers cannot see."""

import enum

import attrs

from swarmtui.objects.records import Task
from swarmtui.objects.specs import TaskSpec

FAILS_AFTER_S = 1.1  # long enough to look healthy, and shorter than the monitor period


class SimulatedProgram(enum.StrEnum):
    """The command of a simulated task."""

    GOOD = "run"
    MISSING = "missing"
    CRASHES = "crashes"
    NEVER_HEALTHY = "never-healthy"
    TURNS_UNHEALTHY = "turns-unhealthy"

    @property
    def needs_health_check(self) -> bool:
        return self in (SimulatedProgram.NEVER_HEALTHY, SimulatedProgram.TURNS_UNHEALTHY)


def task_program(spec: TaskSpec) -> SimulatedProgram:
    return SimulatedProgram(spec.container_spec.args[0])


@attrs.define
class Execution:
    """One run of a program. Times are in simulated seconds, and `healthy_s` is how long it has been healthy."""

    task: Task
    started_at: float
    healthy_s: float = 0.0

    def run_until(self, now: float) -> bool:
        """Advance the program to `now`, and return whether it has crashed or turned unhealthy."""
        program = task_program(self.task.spec)
        age_s = now - self.started_at
        if program is not SimulatedProgram.NEVER_HEALTHY:
            self.healthy_s = age_s if program is SimulatedProgram.GOOD else min(age_s, FAILS_AFTER_S)
        return program is not SimulatedProgram.GOOD and age_s >= FAILS_AFTER_S

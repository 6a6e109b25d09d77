"""Tells a service's other replicas how the last run of its `pre_start` steps has ended."""

from pathlib import Path

import attrs

from swarmtui.datadir.markers.marker import Marker
from swarmtui.datadir.markers.sealed_marker import sealed_marker
from swarmtui.objects.encoding.codec import decode, encode
from swarmtui.objects.records import Task

STEP_RUNS_NAME = "pre-start"


@attrs.frozen
class StepRun:
    version: str  # the digest of the service's version
    created: int  # the log index that created the task which ran the steps
    error: str = ""  # without the step's output, which may have secrets
    started_slots: tuple[str, ...] = ()  # the names of the tasks that have started after this run

    def applies_to(self, task: Task, version: str) -> bool:
        """Whether the task takes this run's result as its own.

        A failure lasts until the user asks for the service again. A success is good for one container in each slot.
        """
        return version == self.version and task.ordered_by < self.created and task.name not in self.started_slots


def step_run_directory(directory: Path, service: str) -> Path:
    """Return the directory that a task locks while it runs the steps or uses `step_run_marker`."""
    return directory / STEP_RUNS_NAME / service


def step_run_marker(directory: Path, service: str) -> Marker[StepRun]:
    path = step_run_directory(directory, service) / "run"
    return sealed_marker(directory, path, encode, lambda data: decode(data, StepRun))

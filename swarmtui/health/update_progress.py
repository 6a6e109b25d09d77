"""Says how far a service's rolling update or rollback is, for the console and `status`."""

import enum
from collections.abc import Iterable

from msgspec import Struct

from swarmtui.health.troubles import unfinished_update
from swarmtui.health.verdict import ServiceVerdict
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.programs import programs_of
from swarmtui.objects.records import Service
from swarmtui.objects.states import UpdateState
from swarmtui.objects.updates import is_automatic_rollback, update_failure

WORDS = {  # in full, and for a narrow column
    UpdateState.UPDATING: ("updating", "update"),
    UpdateState.PAUSED: ("update paused at", "paused"),
    UpdateState.ROLLBACK_STARTED: ("rolling back", "back"),
    UpdateState.ROLLBACK_PAUSED: ("rollback paused at", "paused"),
}


class UpdateProgress(Struct, frozen=True):
    """`done` of `total` slots run the wanted version. `cause` is the failure that led to a pause or a rollback."""

    state: UpdateState
    done: int
    total: int
    cause: str = ""

    @property
    def count(self) -> str:
        return f"{self.done}/{self.total}"

    @property
    def summary(self) -> str:
        return f"{WORDS[self.state][0]} {self.count}"

    @property
    def text(self) -> str:
        return f"{self.summary}: {self.cause}" if self.cause else self.summary

    def fitting_summary(self, width: int) -> str:
        """Return the longest form of the summary that fits in `width`."""
        if self.state.is_paused and len(self.summary) > width:
            return WORDS[self.state][1]  # "paused 0/5" would read as no task running
        texts = (f"{word} {self.count}" for word in WORDS[self.state])
        return next((text for text in texts if len(text) <= width), self.count)


class Generation(enum.StrEnum):
    """Which version a task has while its service is updated. A rollback replaces NEW tasks with OLD ones."""

    NONE = ""
    OLD = "old"
    NEW = "new"


def wanted_generation(state: UpdateState) -> Generation:
    return Generation.OLD if state.is_rollback else Generation.NEW


def task_generations(verdict: ServiceVerdict) -> dict[str, Generation]:
    """Return the generation of each task by its ID, or {} if there is no update."""
    service = verdict.service
    status = unfinished_update(service, verdict.convergence)
    if status is None:
        return {}
    nodes_by_id = {node.id: node for node in verdict.nodes}
    uses_task_age = not status.state.is_rollback and _changes_only_hidden_values(service)
    generations = {}
    for task in verdict.tasks:
        matches_current_spec = matches_spec(task, service, nodes_by_id.get(task.node_id))
        # The specs cannot be told apart, so a task from before the update is taken to have the replaced one.
        if uses_task_age and task.spec_version <= status.since:
            matches_current_spec = False
        # The current spec is the new version during an update, and the old version during a rollback.
        generations[task.id] = Generation.OLD if matches_current_spec == status.state.is_rollback else Generation.NEW
    return generations


def _changes_only_hidden_values(service: Service) -> bool:
    """Whether both versions look alike, because a recording or a read-only console has no values of variables."""
    template = service.spec.task_template
    variables = [*program.env for program in programs_of(template.container_spec)]
    is_hidden = bool(variables) and not any("=" in variable for variable in variables)
    return is_hidden and service.previous_spec is not None and service.previous_spec.task_template == template


def update_progress(verdict: ServiceVerdict, running: Iterable[Generation], total: int) -> UpdateProgress | None:
    """Return the progress of the running or paused update, if any, given the generations of the running tasks."""
    status = unfinished_update(verdict.service, verdict.convergence)
    if status is None:
        return None
    cause = ""
    if status.state.is_paused or is_automatic_rollback(status):
        cause = update_failure(status)
    done = sum(generation is wanted_generation(status.state) for generation in running)
    return UpdateProgress(status.state, min(done, total), total, cause)

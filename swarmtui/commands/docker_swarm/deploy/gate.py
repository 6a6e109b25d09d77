"""Says when a deploy may send its next stage, and what it says if it cannot. No I/O.

    service_started                   a task of this release has been started
    service_healthy                   the update has finished, and the service is healthy
    service_completed_successfully    all tasks of this release have completed, whichever deploy started them

An optional dependency is also met once it has failed, as on a local cluster. Only dependencies hold a stage back:
another service of an earlier stage may well be crashing for lack of a later one.
"""

from collections.abc import Collection, Iterable

import attrs
from msgspec.structs import replace

from swarmtui.health.slot_progress import SlotMark, SlotProgress
from swarmtui.health.swarm_deploy import is_rolled_back
from swarmtui.health.troubles import Trouble, TroubleKind, Wording
from swarmtui.health.verdict import ServiceVerdict
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.records import Service, Task
from swarmtui.objects.slots.exits import unrequested_exit
from swarmtui.objects.specs import Dependency
from swarmtui.objects.states import DependencyCondition, TaskState


@attrs.frozen
class Gate:
    """The `dependencies` of the next stage, and the services that are `held` back: those of all the unsent stages.

    Both are empty once the last stage has been sent.
    """

    dependencies: tuple[Dependency, ...] = ()
    held: tuple[str, ...] = ()

    def review(self, state: SlotProgress, verdict: ServiceVerdict) -> SlotProgress:
        """Return the service's state, corrected if an ordinary deploy is content with it and a dependent is not."""
        if state.mark is not SlotMark.RUNNING or verdict.service.is_job:  # a job is ready only once it has completed
            return state
        if self.awaits(state.name, DependencyCondition.COMPLETED) and not verdict.has_completed:
            return SlotProgress(state.name, SlotMark.MOVING, f"{state.text}; waiting for it to complete")
        if self.awaits(state.name, DependencyCondition.HEALTHY) and verdict.has_completed:
            return SlotProgress(state.name, SlotMark.FAILED, f"{state.text}; it has exited, so it cannot be healthy")
        return state

    def awaits(self, name: str, condition: DependencyCondition) -> bool:
        return any(dependency.condition is condition for dependency in self._dependencies_on(name))

    def starting_tasks(self, verdicts: Iterable[ServiceVerdict]) -> list[Task]:
        """Return the `starting` tasks that meet a dependency if their programs already run."""
        awaited = (verdict for verdict in verdicts if self.awaits(verdict.service.name, DependencyCondition.STARTED))
        tasks = (task for verdict in awaited for task in _tasks_of_release(verdict, ()))
        return [task for task in tasks if task.status.state is TaskState.STARTING]

    def is_open(
        self,
        states: Iterable[SlotProgress],
        verdicts: Iterable[ServiceVerdict],
        earlier_exit_ids: Collection[str],
        started_ids: Collection[str] = (),
    ) -> bool:
        """Whether there is a next stage, and it may be sent.

        The `states` have passed `review`. `started_ids` are those of the `starting_tasks` whose programs run.
        """
        marks = {state.name: state.mark for state in states}
        tasks = {verdict.service.name: _tasks_of_release(verdict, earlier_exit_ids) for verdict in verdicts}
        return bool(self.held) and all(
            _is_met(dependency, marks[dependency.service], tasks.get(dependency.service, ()), started_ids)
            for dependency in self.dependencies
        )

    def with_next_step(self, trouble: Trouble, service: Service | None, *, has_remedy: bool) -> Trouble:
        """Add to the trouble of a dependency how the held services get their release.

        With `has_remedy`, the cause is known, and the trouble's own advice removes it.
        """
        conditions = {dependency.condition for dependency in self._dependencies_on(trouble.service)}
        if not conditions:
            return trouble
        if has_remedy:
            see = f"{trouble.see}; then {self.next_step}"
        elif service is not None and service.is_job:  # a deploy runs it again, so any other retry would run it twice
            see = f"see: swarmtui logs {trouble.service}; once the cause is fixed, {self.next_step}"
        elif service is not None and DependencyCondition.COMPLETED in conditions:
            see = f"{trouble.see}; once it has completed, {self.next_step}"
        else:
            see = f"{trouble.see}; once the cause is fixed, {self.next_step}"
        return replace(trouble, see=see)

    @property
    def next_step(self) -> str:
        return f"deploy again to update {', '.join(self.held)}"

    @property
    def way_around(self) -> str:
        return f"--no-ordered would send {', '.join(self.held)} without waiting"

    def _dependencies_on(self, name: str) -> list[Dependency]:
        return [dependency for dependency in self.dependencies if dependency.service == name]


def exited_dependency_trouble(state: SlotProgress) -> Trouble | None:
    """Return the trouble of a service that only `Gate.review` finds to have failed."""
    if state.mark is not SlotMark.FAILED:
        return None
    return Trouble(state.name, TroubleKind.EXITED, state.text, f"see: swarmtui logs {state.name}", Wording.NAMED)


def _tasks_of_release(verdict: ServiceVerdict, earlier_exit_ids: Collection[str]) -> list[Task]:
    if is_rolled_back(verdict.service):  # the tasks that match its spec are those of the previous release
        return []
    return [task for task in verdict.tasks if matches_spec(task, verdict.service) and task.id not in earlier_exit_ids]


def _is_met(dependency: Dependency, mark: SlotMark, tasks: Collection[Task], started_ids: Collection[str]) -> bool:
    if mark is SlotMark.RUNNING:
        return True
    if mark is SlotMark.FAILED:
        return not dependency.required
    if not dependency.required and any(map(_has_failed, tasks)):
        return True
    if dependency.condition is not DependencyCondition.STARTED:
        return False
    return any(_has_started(task, started_ids) for task in tasks)


def _has_failed(task: Task) -> bool:
    task_exit = unrequested_exit(task)
    return task_exit is not None and task_exit.failed


def _has_started(task: Task, started_ids: Collection[str]) -> bool:
    """Whether the task's program runs or has completed. Docker calls a task `starting` until it is healthy."""
    if task.status.state is TaskState.STARTING:
        return task.id in started_ids
    return task.status.state in (TaskState.RUNNING, TaskState.COMPLETE)

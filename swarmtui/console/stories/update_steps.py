"""Tells a rolling update or a rollback: one slot in full, then the other slots, a crash, and how it ended.

The order of one task's end and the next one's start is that of their nodes' reports, not that of the service's spec.
As on the live cards, "old" and "new" name the versions, so a rollback replaces new tasks with old ones.
"""

from collections import Counter
from collections.abc import Sequence

import attrs

from swarmtui.console.model.exchange import Exchange, event_at
from swarmtui.console.stories.reports import Reports
from swarmtui.console.stories.rollouts import Order, Rollout, Slot, changes_of, first_failure, rollouts_of, slots_of
from swarmtui.console.stories.story import FollowedTask, Kind, Phase, Scene, ShownTask, Step, TaskStage
from swarmtui.console.stories.task_facts import NewTask, describe_end, is_failure, is_stop
from swarmtui.console.stories.task_steps import TASKS_NAMED_MAX, crash_step, describe_nodes, progress_steps
from swarmtui.explain.event_fields import new_update_state, update_message
from swarmtui.explain.explanation import join_names
from swarmtui.health.update_progress import Generation
from swarmtui.objects.events import Event
from swarmtui.objects.states import UpdateState

OUTCOMES = {
    UpdateState.COMPLETED: (Phase.UPDATE, "the update of {} completed", "completed", "good", "✓"),
    UpdateState.PAUSED: (Phase.PAUSE, "the update of {} paused", "paused", "warn", "!"),
    UpdateState.ROLLBACK_PAUSED: (Phase.PAUSE, "the rollback of {} paused", "rollback paused", "bad", "!"),
    UpdateState.ROLLBACK_COMPLETED: (
        Phase.ROLLBACK,
        "{} was rolled back: every task runs the old version",
        "rolled back",
        "good",
        "✓",
    ),
}
"""The phase and the sentence for each final state, and the text, ink and glyph of its row."""


@attrs.frozen
class UpdateStory:
    """All of a story but its commit.

    For that, `action` names the change, `reason` explains a rollback, and `generation` is the version that ran
    until then.
    """

    kind: Kind
    steps: Sequence[Step]
    task: FollowedTask
    generation: Generation
    subject: str = ""  # for the title, if that says more than the change
    action: str = ""
    reason: str = ""


def follow_update(change: Event, reports: Reports) -> UpdateStory | None:
    """Return the story of the rollout that this change of a service began, or None if it began none."""
    rollouts = rollouts_of(change.object, reports)
    position = next((position for position, rollout in enumerate(rollouts) if rollout.change == change), None)
    if position is None:
        return None
    narrator = _Narrator(rollouts[position], reports)
    if rollouts[position].is_rollback:
        earlier = rollouts[position - 1] if position else None
        return _rollback_story(narrator, _Narrator(earlier, reports) if earlier and _is_unfinished(earlier) else None)
    later = rollouts[position + 1 :]
    if later and later[0].is_rollback and _is_unfinished(rollouts[position]):
        return _rolled_back_update_story(narrator, _Narrator(later[0], reports))
    steps = [*narrator.replacements(), *narrator.outcome()]
    story = UpdateStory(Kind.CHANGE, steps, narrator.task, narrator.untouched, action=narrator.action)
    if rollouts[position].state is UpdateState.PAUSED:
        return attrs.evolve(story, kind=Kind.FAILED_UPDATE, subject=f"the update of {story.task.service} paused")
    return story


def _is_unfinished(rollout: Rollout) -> bool:
    return rollout.state in (UpdateState.UPDATING, UpdateState.PAUSED)


def _rollback_story(rollback: _Narrator, update: _Narrator | None) -> UpdateStory:
    """Return the story that begins with a rollback. `update` is the unfinished one that it undoes, if there is one."""
    service = rollback.rollout.service
    steps = rollback.replacements() or rollback.restoration(update)
    return UpdateStory(
        Kind.ROLLBACK,
        [*steps, *rollback.outcome(update)],
        rollback.task,
        Generation.NEW if update is None else Generation.OLD,
        subject=f"{service} returns to its old version",
        action=f"roll back {service}{rollback.changes}",
        reason=_after_failure(update, "A rollback is an update to the previous version."),
    )


def _after_failure(update: _Narrator | None, explanation: str) -> str:
    """Put the update's failure before an explanation, because a caption that is too long loses its end."""
    failure = update.failure if update else ""
    return f"{failure} {explanation}".lstrip()


def _rolled_back_update_story(update: _Narrator, rollback: _Narrator) -> UpdateStory:
    service = update.rollout.service
    steps = update.replacements()
    if update.rollout.state is UpdateState.PAUSED:
        steps += update.outcome()
    steps += [rollback.beginning(update), *rollback.restoration(update), *rollback.outcome(update)]
    subject = f"the update of {service} {'failed, and is' if update.failure else 'is'} undone"
    return UpdateStory(Kind.ROLLBACK, steps, update.task, Generation.OLD, subject, update.action)


class _Narrator:
    """Makes the steps of one rollout, which replaces the tasks of the version `before` with those of `after`."""

    def __init__(self, rollout: Rollout, reports: Reports) -> None:
        self.rollout = rollout
        self.slots = slots_of(rollout, reports)
        self._failure = first_failure(rollout, self.slots, reports)
        self.changes = _in_brackets(changes_of(rollout, self.slots, reports))  # to follow a noun; "" if unknown
        self._reports = reports
        self._before = Generation.NEW if rollout.is_rollback else Generation.OLD
        self._after = Generation.OLD if rollout.is_rollback else Generation.NEW

    @property
    def task(self) -> FollowedTask:
        if not self.slots:
            return FollowedTask(self.rollout.service, is_update=True)
        first = self.slots[0]
        old_nodes = frozenset(slot.old_node for slot in self.slots if slot.old_node)
        return FollowedTask(self.rollout.service, first.new_id, first.old_id, is_update=True, old_nodes=old_nodes)

    @property
    def action(self) -> str:
        """The update with what it has changed, or "" if that is not known."""
        return f"{self.rollout.service} updated{self.changes}" if self.changes else ""

    @property
    def untouched(self) -> Generation:
        """The version of the tasks that have yet to be replaced. A restart has only one."""
        return Generation.NONE if self.rollout.state is None else self._before

    @property
    def failure(self) -> str:
        """A sentence on why the rollout has failed, or ""."""
        if self._failure is not None:
            return f"The {self._after} {self._failure.task.name} had failed: {describe_end(self._failure.end)}."
        is_paused = self.rollout.state is not None and self.rollout.state.is_paused
        return _quote(self.rollout.reports_of_state[-1]) if is_paused else ""

    # ---- a rollout in full ----

    def replacements(self) -> list[Step]:
        """Return the steps of the first slot, one for the others, the first crash, and each pause that has ended."""
        steps = self._first_slot(self.slots[0]) if self.slots else []
        others = self.slots[1:]
        later = [self._other_slots(others)] if others else []
        is_told = self._crash_in_first_slot is not None and any(step.phase is Phase.CRASH for step in steps)
        if not is_told:
            later += self._crash()
        for report in self.rollout.reports_of_state[:-1]:
            state = new_update_state(report)
            if state is not None and state.is_paused:
                later.append(self._state_step(report, state, f"{_quote(report)} It was resumed later."))
        return [self._with_changes(step) for step in (*steps, *sorted(later, key=lambda step: step.moment))]

    def _crash(self) -> list[Step]:
        if self._failure is None:
            return []
        return [crash_step(attrs.evolve(self._failure.task, generation=self._after), self._failure.end)]

    @property
    def _crash_in_first_slot(self) -> Event | None:
        """The end of the first slot's new task, if that was the first to fail."""
        if self._failure is not None and self.slots and self._failure.task.id == self.slots[0].new_id:
            return self._failure.end
        return None

    def _with_changes(self, step: Step) -> Step:
        """Say at the crash of a new task what was new about it."""
        if step.phase is not Phase.CRASH or self.rollout.is_rollback or not self.changes:
            return step
        return attrs.evolve(step, why=f"It ran the update{self.changes}. {step.why}")

    def _new_task(self, slot: Slot) -> NewTask:
        return NewTask(slot.name, slot.decided, None, self._after)

    def _old_task(self, slot: Slot, stage: TaskStage) -> tuple[ShownTask, ...]:
        return (ShownTask(slot.old_id, slot.name, slot.old_node, stage, self._before),) if slot.old_node else ()

    def _first_slot(self, slot: Slot) -> list[Step]:
        record = self._reports.snapshot.facts.tasks.get(slot.new_id)
        together = [other for other in self.slots if other.decided.index == slot.decided.index]
        stopping = {other.old_node: other.old_end for other in together if other.stops_first}
        steps = [self._creation(slot), *progress_steps(self._new_task(slot), record, stopping, self._reports)]
        if slot.old_end is not None:
            position = sum(step.moment < slot.old_end.time for step in steps)
            if is_stop(slot.old_end):
                position = max(1, position)  # a node can report the stop before the leader reports its decision
            steps.insert(position, self._old_end(slot, slot.old_end))
        return steps

    def _creation(self, slot: Slot) -> Step:
        decided = slot.decided
        text = f"the leader {decided.node} created a new task {slot.name}, to replace the old one"
        why = "A task never changes. So an update replaces each task with a new one in the same slot."
        if self.rollout.is_rollback:
            text = f"to roll back, the leader {decided.node} created a task {slot.name} of the old version"
            why = "A task never changes. So a rollback replaces each task of the new version."
        row = event_at(decided.node, f"created {self._after} {slot.name}", "strong")
        old = self._old_task(slot, TaskStage.STOPPING if slot.stops_first else TaskStage.RUNNING)
        has_ended = slot.old_end is not None and not is_stop(slot.old_end) and slot.old_end.time <= decided.time
        is_known = not has_ended and (slot.stops_first or slot.has_old_started)
        return Step(Phase.SCHEDULE, text, decided.time, (row,), why, Scene(tasks=old if is_known else ()))

    def _old_end(self, slot: Slot, end: Event) -> Step:
        label = f"{self._before} {slot.name}"
        text = f"{end.node} stopped the {label}" if is_stop(end) else f"the {label} ended: {describe_end(end)}"
        why = f"The {self._before} task ends first, so the slot runs no task until the {self._after} one has started."
        if slot.order is Order.STARTED_FIRST:
            why = f"The {self._after} task started first, so both ran for a while and the slot was never empty."
        elif slot.order is Order.NOT_STARTED and slot.new_end is not None:
            why = f"The {self._after} task never started, so the slot is left without a running task."
        row = event_at(end.node, f"{'stopped' if is_stop(end) else 'ended:'} {label}", "warn", glyph="■")
        stage = TaskStage.FAILED if is_failure(end) else TaskStage.ENDED
        return Step(Phase.STOP, text, end.time, (row,), why, Scene(tasks=self._old_task(slot, stage)))

    def _other_slots(self, others: Sequence[Slot]) -> Step:
        at_once = max(Counter(slot.decided.index for slot in self.slots).values())
        how = "followed, one slot at a time" if at_once == 1 else f"followed, up to {at_once} slots at a time"
        if at_once == len(self.slots):
            how = "changed at the same time"
        names = _describe_slots(others)
        row = Exchange(f"then {names}" if at_once < len(self.slots) else f"also {names}")
        moment = min(_last_report_time(others), self.rollout.ended_at)
        crash = self._crash_in_first_slot
        if crash is not None and others[-1].decided.time <= crash.time:
            moment = min(moment, crash.time)  # so that the crash comes last, before its consequence
        phase = Phase.ROLLBACK if self.rollout.is_rollback else Phase.UPDATE
        scene = Scene(tasks=self._tasks_at(others, moment))
        return Step(phase, f"{names} {how}", moment, (row,), self._describe_orders(others), scene)

    def _tasks_at(self, slots: Sequence[Slot], moment: float) -> tuple[ShownTask, ...]:
        """Return the slots' tasks at this moment. Those that have been replaced make room."""
        tasks: list[ShownTask] = []
        for slot in slots:
            if slot.old_end is not None and slot.old_end.time <= moment:
                tasks += self._old_task(slot, TaskStage.GONE)
            has_started = slot.new_start is not None and slot.new_start.time <= moment
            stage = TaskStage.RUNNING if has_started else TaskStage.ASSIGNED
            if slot.new_end is not None and slot.new_end.time <= moment:
                stage = TaskStage.FAILED if is_failure(slot.new_end) else TaskStage.GONE
            if slot.new_node:
                tasks.append(self._new_task(slot).shown(slot.new_node, stage))
        return tuple(tasks)

    def _describe_orders(self, slots: Sequence[Slot]) -> str:
        """Say in which slots the old task stopped first, and in which the new one started first."""
        by_order: dict[str, list[Slot]] = {}
        for slot in slots:
            by_order.setdefault(slot.order.format(before=self._before, after=self._after), []).append(slot)
        return " ".join(f"In {_describe_slots(same)}, {order}." for order, same in by_order.items())

    # ---- a rollback in brief, after the update that it undoes ----

    def beginning(self, update: _Narrator) -> Step:
        change = self.rollout.change
        text = f"the leader {change.node} began a rollback of {self.rollout.service} to the old version"
        why = update.failure or _quote(self.rollout.reports_of_state[0])
        if update.changes:
            why += f" So the update{update.changes} is undone."
        row = event_at(change.node, "rolls back", "warn", glyph="!")
        return Step(Phase.ROLLBACK, text, change.time, (row,), why)

    def restoration(self, update: _Narrator | None) -> list[Step]:
        """Return the step in which the old version runs again, or in which it turns out to have run all along."""
        updated = update.slots if update is not None else []
        if restored := [slot for slot in self.slots if slot.new_start is not None]:
            return [self._restored(restored, updated), *self._crash()]
        kept = [slot for slot in updated if slot.has_old_started and slot.old_end is None and not slot.stops_first]
        return [self._kept(kept)] if kept and not self.slots else []

    def _restored(self, slots: Sequence[Slot], updated: Sequence[Slot]) -> Step:
        moment = _last_report_time(slots)
        nodes = tuple(dict.fromkeys(slot.new_node for slot in slots))
        text = f"the rollback started the old version of {_describe_slots(slots)} again"
        why = f"A rollback is an update to the previous version. That now runs on {describe_nodes(nodes)}."
        # The tasks that were stopped make room, and one that has failed stays in view.
        stopped = [ShownTask(slot.old_id, slot.name, slot.old_node, TaskStage.GONE) for slot in updated]
        failed_ids = {slot.old_id for slot in slots if slot.old_end is not None and is_failure(slot.old_end)}
        replaced_names = {slot.name for slot in slots}
        tasks = [task for task in stopped if task.name in replaced_names]
        tasks += [task for task in self._tasks_at(slots, moment) if task.id not in failed_ids]
        row = Exchange("restored", ink="good", nodes=nodes if len(nodes) <= TASKS_NAMED_MAX else (), glyph="◎")
        return Step(Phase.RESTORE, text, moment, (row,), why, Scene(tasks=tuple(tasks)))

    def _kept(self, slots: Sequence[Slot]) -> Step:
        text = f"the rollback keeps the old {_describe_slots(slots)}, which never stopped"
        why = "This update starts a new task before it stops the old one, so there is nothing to start again."
        tasks = tuple(
            ShownTask(slot.old_id, slot.name, slot.old_node, TaskStage.RUNNING, self._after) for slot in slots
        )
        row = event_at(slots[0].old_node, "still runs", "good", glyph="◎")
        moment = self.rollout.reports_of_state[0].time
        return Step(Phase.RESTORE, text, moment, (row,), why, Scene(tasks=tasks), is_timed=False)

    # ---- the end ----

    def outcome(self, update: _Narrator | None = None) -> list[Step]:
        """Return the step for the last state. A restart has none. `update` is the one that a rollback undoes."""
        rollout = self.rollout
        if rollout.state is None:
            return []
        last = rollout.reports_of_state[-1]
        if rollout.state.is_under_way and rollout.successor is not None:
            text = f"a later change of {rollout.service} took over before this one had finished"
            return [Step(Phase.UPDATE, text, last.time, is_timed=False)]
        if rollout.state.is_under_way:
            name = "rollback" if rollout.is_rollback else "update"
            text = f"no end of the {name} of {rollout.service} has been reported yet"
            return [Step(Phase.WAITING, text, self._reports.snapshot.now, is_timed=False)]
        scene = Scene(generation=self._after if rollout.is_completed else Generation.NONE)
        return [attrs.evolve(self._state_step(last, rollout.state, self._explain_outcome(update)), scene=scene)]

    def _state_step(self, report: Event, state: UpdateState, why: str) -> Step:
        phase, text, label, ink, glyph = OUTCOMES[state]
        row = event_at(report.node, label, ink, glyph=glyph)
        return Step(phase, text.format(self.rollout.service), report.time, (row,), why)

    def _explain_outcome(self, update: _Narrator | None) -> str:
        quote = _quote(self.rollout.reports_of_state[-1])
        if self.rollout.state is UpdateState.PAUSED:
            return f"{quote} The other slots wait, until the update{self.changes} is resumed or rolled back."
        if self.rollout.state is UpdateState.COMPLETED:
            done = f"The update{self.changes} has reached every task. " if self.changes else ""
            return done + self._describe_orders(self.slots)
        if not self.rollout.is_completed:
            return quote
        if update is None:
            return f"The rollback{self.changes} has reached every task."
        return _after_failure(update, f"The update{update.changes} is undone.")


def _in_brackets(changes: Sequence[str]) -> str:
    return f" ({', '.join(changes)})" if changes else ""


def _last_report_time(slots: Sequence[Slot]) -> float:
    return max(event.time for slot in slots for event in (slot.decided, slot.old_end, slot.new_start) if event)


def _describe_slots(slots: Sequence[Slot]) -> str:
    return join_names(slot.name for slot in slots) if len(slots) <= TASKS_NAMED_MAX else f"{len(slots)} slots"


def _quote(report_of_state: Event) -> str:
    message = update_message(report_of_state)
    return f"The leader reported: “{message}”."

"""Makes the picture of a real cluster from the console's view: live, held, in a recording or in a lesson."""

from collections.abc import Callable, Iterator

import attrs

from swarmtui.console.drawing.ink import Span
from swarmtui.console.drawing.value_chip import Chip, make_chips
from swarmtui.console.model.key_values import KeyValues
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.model.value_colours import UNSET, Value, assign_colours
from swarmtui.console.raft_screen.logs import CHIP_WIDTH
from swarmtui.console.raft_screen.picture import Flight, RaftPicture
from swarmtui.console.raft_screen.picture_rows import past_rows
from swarmtui.console.raft_screen.summary import catch_up_sentence, summarize
from swarmtui.console.view import View
from swarmtui.objects.states import Availability
from swarmtui.steps.history import WRITES_KEPT, StepHistory
from swarmtui.steps.narration import narrate
from swarmtui.steps.outdated import outdated_nodes
from swarmtui.steps.passages import Passage
from swarmtui.steps.step import Message, NodeState, Step
from swarmtui.steps.words import entry_at

OVERDUE_S = 1.0  # a message that no receiver has reported this long after its delay is no longer in flight
VISIBLE_DELAY_S = 0.05
FRESH_S = 2.0  # for how long the live screen describes a step
POWER_SETTLED_S = 2.0  # the snapshot may show a fault or its end this much earlier or later than its step
FLIGHT_STEPS_MAX = 600  # how far back to look for messages in flight
ENTRIES_READ_MAX = 200  # how far back to look for a key's value
NO_STEPS = "No manager has reported steps for this time. e explains what happened."

FindPassage = Callable[[StepHistory, int], Passage | None]


def picture_of(view: View, selected_node: str, find_topic: FindPassage | None = None) -> RaftPicture:
    """Return the picture of the view's step. `find_topic` selects the steps that a lesson's page is about."""
    history = view.steps
    position = view.step_position
    is_paused = view.is_at_step
    picture = RaftPicture(
        history,
        position,
        marks_from=position - 1 if is_paused else position,
        selected_node=selected_node,
        current=position if is_paused and position >= 0 else None,
        folds=True,
        kept_rows=view.kept_rows,
        former_manager=selected_node,
        empty_text=NO_STEPS,
        default_names=tuple(node.name for node in view.snapshot.managers),
        notice=_failing_service(view),
    )
    if find_topic is not None and not is_paused:
        picture = _with_topic(picture, find_topic(history, position))
    picture = attrs.evolve(picture, absences=_absences(view, position), outdated=outdated_nodes(picture.states))
    if not picture.states:
        return attrs.evolve(picture, position=-1, marks_from=-1, current=None)
    return _with_sentence(_with_values(_with_flights(_with_snapshot(picture, view), view), view), view.now)


def _absences(view: View, position: int) -> dict[str, NodeCondition | None]:
    """Take from the snapshot which managers answer, as the header does. Around a fault, its step is more exact."""
    if not view.has_snapshot_of_step:
        return {}
    step = view.steps.steps[position] if view.step_key is not None and position >= 0 else None
    moment = view.now if step is None else step.time
    absences = {}
    for node in view.snapshot.managers:
        takes_step = step is not None and step.node == node.name
        if not (takes_step or view.steps.has_power_change_near(node.name, moment, POWER_SETTLED_S)):
            absences[node.name] = None if node.condition.is_responding else node.condition
    return absences


def _with_sentence(picture: RaftPicture, now: float) -> RaftPicture:
    """Describe the selected step. While live, describe a fresh step that is not folded, or the user's last action."""
    history = picture.history
    step = history.steps[picture.position if picture.current is None else picture.current]
    if picture.is_live and picture.rows_from <= picture.position:
        rows = past_rows(picture)
        summary = summarize(rows) + catch_up_sentence(rows, history, picture.position)
        kept = (
            kept.step for kept in reversed(picture.kept_rows.steps_until(picture.position)) if not kept.is_repetition
        )
        latest = next(kept, None)
        if latest is not None and now - latest.time < FRESH_S:
            step = latest
        elif summary:
            return attrs.evolve(picture, sentence=summary)
    sentence = narrate(step, history.state_before(step), history.entries)
    return attrs.evolve(picture, message=step.received or next(iter(step.sent), None), sentence=sentence)


def _with_topic(picture: RaftPicture, topic: Passage | None) -> RaftPicture:
    if topic is None:
        return attrs.evolve(picture, rows_from=picture.position + 1, empty_text="No such messages yet.")
    return attrs.evolve(picture, rows_from=topic.start, includes=topic.includes, current=topic.end)


def _failing_service(view: View) -> str:
    """Return why a service lacks tasks, because the header reports that and this screen shows no task."""
    if not view.has_snapshot_of_step:
        return ""
    for service in view.snapshot.services:
        if not (service.is_failing or service.is_below_desired):
            continue
        tasks = view.snapshot.tasks_by_service[service.name]
        running = {task.name for task in tasks if task.is_running}
        if failed := next((task for task in tasks if task.past and task.error and task.name not in running), None):
            return f"{service.name} failed: {failed.brief_error}"
        if service.is_failing:
            return f"{service.name}: {service.text}"
    return ""


def _with_snapshot(picture: RaftPicture, view: View) -> RaftPicture:
    """Add the timers and the drains, which no step has."""
    if not view.has_snapshot_of_step:
        return picture
    managers = view.snapshot.managers
    timers = {node.name: node.timer[0] / node.timer[1] for node in managers if node.timer is not None}
    drained: Span = "drained", "paused"
    notes = {node.name: drained for node in managers if node.availability is Availability.DRAIN}
    return attrs.evolve(picture, timers=timers, notes=notes)


# ---- messages in flight ----


def _with_flights(picture: RaftPicture, view: View) -> RaftPicture:
    history = picture.history
    shown = history.steps[picture.position]
    is_exact = view.step_key is not None
    now = shown.time if is_exact else view.now
    # At full speed, a live screen would show a message only for one frame, in which all rows jump.
    shows_quick_ones = is_exact or view.snapshot.is_in_slow_motion
    flights = []
    overdue = set()
    unreported = {manager.name for manager in picture.managers if manager.is_in_gap or manager.state is None}
    for step, message in _sent_messages(picture):
        arrival = history.arrival_of(message)
        if arrival is None and now - step.time > message.delay_s + OVERDUE_S:
            if message.target not in unreported:
                overdue.add(message.key)
        elif (arrival is None or arrival > shown.key) and (shows_quick_ones or message.delay_s >= VISIBLE_DELAY_S):
            flights.append(Flight(message, 1.0 if is_exact else _progress(message, now - step.time)))
    if not is_exact and picture.includes is None:
        for sent_at, message in history.heartbeats.values():
            if 0 <= now - sent_at < message.delay_s:
                flights.append(Flight(message, _progress(message, now - sent_at)))
    expects_flights = view.snapshot.is_in_slow_motion and picture.current is None
    return attrs.evolve(picture, flights=tuple(flights), expects_flights=expects_flights, overdue=frozenset(overdue))


def _sent_messages(picture: RaftPicture) -> Iterator[tuple[Step, Message]]:
    first = max(0, picture.rows_from, picture.position - FLIGHT_STEPS_MAX)
    for step in picture.history.steps[first : picture.position + 1]:
        if step.sent and (picture.includes is None or picture.includes(step)):
            yield from ((step, message) for message in step.sent if not message.is_lost)


def _progress(message: Message, elapsed_s: float) -> float:
    return 1.0 if message.delay_s < VISIBLE_DELAY_S else max(0.0, min(1.0, elapsed_s / message.delay_s))


# ---- values ----


def _with_values(picture: RaftPicture, view: View) -> RaftPicture:
    """Add each manager's value of the key that the user has used, as of the entries that it has applied."""
    known = view.key_values
    if known is None:
        return picture
    values = {}
    for name in picture.names:
        state = picture.states.get(name)
        if state is not None and (value := _value_at(known, state, picture.history)) is not None:
            values[name] = value
    written = _written_values(picture, known)
    newest_first = (_as_known(written[place], known) for place in sorted(written, reverse=True))
    colours = assign_colours([*values.values(), *newest_first], known.colours)
    unsure = [manager.name for manager in picture.managers if not manager.condition.is_responding]
    chips: dict[str, Chip] = make_chips(values, colours, CHIP_WIDTH, unsure)
    value_colours = {value.text: colour for value, colour in colours.items()}
    return attrs.evolve(picture, key=known.key, chips=chips, value_colours=value_colours, values=written)


def _as_known(text: str, known: KeyValues) -> Value:
    return next((period.value for period in known.periods if period.value.text == text), Value(text, ""))


def _value_at(known: KeyValues, state: NodeState, history: StepHistory) -> Value | None:
    """Return the value that a manager has reported for this index, or that follows from the entries since."""
    for index in range(state.applied, max(0, state.applied - ENTRIES_READ_MAX), -1):
        if (value := known.value_at(index)) is not None:
            return value
        entry = entry_at(index, state, history.entries)
        if entry is None or not (entry.keeps_keys or entry.no_change):
            return None
        if entry.key == known.key and not entry.no_change:
            return _as_known(entry.value, known)
    return None


def _written_values(picture: RaftPicture, known: KeyValues) -> dict[tuple[int, int], str]:
    """Return the key's last few values by the index and term of their entries.

    The steps have those that were never committed, and the managers' answers those that are older than the steps.
    """
    writes = picture.history.writes_of(known.key)
    values = {(entry.index, entry.term): entry.value for entry in writes if not entry.no_change}
    for period in known.periods[-WRITES_KEPT:]:
        terms = (state.term_at(period.first) for state in picture.states.values() if state.commit >= period.first)
        if period.value != UNSET and (term := max(terms, default=0)):
            values.setdefault((period.first, term), period.value.text)
    return values

"""Handles the keys that move through the managers' steps on the Raft screen."""

from collections.abc import Callable

from swarmtui.console.actions.context import KeyContext
from swarmtui.steps.passages import is_landmark
from swarmtui.steps.step import Step


class StepKeys:
    """Each move pauses the screen at a step, while the cluster runs on."""

    def __init__(self, context: KeyContext) -> None:
        self._context = context
        self._state = context.state
        self.handlers: dict[str, Callable[[int], None]] = {
            "step": self.step,
            "message": self.to_message,
            "landmark": self.to_landmark,
            "end": self.to_end,
            "show": self._show,
            "node": self.select_next_node,
        }

    def step(self, direction: int) -> None:
        self._move(direction, lambda step: True, "step")

    def to_message(self, direction: int) -> None:
        """Go to a message that has a row. From a routine step, or if there is no such message, go to any."""
        self._state.drain_buffer()
        view = self._context.view()
        position = view.step_position
        view.kept_rows.extend(view.steps, view.key_values.key if view.key_values else "", view.steps.last_position)
        kept = view.kept_rows.positions()
        messages = [other for other in kept if other >= 0 and view.steps.steps[other].received is not None]
        start = position if view.step_key is not None else position - direction
        ahead = [other for other in messages if (other - start) * direction > 0]
        if ahead and (view.step_key is None or position in kept):
            self._show(min(ahead) if direction > 0 else max(ahead))
        else:
            self._move(direction, lambda step: step.received is not None, "message")

    def to_landmark(self, direction: int) -> None:
        history = self._state.travel.timeline.steps
        self._move(direction, lambda step: is_landmark(history, step), "election or fault")

    def to_end(self, direction: int) -> None:
        """Go to the last step, or back to the start of what `i` or `I` has opened or else of all steps."""
        self._state.drain_buffer()
        history = self._state.travel.timeline.steps
        replay = self._state.step_replay
        if direction > 0:
            self._show(history.last_position)
        else:
            self._show(0 if replay is None else max(0, history.position_of(replay.start)))

    def select_next_node(self, direction: int) -> None:
        self._context.screen.nodes.select_next(direction)

    def _move(self, direction: int, is_wanted: Callable[[Step], bool], noun: str) -> None:
        self._state.drain_buffer()
        view = self._context.view()
        steps = view.steps.steps
        position = view.step_position
        if view.is_at_step:
            position += direction
        positions = range(position, -1, -1) if direction < 0 else range(max(0, position), len(steps))
        found = next((other for other in positions if is_wanted(steps[other])), None)
        if found is None:
            text = f"no later {noun} so far" if direction > 0 else f"no earlier {noun}"
            self._context.app.notify(text + self._context.hint("view.hold", "; {} pauses or goes on"))
        else:
            self._show(found)

    def _show(self, position: int) -> None:
        steps = self._state.travel.timeline.steps.steps
        if steps:
            self._context.app.clear_notifications()  # they would cover the step's sentence
            self._state.travel.show_step(steps[position])
            self._context.paint()

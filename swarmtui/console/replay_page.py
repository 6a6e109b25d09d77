"""Draws the Raft steps of a recording for a saved page, which is made to be published.

The frames are drawn from a copy of the steps whose entries have lost their content, and never from a snapshot. So they
have no task's error or output, and only the values of the keys that are named.
"""

from collections.abc import Collection, Iterator, Sequence

import attrs

from swarmtui.console.drawing.ink import Pen, one_line
from swarmtui.console.keys.next_colour import COLOUR_KEY
from swarmtui.console.model.key_values import KeyValues
from swarmtui.console.panes.bars.status_line import step_header
from swarmtui.console.raft_screen.layout import draw_raft_screen
from swarmtui.console.raft_screen.of_view import picture_of
from swarmtui.console.share.saved_page import STEPS_MAX, SavedStep, message_words
from swarmtui.console.step_rows.kept import KeptRows
from swarmtui.console.view import View
from swarmtui.steps.history import StepHistory
from swarmtui.steps.passages import is_landmark
from swarmtui.steps.step import StepEntry

HIDDEN = "<hidden>"


def public_entry(entry: StepEntry, keys: Collection[str]) -> StepEntry:
    public = StepEntry(entry.index, entry.term, "a change", is_raft=entry.is_raft, keeps_keys=entry.keeps_keys)
    if entry.is_raft:
        public.text = entry.text
    elif entry.key:
        public.key = entry.key
        public.value = entry.value if entry.key in keys else HIDDEN
        public.text = f"put {public.key} = {public.value}"
    if entry.no_change:
        public.no_change = "the store refuses it"
    return public


def _public_view(view: View, named_keys: Sequence[str]) -> View:
    keys = (*named_keys, COLOUR_KEY)
    history = StepHistory()
    history.add_entries(public_entry(entry, keys) for entry in view.steps.entries.values())
    for step in view.steps.steps:
        history.add(step)
    followed = view.key_values
    if followed is None or followed.key not in keys:
        followed = next((KeyValues(key) for key in keys if history.writes_of(key)), None)
    return attrs.evolve(view, steps=history, kept_rows=KeptRows(), key_values=followed, has_snapshot_of_step=False)


def recorded_steps(
    view: View, named_keys: Sequence[str], size: tuple[int, int], *, has_more: bool
) -> Iterator[SavedStep]:
    """Yield the frames from the view's step on. `has_more` says that the recording goes on after its steps."""
    width, height = size
    all_positions = range(max(0, view.step_position), len(view.steps))
    positions = all_positions[:STEPS_MAX]
    public = _public_view(view, named_keys)
    for number, position in enumerate(positions):
        step = public.steps.steps[position]
        at_step = attrs.evolve(public, step_key=step.key)
        picture = picture_of(at_step, "")
        name = Pen(width).write(f" {one_line(view.snapshot.name)} ", "strong")
        header = step_header(name, picture, at_step, " RECORDED ", width)
        yield SavedStep(
            [header, *draw_raft_screen(picture, width, height - 1).lines],
            [picture.sentence, message_words(picture.message), picture.deadlock],
            percent=100 * number // len(positions),
            is_landmark=is_landmark(public.steps, step),
            is_cut_short=position == positions[-1] and (has_more or positions != all_positions),
        )

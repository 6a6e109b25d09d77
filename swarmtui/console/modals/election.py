"""Shows a real election as a sequence diagram, frozen so that it does not change while being read."""

import textwrap
from collections.abc import Mapping, Sequence
from typing import ClassVar

import attrs
from rich.text import Text
from textual import on
from textual.binding import Binding, BindingType
from textual.events import Mount, Resize

from swarmtui.console.drawing.contrast import readable
from swarmtui.console.drawing.ink import Line, to_ascii
from swarmtui.console.drawing.sequence_diagram import sequence_diagram, text_width
from swarmtui.console.drawing.styles import is_themed_text, resolve_style
from swarmtui.console.modals.text import PageKey, TextPage
from swarmtui.console.modals.why import FRAME
from swarmtui.console.model.exchange import Exchange
from swarmtui.console.stories.election_messages import election_exchanges, fold_pre_votes, participants
from swarmtui.console.view import View
from swarmtui.objects.events import Event

WIDTH_MIN = 60
WIDTH_MAX = 140
TIME_WIDTH = 9
TEXT_WIDTH_MIN = 20
ROWS_MAX = 300
NOTE = (
    "Drawn from the nodes' events, without unanswered pre-votes. A solid arrow arrived, as its receiver reported. "
    "A dashed one was sent, and may have arrived. ✗ marks one that a fault dropped. "
    "Like pre-vote messages share the row of the first, and × counts repetitions."
)


class ElectionPage(TextPage):
    """Shows the election for `term`. The keys `[` and `]` step through the other elections."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("left_square_bracket", "previous", "previous", show=False, priority=True),
        Binding("right_square_bracket", "next", "next", show=False, priority=True),
        Binding("d", "leave", "close", show=False, priority=True),
    ]

    def __init__(self, elections: Mapping[int, Sequence[Event]], term: int, view: View) -> None:
        began = view.format_time(elections[term][0].time, milliseconds=True)
        super().__init__(f"Election for term {term}, from {began}", [], ascii_only=view.ascii)
        self._elections = elections
        self._term = term
        self._view = view
        terms = list(elections)
        self._terms_by_offset = {position - terms.index(term): other for position, other in enumerate(terms)}
        # The bracket is escaped, because the frame's subtitle is parsed as markup.
        keys = ((-1, "\\[", "previous"), (1, "]", "next"))
        self.more_keys = [
            PageKey(f"{key} term {self._terms_by_offset[step]}", action)
            for step, key, action in keys
            if step in self._terms_by_offset
        ]

    @on(Mount)
    @on(Resize)
    def _draw(self) -> None:
        width = max(WIDTH_MIN, min(WIDTH_MAX, self.app.size.width - FRAME))
        lines = election_lines(self._elections[self._term], width)
        self._content.update(Text("\n").join(map(self._to_rich_text, lines)))

    def _to_rich_text(self, line: Line) -> Text:
        styled = Text()
        for text, ink in line:
            style = resolve_style(ink, self.app.theme_variables) if ink else None
            if style is not None and is_themed_text(ink):
                style = readable(self._content.rich_style + style)
            styled.append(to_ascii(text) if self.ascii_only else text, style)
        return styled

    def action_previous(self) -> None:
        self._switch_election(-1)

    def action_next(self) -> None:
        self._switch_election(1)

    def _switch_election(self, step: int) -> None:
        if step in self._terms_by_offset:
            self.replace_with(ElectionPage(self._elections, self._terms_by_offset[step], self._view))


def election_lines(events: Sequence[Event], width: int) -> list[Line]:
    """Draw the diagram with a column of times. A reason that does not fit continues on the next lines."""
    names = participants(events)
    timed_rows = fold_pre_votes(election_exchanges(events, names))
    room = max(TEXT_WIDTH_MIN, text_width(names, width - TIME_WIDTH))
    times = ["seconds"]
    rows = []
    for time, row in timed_rows[-ROWS_MAX:]:
        first, *rest = textwrap.wrap(f"{row.text} {row.detail}", room) or [""]
        rows.append(attrs.evolve(row, text=first[: len(row.text)], detail=first[len(row.text) + 1 :]))
        rows += [Exchange(detail=more) for more in rest]
        times += [f"{time - events[0].time:.3f}", *[""] * len(rest)]
    diagram = sequence_diagram(names, rows, width - TIME_WIDTH)
    lines: list[Line] = [
        ((f"{time} ".rjust(TIME_WIDTH), "quiet"), *line) for time, line in zip(times, diagram, strict=True)
    ]
    note = NOTE
    if len(timed_rows) > ROWS_MAX:
        note += f" Only the last {ROWS_MAX} of {len(timed_rows)} rows are shown."
    return lines + [((text, "quiet"),) for text in ["", *textwrap.wrap(note, width)]]

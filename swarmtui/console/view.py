"""Defines the view: the live or held moment that is passed to the panes."""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence

import attrs

from swarmtui.console.model.fold import Model
from swarmtui.console.model.log_book import LogBook
from swarmtui.console.model.output_book import OutputBook
from swarmtui.console.model.picture import Picture
from swarmtui.objects.events import Event
from swarmtui.wire.node_calls import LogLines


@attrs.frozen
class TimeView:
    """Where a held view stands between the first and the last time that can be shown: `place` and those of the `landmarks` (with
    the kind of their event) go from 0 to 1. A replay has a `speed`, and `has_more` while its file is not read to the end."""

    begins: float
    ends: float
    place: float
    landmarks: tuple[tuple[float, str], ...]
    is_past: bool
    event: Event | None
    speed: float | None = None
    is_playing: bool = False
    has_more: bool = False


@attrs.frozen
class View:
    """`held_at`: the moment at which the view was held, None while it is live; `behind`: events since then; `shed`: observations
    that came too fast and were left out. `answers`: some node answers now, whatever the held picture says. `echo` is the last
    command line that a key or the `:` line ran, `echo_ink` how it ended."""

    picture: Picture
    log: LogBook
    events: deque[Event] | Sequence[Event]
    output: OutputBook
    now: float
    held_at: float | None = None
    time: TimeView | None = None
    is_recording: bool = False
    behind: int = 0
    shed: int = 0
    answers: bool = True
    watch: bool = False
    ascii: bool = False
    utc: bool = False
    echo: str = ""
    echo_ink: str = "echo"


class HeldView:
    """One moment of the timeline, kept while the cluster runs on. `is_past`: it is another than that in which space was pressed;
    `event` is the last one before it then."""

    def __init__(self, model: Model, moment: float, now: float, event: Event | None, *, is_past: bool) -> None:
        self.model = model
        self.moment = moment
        self.event = event
        self.is_past = is_past
        self.picture = model.picture(now)
        self.log: LogBook = model.log.copy()

    def fill_in(self, node: str, answer: LogLines) -> None:
        """Entries that a node tells now. Those that it had committed then are the same for ever."""
        if (log := self.log.nodes.get(node)) is not None:
            certain = tuple(line for line in answer.lines if line.index <= log.commit or not self.is_past)
            self.log.answer(node, attrs.evolve(answer, lines=certain))


def output_until(book: OutputBook, now: float) -> OutputBook:
    """What of it had been printed by then."""
    earlier = book.copy()
    while earlier.rows and earlier.rows[-1].time > now:
        earlier.rows.pop()
    return earlier

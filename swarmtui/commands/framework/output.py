"""Command output as data, which the CLI renders as a table, JSON or a template, and the console as a pane.

Field names are Docker's own (`ID`, `CurrentState`), since they are the keys of JSON and the names of templates.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Protocol

import attrs

from swarmtui.commands.framework.slot_progress import SlotMark, SlotProgress


@attrs.frozen
class Column:
    heading: str
    field: str
    shrinks: bool = False  # may be cut where the screen is narrow


@attrs.frozen
class Row:
    """One object of a listing. `cells` are what a table shows where it differs from the value, by field."""

    values: Mapping[str, Any]
    cells: Mapping[str, str] = {}

    def cell(self, field: str) -> str:
        if field in self.cells:
            return self.cells[field]
        value = self.values.get(field)
        if isinstance(value, bool):
            return "true" if value else "false"
        return "" if value is None else str(value)


@attrs.frozen
class Listing:
    """A table: JSON prints one object a row. `quiet` names the field that `-q` prints alone."""

    columns: tuple[Column, ...]
    rows: Sequence[Row]
    quiet: str = "ID"
    live: bool = False  # on a terminal it stands in the place of the one before


@attrs.frozen
class Document:
    """One object. `text` is what people read (lines); `data` the bytes as they are, which a pipe gets instead; JSON and templates use `value`, and
    leave out what has an empty one."""

    value: Mapping[str, Any]
    text: str = ""
    data: bytes | None = None
    own: int = 0  # so many letters at the beginning of the text are ours, and no program writes over them
    shade: int | None = None  # which colour those have on a terminal, counted from 0
    to_error: bool = False  # a line that its task wrote to standard error
    goes_on: bool = False  # a piece, which people are shown with the last one, whole
    escapable: bool = False  # TOML or YAML with all non-ASCII text in double quotes, where escapes can replace it


@attrs.frozen
class Inspection:
    """Objects in the shape of the Engine API: one JSON array, or a template for each. `pretty` is the text for people."""

    objects: Sequence[Mapping[str, Any]]
    pretty: str = ""


@attrs.frozen
class Line:
    """A line of the answer, such as the name of what was done. JSON shows `{field: text}`."""

    text: str
    field: str = "Name"


@attrs.frozen
class Note:
    """One line beside the answer: a warning, `stale: …`. Never part of the answer itself."""

    text: str


@attrs.frozen
class Failure:
    """One of several targets failed; the others go on."""

    text: str


@attrs.frozen
class Progress:
    """Where a waiting command stands. Each replaces the one before it; `done` is the last."""

    title: str
    slots: tuple[SlotProgress, ...]
    running: int
    wanted: int
    done: bool = False
    text: str = ""  # what is waited for besides
    unit: str = "tasks"  # what is counted
    word: str = "ready"  # as what


@attrs.frozen
class ProgressLine:
    """How far a service or the cluster is. The mark RUNNING means that it has reached its goal."""

    name: str
    mark: SlotMark
    state: str  # `starting`, `healthy`: a pipe gets a line whenever this changes
    detail: str = ""


@attrs.frozen
class ProjectProgress:
    """Where `up` or `down` stands. Each replaces the one before it; `done` is the last."""

    title: str
    lines: tuple[ProgressLine, ...]
    done: bool = False


Item = Listing | Document | Inspection | Line | Note | Failure | Progress | ProjectProgress


class Output(Protocol):
    """Where items go. `show` never blocks for long and never fails for what it is shown."""

    def show(self, item: Item) -> None: ...


@attrs.define
class Recorder:
    """An output that keeps what it is shown: for tests, and for the console's one-line answers."""

    items: list[Item] = attrs.field(factory=list)

    def show(self, item: Item) -> None:
        self.items.append(item)

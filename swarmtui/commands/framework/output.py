"""Command output as data, which the CLI renders as a table, JSON or a template, and the console as a pane.

Fields have Docker's names (`ID`, `CurrentState`), because users see them as JSON keys and in templates.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Literal, Protocol

import attrs
from msgspec import Struct, field

from swarmtui.health.slot_progress import SlotMark, SlotProgress
from swarmtui.util.errors import ErrorWithAdvice


class Column(Struct, frozen=True):
    heading: str
    field: str
    shrinks: bool = False  # may be truncated on a narrow screen


class Row(Struct, frozen=True):
    """One row of a listing. `cells` overrides, by field, the text that a table shows for a value."""

    values: Mapping[str, Any]
    cells: Mapping[str, str] = {}
    default_table_cells: Mapping[str, str] = {}  # unlike `cells`, not for `--format plain` or a template

    def for_default_table(self) -> Row:
        if not self.default_table_cells:
            return self
        return Row(self.values, {**self.cells, **self.default_table_cells})

    def cell(self, field: str) -> str:
        if field in self.cells:
            return self.cells[field]
        value = self.values.get(field)
        if isinstance(value, bool):
            return "true" if value else "false"
        return "" if value is None else str(value)


class Listing(Struct, frozen=True):
    """A table, which JSON prints as one object per row. `quiet` names the only field that `-q` prints."""

    columns: tuple[Column, ...]
    rows: Sequence[Row]
    quiet: str = "ID"
    live: bool = False  # replaces the previous listing on a terminal
    plain_columns: tuple[Column, ...] = ()  # replace `columns` for `--format plain`, which scripts read by position


class Document(Struct, frozen=True):
    """A single object with a representation for each output format.

    `text` is the human-readable form. A pipe gets the raw `data` instead, if there is any. JSON and templates use
    `value`, and skip the document if it is empty.
    """

    value: Mapping[str, Any]
    text: str = ""
    data: bytes | None = None
    prefix_length: int = 0  # length of the log prefix in `text`, which task output must not overwrite
    shade: int | None = None  # colour index of the prefix on a terminal
    to_error: bool = False  # whether the task wrote this line to standard error
    is_partial: bool = False  # a fragment of a long line; text formats print only the joined line


class Inspection(Struct, frozen=True):
    """Objects in the Engine API's format, printed as a JSON array, through a template, or as the text `pretty`."""

    objects: Sequence[Mapping[str, Any]]
    pretty: str = ""


@attrs.frozen
class Line:
    """One line of a command's result, such as the name of a created object. JSON shows `{field: text}`."""

    text: str
    field: str = "Name"
    more_fields: Mapping[str, Any] = attrs.field(factory=dict, eq=False)  # what the text says, for JSON and templates


def cluster_line(text: str, cluster: str, state: Literal["up", "down", "deleted"], **fields: Any) -> Line:
    """Return the last line of `up` or `down`."""
    return Line(text, more_fields={"Cluster": cluster, "State": state, **fields})


@attrs.frozen
class Note:
    """A warning or remark for standard error, such as `stale: …`."""

    text: str
    is_progress: bool = attrs.field(default=False, eq=False)  # a progress report, obsolete once the command ends
    is_task_output: bool = attrs.field(default=False, eq=False)  # quotes a program, so it is not a remark of ours


@attrs.frozen
class Failure:
    """The failure of one target, after which the command continues with the others."""

    text: str
    problem: str = attrs.field(default="", eq=False)  # the text without its advice, if it has any

    @classmethod
    def of(cls, error: ErrorWithAdvice) -> Failure:
        return cls(str(error), error.problem)


class WaitProgress(Struct, frozen=True):
    """The progress of a waiting command. Each item replaces the previous one, and the last has `done` set."""

    title: str
    slots: tuple[SlotProgress, ...]  # one for each replica that is shown
    running: int  # how many are done: the 2 in "2 of 3 ready"
    wanted: int  # the 3 in "2 of 3 ready"
    done: bool = False
    text: str = ""  # describes what the command waits for besides tasks
    unit: str = "tasks"  # as in "2 out of 3 tasks"
    word: str = "ready"  # as in "2 of 3 ready"


class ProgressLine(Struct, frozen=True):
    """The progress of one service or of the cluster. A `mark` of RUNNING means that this line is done."""

    name: str
    mark: SlotMark
    state: str  # such as `starting` or `healthy`; piped output shows each change as a new line
    detail: str = ""


class ProjectProgress(Struct, frozen=True):
    """The progress of `up` or `down`. Each item replaces the previous one, and the last has `done` set."""

    title: str
    lines: tuple[ProgressLine, ...]
    done: bool = False


Item = Listing | Document | Inspection | Line | Note | Failure | WaitProgress | ProjectProgress


class Output(Protocol):
    """The destination of a command's output. `show` never blocks for long and accepts any item."""

    def show(self, item: Item) -> None: ...


class CollectedOutput(Struct):
    """An `Output` that stores the items instead of showing them."""

    items: list[Item] = field(default_factory=list)

    def show(self, item: Item) -> None:
        self.items.append(item)

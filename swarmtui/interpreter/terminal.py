"""Writes command results to standard output, and notes and progress to standard error.

On a terminal, tables are truncated to its width, and all escape sequences except colours are removed from task output
(`screen_text`). A pipe or file gets the output unchanged.
"""

import json
import shutil
import sys
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import IO, Any

import attrs
from msgspec.structs import replace

from swarmtui import tentative
from swarmtui.commands.framework.advice import with_selection
from swarmtui.commands.framework.errors import OutputLost, WrongUsage
from swarmtui.commands.framework.output import (
    Document,
    Failure,
    Inspection,
    Item,
    Line,
    Listing,
    Note,
    ProjectProgress,
    WaitProgress,
)
from swarmtui.commands.framework.place import DUMB_TERMINALS
from swarmtui.interpreter.formats import Format, Style, listing_lines, render_template, to_json
from swarmtui.interpreter.output_fields import FAILURES_FIELD, NO_FIELDS, OutputFields, field_names
from swarmtui.interpreter.progress import LiveProgress, PlainProgress
from swarmtui.util.errors import ExpectedError
from swarmtui.util.screen_text import one_line, sanitize_for_terminal

PROGRAM = "swarmtui"
INSPECT_INDENT = 4  # as in Docker

_FRESH_SCREEN = "\x1b[H\x1b[J"
_RESET = "\x1b[0m"
# ANSI colours, without red, which would suggest an error.
_SHADES = ("36", "33", "32", "35", "34", "96", "93", "92", "95", "94")


@attrs.define
class Terminal:
    """The `Output` that writes to text streams. `width` is None if standard output is not a terminal."""

    out: IO[str]
    error: IO[str]
    form: Format = Format()  # the value of --format
    quiet: bool = False  # --quiet: print only one field of each row of a listing
    width: int | None = None
    error_is_terminal: bool = False
    redraws: bool = False  # standard error supports cursor movement
    colours: bool = False  # use colours in progress lines
    shades: bool = False  # use colours for the prefixes of task output
    selection: Sequence[str] = ()  # options that select this cluster; they are added to commands that messages suggest
    shows_progress: bool = True
    failures: IO[str] | None = None  # gets the errors instead of `error`, without the program's name
    _fields: OutputFields | None = attrs.field(default=None, init=False)
    _failure_texts: list[str] = attrs.field(factory=list, init=False)
    _has_begun: bool = attrs.field(default=False, init=False)  # progress was shown, so an error is no plain refusal
    _live: LiveProgress = attrs.field(init=False)
    _plain: PlainProgress = attrs.field(init=False)

    def __attrs_post_init__(self) -> None:
        self._live = LiveProgress(self.error, colours=self.colours, columns=self.width)
        self._plain = PlainProgress(self.error)

    def expect(self, fields: OutputFields | None) -> None:
        """Take note of the fields that the command will print. Raises WrongUsage if the template fits no line."""
        self._fields = fields
        if fields == NO_FIELDS and self.form.style is not Style.TABLE:
            raise WrongUsage("--format does not apply to a program's own output, which is copied unchanged; omit it")
        if fields is not None and self.form.style is Style.TEMPLATE:
            fields.check(self.form.parts)

    def show(self, item: Item) -> None:
        tentative.show_once_committed(partial(self._show_now, item))

    def _show_now(self, item: Item) -> None:
        try:
            self._show(item)
        except BrokenPipeError:
            raise  # the reader closed the pipe, as `head` does, which is not a failure
        except OSError as error:
            raise OutputLost.of(error) from error

    def _show(self, item: Item) -> None:
        self._has_begun |= isinstance(item, Line | ProjectProgress)
        if isinstance(item, WaitProgress | ProjectProgress):
            if self.redraws:
                self._live.show(item)
            elif self.shows_progress and self.form.style is not Style.JSON:
                self._plain.show(item)
            return
        self._live.erase()
        match item:
            case Listing():
                if self.form.style is Style.TEMPLATE:
                    item = replace(item, rows=[replace(row, values=self._sanitise(row.values)) for row in item.rows])
                if item.live and self.width is not None:
                    self.out.write(_FRESH_SCREEN)
                for line in listing_lines(item, self.form, quiet=self.quiet, width=self.width):
                    self._write(line)
            case Document():
                self._write_document(item)
            case Inspection():
                self._write_inspection(item)
            case Line():
                self._write_line(item)
            case Note(is_task_output=True):
                self._write_error(one_line(item.text))
            case Note():
                self._write_error(one_line(with_selection(item.text, self.selection)))
            case Failure():
                self._write_failure([item.text])
        self.out.flush()
        if not isinstance(item, Document):  # task output can come in floods, so leave the redraw to the next update
            self._live.redraw()

    def fail(self, text: str) -> None:
        """Print an error message. Lines after the first are indented."""
        self.close()
        if text:
            self._write_failure([line for line in text.split("\n") if line.strip()])

    def _write_failure(self, lines: Sequence[str]) -> None:
        lines = [one_line(with_selection(line, self.selection)) for line in lines]
        if self._explains_failures:
            self._failure_texts.append("\n".join(lines))
        if self.failures is None:
            self._write_error(f"{PROGRAM}: " + "\n  ".join(lines))
        else:
            self.failures.writelines(f"{line}\n" for line in lines)

    def report(self, error: BaseException) -> int:
        """Print an expected error and return its exit code. Any other error is raised again."""
        if not isinstance(error, ExpectedError):
            raise error from None
        self.fail(str(error))
        if str(error):  # without a message, the command has already printed its result
            self._write_failed_result(error)
        return error.exit_code

    @property
    def _explains_failures(self) -> bool:
        is_for_scripts = self.form.style in (Style.JSON, Style.TEMPLATE)
        return is_for_scripts and self._fields is not None and FAILURES_FIELD in self._fields.result

    def _write_failed_result(self, error: ExpectedError) -> None:
        """End with a result that says why the command has failed, so that no script takes a progress line for one."""
        if not self._explains_failures or not self._has_begun or isinstance(error, OutputLost):
            return
        value = {"Name": error.problem, FAILURES_FIELD: self._failure_texts}
        with suppress(OutputLost):  # the first error is the one to report
            self.show(Document(value))

    def close(self) -> None:
        tentative.commit()
        self._live.close()

    def _write_line(self, line: Line) -> None:
        value = {line.field: line.text, **line.more_fields}
        if own_failures := value.get(FAILURES_FIELD):  # the errors that were printed have led to these
            value[FAILURES_FIELD] = [*self._failure_texts, *own_failures]
        self._write_value(value, line.text)

    def _write_document(self, item: Document) -> None:
        is_for_people = self.form.style in (Style.TABLE, Style.PLAIN)
        has_nothing_to_print = item.is_partial if is_for_people else not item.value
        if has_nothing_to_print:
            return
        prefers_text = bool(item.text) and self.width is not None  # a terminal gets the text, and a pipe the bytes
        if is_for_people and item.to_error:
            self.out.flush()
            if item.data is None or self.error_is_terminal:
                self._write_error(item.text, item.prefix_length)
            else:
                _write_raw(self.error, item.data)
        elif is_for_people and item.data is not None and not prefers_text:
            self._write_bytes(item.data)
        else:
            self._write_value(item.value, item.text, item.prefix_length, item.shade)

    def _write_value(
        self, value: Mapping[str, Any], text: str, prefix_length: int = 0, shade: int | None = None
    ) -> None:
        """Write `value` if the format is JSON or a template, and otherwise `text`."""
        if self._fields is not None and self._fields.lists_failures(value):
            value = {**value, FAILURES_FIELD: self._failure_texts}
        if self.form.style is Style.JSON:
            self._write(to_json(value))
        elif self.form.style is Style.TEMPLATE:
            is_for_other_lines = self._fields is not None and not field_names(self.form.parts) <= value.keys()
            if not is_for_other_lines:
                self._write(render_template(self.form.parts, self._sanitise(value)))
        else:
            self._write(text, prefix_length, shade if self.shades else None)

    def _write_inspection(self, item: Inspection) -> None:
        if self.form.style is Style.TEMPLATE:
            for value in item.objects:
                self._write(render_template(self.form.parts, self._sanitise(value)))
        elif self.form.style is Style.JSON:
            for value in item.objects:
                self._write(to_json(value))
        elif item.pretty:
            self._write(item.pretty)
        else:
            self._write(json.dumps(list(item.objects), indent=INSPECT_INDENT, ensure_ascii=False, default=str))

    def _write_bytes(self, data: bytes) -> None:
        """Write raw bytes. On a terminal, decode them and end with a newline so that the prompt gets its own line."""
        if self.width is not None:
            self._write(data.decode(errors="replace").removesuffix("\n"))
        else:
            _write_raw(self.out, data)

    def _write(self, text: str, prefix_length: int = 0, shade: int | None = None) -> None:
        """Write a line to standard output.

        Its first `prefix_length` characters are our own log prefix, which gets the colour with the index `shade`. On a
        terminal, the rest is sanitised separately, so that its control characters cannot overwrite the prefix.
        """
        head = text[:prefix_length]
        rest = text[prefix_length:]
        if shade is not None and head:
            head = f"\x1b[{_SHADES[shade % len(_SHADES)]}m{head}{_RESET}"
        if self.width is not None:
            rest = sanitize_for_terminal(rest)
        self.out.write(head + rest + "\n")

    def _write_error(self, text: str, prefix_length: int = 0) -> None:
        if self.error_is_terminal:
            text = text[:prefix_length] + sanitize_for_terminal(text[prefix_length:])
        self.error.write(text + "\n")
        self.error.flush()

    def _sanitise(self, value: Any) -> Any:
        """Sanitise each string separately, so that its control characters cannot overwrite another template field."""
        if self.width is None:
            return value
        if isinstance(value, str):
            return sanitize_for_terminal(value)
        if isinstance(value, Mapping):
            return {key: self._sanitise(item) for key, item in value.items()}
        if isinstance(value, (list, tuple)):
            return [self._sanitise(item) for item in value]
        return value


def _write_raw(stream: IO[str], data: bytes) -> None:
    """Write bytes unchanged, or decoded if the stream accepts only text."""
    buffer = getattr(stream, "buffer", None)
    if buffer is None:
        stream.write(data.decode(errors="replace"))
    else:
        stream.flush()
        buffer.write(data)
        buffer.flush()


def shell_terminal(form: Format, *, quiet: bool, environment: Mapping[str, str]) -> Terminal:
    is_smart = environment.get("TERM", "").lower() not in DUMB_TERMINALS
    can_redraw = sys.stderr.isatty() and is_smart
    return Terminal(
        sys.stdout,
        sys.stderr,
        form=form,
        quiet=quiet,
        width=shutil.get_terminal_size().columns if sys.stdout.isatty() else None,
        error_is_terminal=sys.stderr.isatty(),
        redraws=can_redraw,
        colours=can_redraw and not environment.get("NO_COLOR"),
        shades=sys.stdout.isatty() and is_smart and not environment.get("NO_COLOR"),
    )

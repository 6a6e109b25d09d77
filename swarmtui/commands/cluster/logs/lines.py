"""Reads the options of `logs` and prints lines with their prefixes."""

from collections.abc import Iterable
from datetime import UTC, datetime

import attrs
import trio
from msgspec.structs import replace

from swarmtui.commands.cluster.logs.sources import LogSource
from swarmtui.commands.cluster.query.time_span import Span, requested_span
from swarmtui.commands.framework.command import Arguments, option
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Document, Note
from swarmtui.objects.records import Task
from swarmtui.objects.slots.lifecycle import creation_order
from swarmtui.wire.task_calls import OUTPUT_TAIL_MAX, OutputLine

PREVIEW_S = 0.25  # how long an unfinished line must stay unchanged before `-f` shows it
JOINED_CHARACTERS_MAX = 1024 * 1024  # longest line that is reassembled from its parts


def parse_tail(text: str) -> int:
    if text == "all":
        return OUTPUT_TAIL_MAX
    if not text.isdecimal():
        raise ValueError(f'invalid number of lines {text!r}: expected "all" or a whole number')
    return min(int(text), OUTPUT_TAIL_MAX)


TAIL = option(
    "-n --tail",
    "Number of lines to show from the end of each task's log",
    metavar="N",
    default="all",
    reader=parse_tail,
)


@attrs.frozen
class LogRequest:
    """The options of `logs` that select and format lines."""

    span: Span  # from --since to --until
    tail: int  # the number of lines to show from the end of each task's output
    follow: bool
    with_time: bool
    raw: bool  # print the lines without the task's name
    split_streams: bool  # print the task's stderr lines on stderr, not stdout
    # The span for new lines. A --since that has passed selects only stored ones, because the clock may be set back.
    live_span: Span

    @classmethod
    def of(cls, arguments: Arguments, now: float, split_streams: bool) -> LogRequest:
        span = requested_span(arguments, now)
        tail = arguments.get(TAIL)
        follows = arguments.get_flag("follow") and (span.until is None or span.until > now)
        line_count = OUTPUT_TAIL_MAX if tail is None else tail
        has_begun = span.since is None or span.since <= now
        return cls(
            span=span,
            tail=line_count,
            follow=follows,
            with_time=arguments.get_flag("timestamps"),
            raw=arguments.get_flag("raw"),
            split_streams=split_streams,
            live_span=Span(until=span.until) if follows and has_begun else span,
        )

    @property
    def needs_client_side_tail(self) -> bool:
        """Whether --tail counts back from --until, so that the client must apply it instead of the node."""
        return not self.follow and self.span.until is not None and self.tail < OUTPUT_TAIL_MAX


@attrs.define
class LinePrinter:
    """Prints log lines. In text formats, it reassembles a long line that arrives in parts."""

    _context: Context
    _request: LogRequest
    # Unfinished lines, by (task ID, stream).
    _unfinished_lines: dict[tuple[str, str], tuple[LogSource, OutputLine]] = attrs.field(factory=dict)
    # The number of characters already shown of each unfinished line.
    _previewed_lengths: dict[tuple[str, str], int] = attrs.field(factory=dict)
    _shades: dict[str, int] = attrs.field(factory=dict)  # colour index by service ID
    _newest_tasks: dict[str, Task] = attrs.field(factory=dict)  # of those that have been shown, by slot
    has_printed: bool = False

    def show(self, source: LogSource, line: OutputLine) -> None:
        self.has_printed = True
        if self._newest_tasks.setdefault(source.name, source.task) is not source.task:
            self.mark_successors([source])
        key = (source.task.id, line.stream)
        _, earlier_part = self._unfinished_lines.pop(key, (source, None))
        joined_line = line if earlier_part is None else _join_parts(earlier_part, line)
        is_partial = line.partial and len(joined_line.text) < JOINED_CHARACTERS_MAX
        if is_partial:
            self._unfinished_lines[key] = (source, joined_line)
        else:
            self._previewed_lengths.pop(key, None)
        shade = self._shades.setdefault(source.task.service_id, len(self._shades))
        document = _make_document(source, line, joined_line, self._request, is_partial=is_partial)
        self._context.out.show(replace(document, shade=shade))

    def mark_successors(self, sources: Iterable[LogSource]) -> None:
        """Mark each task that follows one whose lines were shown, so that an old error does not look current."""
        if self._request.split_streams:  # standard error is the tasks' own
            return
        for source in sources:
            shown_task = self._newest_tasks.get(source.name)
            if shown_task is not None and creation_order(shown_task) < creation_order(source.task):
                self._newest_tasks[source.name] = source.task
                self._context.out.show(Note(f"{source.prefix}: a new task started here"))

    async def preview_unfinished_lines(self) -> None:
        """Periodically show unfinished lines, such as prompts. Each is printed again in full when it ends."""
        while True:
            earlier_lines = dict(self._unfinished_lines)
            await trio.sleep(PREVIEW_S)
            for key, (source, line) in earlier_lines.items():
                if self._unfinished_lines.get(key) is not earlier_lines[key]:
                    continue  # the line has changed meanwhile
                if new_text := line.text[self._previewed_lengths.get(key, 0) :]:
                    self._previewed_lengths[key] = len(line.text)
                    preview = attrs.evolve(line, text=f"{new_text}…", raw=b"")
                    document = _make_document(source, line, preview, self._request)
                    self._context.out.show(replace(document, value={}, shade=self._shades[source.task.service_id]))

    def finish(self, sources: Iterable[LogSource] = ()) -> None:
        """Print the lines that were never finished, and mark those of the `sources` that have printed nothing."""
        for source, line in self._unfinished_lines.values():
            document = _make_document(source, line, line, self._request)
            self._context.out.show(replace(document, value={}))  # JSON and templates already got its parts
        self._unfinished_lines.clear()
        self.mark_successors(source for source in sources if source.task.created_at in self._request.span)


def _join_parts(earlier_part: OutputLine, line: OutputLine) -> OutputLine:
    raw = earlier_part.written + line.written if earlier_part.raw or line.raw else b""
    return attrs.evolve(line, text=earlier_part.text + line.text, raw=raw)


def _make_document(
    source: LogSource, line: OutputLine, joined_line: OutputLine, request: LogRequest, *, is_partial: bool = False
) -> Document:
    """Build the output for a line. JSON gets only the part `line`, and text formats get the whole `joined_line`."""
    head = "" if request.raw else f"{source.prefix}    | "
    if request.with_time:
        moment = datetime.fromtimestamp(line.time, UTC).isoformat(timespec="microseconds").replace("+00:00", "Z")
        head = f"{moment} {head}"
    value = {
        "time": line.time,
        "task": source.name,
        "task_id": source.task.id,
        "node": source.node_name,
        "stream": line.stream,
        "text": line.text,
        "partial": line.partial,
    }
    data = head.encode() + joined_line.raw + b"\n" if joined_line.raw else None
    to_error = request.split_streams and line.stream == "stderr"
    return Document(
        value, head + joined_line.text, data=data, prefix_length=len(head), to_error=to_error, is_partial=is_partial
    )

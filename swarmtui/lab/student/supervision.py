"""Calls a student's code: ends an endless loop, keeps what the code prints, and turns its exceptions into failures."""

import io
import linecache
import signal
import traceback
from collections.abc import Buffer, Callable, Iterator
from contextlib import contextmanager, redirect_stderr, redirect_stdout
from types import FrameType

from swarmtui.lab.student.failures import CodeLine, Failed, FailureKind, Interruption
from swarmtui.util.screen_text import one_line

TICK_S = 0.02  # of CPU time, so a busy machine makes no handler look endless
HANDLER_TICKS_MAX = 50
LOADING_TICKS_MAX = 250  # an import may have to compile a library
# Shortening a run repeats its endless loop many times, so the limit is lower once there has been one.
REPEATED_LOOP_TICKS_MAX = 5
PRINTED_LETTERS_MAX = 4000  # in one step
PRINTED_LINES_MAX = 20
ERROR_LETTERS_MAX = 300
TRACEBACK_LINES_MAX = 6


class _Discarded(io.BytesIO):
    def write(self, data: Buffer, /) -> int:
        return memoryview(data).nbytes


class Printed(io.TextIOWrapper):
    """Stands in for standard output and error. It keeps the beginning of what was written since the last `take`.

    It is a real text file, so that code may call `reconfigure`. What is written to its `buffer` is not kept.
    """

    def __init__(self) -> None:
        super().__init__(_Discarded(), encoding="utf-8")
        self._text = ""

    def write(self, text: str) -> int:
        if len(self._text) <= PRINTED_LETTERS_MAX:
            self._text += text[: PRINTED_LETTERS_MAX + 1]
        return len(text)

    def take(self) -> tuple[str, ...]:
        lines = self._text[:PRINTED_LETTERS_MAX].splitlines()
        if len(self._text) > PRINTED_LETTERS_MAX or len(lines) > PRINTED_LINES_MAX:
            lines = [*lines[:PRINTED_LINES_MAX], "(this step prints too much, so the rest is not shown)"]
        self._text = ""
        return tuple(map(one_line, lines))


class Supervisor:
    """Calls the code of the file `path`. `calls` counts the calls, and so measures work without a clock."""

    def __init__(self, path: str) -> None:
        self.path = path
        self.printed = Printed()
        self.calls = 0
        self.ticks_max = HANDLER_TICKS_MAX
        self._is_calling = False
        self._watched_call = 0
        self._ticks = 0  # how long that call has lasted

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Keep the output and watch for endless loops. This needs the main thread."""
        previous_handler = signal.signal(signal.SIGPROF, self._tick)
        signal.setitimer(signal.ITIMER_PROF, TICK_S, TICK_S)
        try:
            with redirect_stdout(self.printed), redirect_stderr(self.printed):
                yield
        finally:
            signal.setitimer(signal.ITIMER_PROF, 0)
            signal.signal(signal.SIGPROF, previous_handler)

    def call[T](self, subject: str, function: Callable[..., T], *arguments: object) -> T:
        """Call a function that runs the student's code. Raises Failed, with a sentence about `subject`."""
        self.calls += 1
        try:
            try:
                self._is_calling = True
                return function(*arguments)
            finally:
                self._is_calling = False
        except BaseException as error:  # including SystemExit, which `exit()` raises
            kind, predicate = _describe(error)
            raise Failed(kind, f"{subject} {predicate}", self._own_lines(error)) from None

    def _tick(self, _signal: int, _frame: FrameType | None) -> None:
        if not self._is_calling or self._watched_call != self.calls:
            self._watched_call = self.calls
            self._ticks = 0
            return
        self._ticks += 1
        if self._ticks >= self.ticks_max:
            self.ticks_max = REPEATED_LOOP_TICKS_MAX
            advice = "Nothing else happens while your code runs, so it cannot wait for a message or for time to pass."
            raise Interruption(FailureKind.ENDLESS_LOOP, f"does not get out of a loop. {advice}")

    def _own_lines(self, error: BaseException) -> tuple[CodeLine, ...]:
        lines = [
            CodeLine(number, frame.f_code.co_name, one_line(linecache.getline(self.path, number).strip()))
            for frame, number in traceback.walk_tb(error.__traceback__)
            if frame.f_code.co_filename == self.path and number
        ]
        without_recursion = list(dict.fromkeys(reversed(lines)))
        return tuple(reversed(without_recursion[:TRACEBACK_LINES_MAX]))


def _describe(error: BaseException) -> tuple[FailureKind, str]:
    if isinstance(error, Interruption):
        return error.kind, error.predicate
    if isinstance(error, NotImplementedError):
        task = one_line(str(error))[:ERROR_LETTERS_MAX] or "write the function that raises NotImplementedError"
        return FailureKind.NOT_WRITTEN, f"needs code that is missing: {task}."
    # Unlike `str`, this includes Python's suggestion for a misspelt name.
    summary = traceback.TracebackException.from_exception(error, lookup_lines=False)
    text = one_line(list(summary.format_exception_only())[-1].strip())
    return FailureKind.EXCEPTION, f"raises {text[:ERROR_LETTERS_MAX]}"

"""Defines the panes' drawing primitives: lines, spans and inks (named styles).

An ink names a meaning (`leader`, `down`, `term-3-fill`), never a colour. `styles` gives it the theme's colours.
"""

import locale
import os
import re
from collections.abc import Iterable
from itertools import groupby
from operator import itemgetter

from rich.cells import cell_len, set_cell_size

from swarmtui.console.drawing.emoji_width import without_modifiers
from swarmtui.util import screen_text

Span = tuple[str, str]
Line = tuple[Span, ...]

TERM_INKS = 6
PLAIN = ""
CHANGED = "changed"
TERM_INK = "term-"  # prefix for the colour of a Raft term
DIMMED_INK = "dimmed:"  # prefix for a paler form of an ink that has no background
LITERAL_INK = "style:"  # prefix for a literal Rich style, such as a colour in task output


def term_ink(term: int, *, fill: bool = False, cell: bool = False) -> str:
    """Return the style name for a Raft term. `fill` gives a solid background, and `cell` a paler one."""
    name = f"{TERM_INK}{term % TERM_INKS}"
    if fill:
        return f"{name}-fill"
    return f"{name}-cell" if cell else name


def service_ink(colour_number: int) -> str:
    return f"service-{colour_number}"


def line_width(spans: Iterable[Span]) -> int:
    return sum([len(text) if text.isascii() else cell_len(text) for text, _ in spans])


def merge_spans(cells: Iterable[Span]) -> Line:
    return tuple(("".join(text for text, _ in run), ink) for ink, run in groupby(cells, itemgetter(1)))


def last_digits(number: int, width: int) -> str:
    """Format a number in at most `width` cells, replacing leading digits with an ellipsis."""
    text = str(number)
    return text if len(text) <= width else f"…{text[1 - width :]}"


def fit_to_width(text: str, width: int) -> str:
    """Pad the text, or truncate it with an ellipsis, to exactly `width` cells."""
    if width <= 0:
        return ""
    if text.isascii():
        if len(text) > width:
            return text[: width - 1] + "…"
        return text.ljust(width)
    if cell_len(text) > width:
        return set_cell_size(text, width - 1) + "…"
    return set_cell_size(text, width)


def one_line(text: str) -> str:
    """Make untrusted text safe for one screen line: no escape sequences, control characters or tabs."""
    return text if text.isprintable() else screen_text.one_line(text.replace("\t", "    "))


def shorten(text: str, max_length: int) -> str:
    return text if len(text) <= max_length else text[: max_length - 1] + "…"


def fit_name(name: str, width: int) -> str:
    """Fit a service or task name into exactly `width` cells. A task name keeps its suffix (slot or node)."""
    service, dot, rest = name.rpartition(".")
    if not dot or cell_len(name) <= width:
        return _truncate_middle(name, width)
    if len("….") + cell_len(rest) > width:  # a truncated slot number would be mistaken for another task's
        return fit_to_width(f"{service}…", width) if rest[-1:].isdigit() else _truncate_middle(name, width)
    return _truncate_middle(service, width - cell_len(rest) - 1) + dot + rest


def _truncate_middle(name: str, width: int) -> str:
    """Cut out the middle of a long name, because related names differ at the end: `worker-emails`, `worker-reports`."""
    if cell_len(name) <= width:
        return fit_to_width(name, width)
    end = set_cell_size(name[::-1], max(0, width - 1) // 2).rstrip()[::-1]
    return fit_to_width(name, width - cell_len(end)) + end


def spans_up_to(line: Line, column: int) -> Line:
    """Return the spans up to and including the one at `column`, or () if the line is shorter."""
    for position, (text, _) in enumerate(line):
        column -= cell_len(text)
        if column < 0:
            return line[: position + 1]
    return ()


class Pen:
    """Builds one line from left to right, tracking the current column."""

    def __init__(self, width: int) -> None:
        self.width = width
        self.column = 0
        self._spans: list[Span] = []

    @property
    def room(self) -> int:
        """The number of cells left on the line."""
        return max(0, self.width - self.column)

    def write(self, text: str, ink: str = PLAIN) -> Pen:
        """Write as much of the text as fits."""
        length = len(text) if text.isascii() else cell_len(text)
        if self.column + length > self.width:
            text = fit_to_width(text, self.room)
            length = self.room
        if text:
            self._spans.append((text, ink))
            self.column += length
        return self

    def write_padded(self, text: str, width: int, ink: str = PLAIN) -> Pen:
        return self.write(fit_to_width(text, width), ink)

    def write_number(self, text: str, width: int, ink: str = PLAIN) -> Pen:
        """Write the text right-aligned in `width` cells."""
        return self.write(text.rjust(width) if len(text) <= width else fit_to_width(text, width), ink)

    def skip(self, cells: int = 1) -> Pen:
        return self.write(" " * cells)

    def move_to(self, column: int) -> Pen:
        """Advance to `column`, unless the pen is already past it."""
        if column > self.column:
            self.write(" " * (column - self.column))
        return self

    def write_spans(self, spans: Iterable[Span]) -> Pen:
        for text, ink in spans:
            self.write(text, ink)
        return self

    def write_measured(self, line: Line, width: int) -> Pen:
        """Write a line that is known to be `width` cells wide, which is faster than measuring its spans."""
        if width > self.room:
            return self.write_spans(line)
        self._spans += line
        self.column += width
        return self

    def write_right(self, spans: Iterable[Span]) -> Pen:
        """Write the spans at the right edge, if they fit with at least one cell of space before them."""
        spans = list(spans)
        length = sum(cell_len(text) for text, _ in spans)
        if length < self.room:
            self.move_to(self.width - length).write_spans(spans)
        return self

    def line(self) -> Line:
        return tuple(self._spans)


ASCII_GLYPHS = str.maketrans(
    {
        "◆": "L", "○": "f", "▲": "C", "△": "p", "◇": "n", "□": "w", "✗": "X", "■": "S", "‖": "P", "╳": "x", "●": "*",
        "◐": "%", "◔": "!", "─": "-", "━": "=", "╍": "~", "┄": ".", "█": "#", "▇": "#", "▒": "+", "·": ".", "▮": "|",
        "▯": ".", "→": ">", "▸": ">", "▹": "-", "…": "~", "│": "|", "└": "`", "├": "|", "↻": "@", "✓": "+", "▤": "#",
        "←": "<", "↑": "^", "↓": "v", "–": "-", "“": '"', "”": '"', "┌": "+", "┐": "+", "┘": "+", "▪": "#", "▫": ".",
        "⏎": "<", "◂": "<", "┤": "|", **dict.fromkeys("╭╮╰╯┴┖┸┚", "+"), **dict.fromkeys("┏┓┗┛┃", "#"),
        **dict.fromkeys("╔╗╚╝║", "*"), "═": "*", "╌": ".", "╎": ":", "◃": "<", "×": "x", "±": "~", "▁": "_", "▂": ".",
        "▃": ":", "▄": ":", "▅": "|", "▆": "|", "▽": "_", "◎": "o", "▼": "v", "┳": "#",
        "░": "o", "▓": "n", "┼": "+", "›": ">", "▶": ">", "◀": "<", "▷": "-", "◁": "<", "≥": ">",
        "▐": "[", "▌": "]", "▀": ":", **dict.fromkeys("▗▖▝▘", " "),
    }
)  # fmt: skip
"""The ASCII replacement for each glyph. Every replacement is one cell wide, like the glyph."""

_NOT_ASCII = re.compile(r"[^\x00-\x7f]+")


def to_ascii(text: str) -> str:
    """Replace each glyph, and fill the cells of any other character outside ASCII with question marks."""
    if text.isascii():
        return text
    translated = without_modifiers(text).translate(ASCII_GLYPHS)
    return _NOT_ASCII.sub(lambda match: "?" * cell_len(match[0]), translated)


COERCED_LOCALES = ("C.UTF-8", "C.utf8", "UTF-8")  # from PEP 538


def needs_ascii() -> bool:
    """Whether the terminal may be unable to display anything but ASCII."""
    if os.environ.get("SWARMTUI_ASCII") or os.environ.get("TERM") in ("linux", "vt100", "vt220"):
        return True
    # With LANG=C, Python sets LC_CTYPE to a UTF-8 locale of its own choice, which says nothing about the terminal.
    is_coerced = os.environ.get("LC_CTYPE") in COERCED_LOCALES and not os.environ.get("LC_ALL")
    if is_coerced and os.environ.get("LANG") in ("C", "POSIX"):
        return True
    return not locale.getencoding().lower().startswith("utf")

"""Formats a log line in JSON for reading: its level, its message, and then its other fields, dimmed.

    ERROR payment failed  err={type=TypeError} order=17 time=1798829390069
      err.stack: TypeError: card is undefined
          at charge (/app/shop.js:3:25)

The names of the fields are those of pino, structlog, zap, slog, python-json-logger, Google Cloud Logging and the
Elastic Common Schema. No field is left out. Decoding may turn an escape such as `\\u001b` into a control character, so
all decoded text is made harmless again.
"""

import json
import re
from collections.abc import Container, Iterator, Sequence
from functools import lru_cache

import attrs

from swarmtui.commands.framework.docker_text import counted
from swarmtui.console.drawing.ink import PLAIN, Line, Span, one_line

# `levelname` comes first, because Python's level 40 is an error, and pino's a warning.
LEVEL_FIELDS = ("levelname", "level", "L", "log.level", "severity")
MESSAGE_FIELDS = ("msg", "message", "M")  # the single letters are those of zap's development configuration
EVENT_FIELDS = ("event",)  # structlog's message; beside another message, it names what happened
ROUTINE_FIELDS = frozenset(("time", "timestamp", "ts", "T", "pid", "hostname"))  # on every line, so they come last
PINO_LEVELS = {"10": "TRACE", "20": "DEBUG", "30": "INFO", "40": "WARN", "50": "ERROR", "60": "FATAL"}
LEVEL_INKS = {
    **dict.fromkeys(("TRACE", "DEBUG"), "quiet"),
    **dict.fromkeys(("INFO", "NOTICE"), "good"),
    **dict.fromkeys(("WARN", "WARNING"), "warn"),
    **dict.fromkeys(("ERROR", "CRITICAL", "ALERT", "EMERGENCY", "DPANIC", "PANIC", "FATAL"), "bad"),
}
LEVEL_WIDTH = len("ERROR")
FIELD_INK = "quiet"
INDENT = "  "
LINES_MAX = 500  # of one formatted line
LINES_CACHED = 256  # more lines than fit on a screen

_LEVEL_OFFSET = re.compile(r"[+-]\d+$")  # slog writes a level between two named ones as `ERROR+4`
_BARE_WORD = re.compile(r'[^\s"=]+')


@attrs.frozen
class _Number:
    """A number as it was written, so that no digit is lost."""

    text: str


@attrs.frozen
class _Object:
    """A JSON object. It is no `dict`, because these libraries write a field twice if it is given twice."""

    fields: list[_Field]


type _Value = str | bool | _Number | _Object | list[_Value] | None
type _Field = tuple[str, _Value]


@lru_cache(maxsize=LINES_CACHED)
def format_json_line(text: str) -> tuple[Line, ...]:
    """Return the lines to show, or none unless the text is a JSON object with a level or a message."""
    if not text.lstrip().startswith("{"):
        return ()
    try:
        record = json.loads(
            text, object_pairs_hook=_Object, parse_int=_Number, parse_float=_Number, parse_constant=_Number
        )
        lines = _format_record(_with_flat_log_level(record.fields))
    except ValueError, RecursionError:
        return ()
    if len(lines) > LINES_MAX:
        rest = counted(len(lines) - LINES_MAX, "more line")
        lines[LINES_MAX:] = [((f"{INDENT}… {rest} in the raw text", "warn"),)]
    return tuple(lines)


def _with_flat_log_level(fields: Sequence[_Field]) -> list[_Field]:
    """Turn `"log": {"level": ...}` into `"log.level"`. The Elastic Common Schema allows both."""
    flat: list[_Field] = []
    for name, value in fields:
        if name == "log" and isinstance(value, _Object) and _find(value.fields, ("level",)):
            flat += [(f"log.{inner_name}", inner_value) for inner_name, inner_value in value.fields]
        else:
            flat.append((name, value))
    return flat


def _format_record(fields: Sequence[_Field]) -> list[Line]:
    level_field = _find(fields, LEVEL_FIELDS, numbers=PINO_LEVELS)
    event_field = _find(fields, EVENT_FIELDS)
    message_field = _find(fields, MESSAGE_FIELDS)
    main_fields = [field for field in (level_field, event_field, message_field) if field is not None]
    if not main_fields:
        return []
    others = [field for field in fields if not any(field is main for main in main_fields)]
    others.sort(key=lambda field: field[0] in ROUTINE_FIELDS)
    messages = [_split_lines(str(field[1])) for field in (event_field, message_field) if field is not None]
    heading = [] if level_field is None else [_level_span(level_field[1])]
    heading += [(f"{message[0]}  ", PLAIN) for message in messages if message[0]]
    heading.append((_fields_text(others), FIELD_INK))
    lines = [_without_trailing_space(heading)]
    lines += [((INDENT + line, PLAIN),) for message in messages for line in message[1:]]
    for path, text in _multiline_texts(_Object(others)):
        first, *rest = _split_lines(text)
        lines.append(((f"{INDENT}{one_line(path)}: {first}", FIELD_INK),))
        lines += [((INDENT + line, FIELD_INK),) for line in rest]
    return lines


def _find(fields: Sequence[_Field], names: Sequence[str], numbers: Container[str] = ()) -> _Field | None:
    """Return the field with the earliest of these names whose value is a string, or one of `numbers`."""
    for wanted in names:
        for field in fields:
            name, value = field
            is_usable = isinstance(value, str) or (isinstance(value, _Number) and value.text in numbers)
            if name == wanted and is_usable:
                return field
    return None


def _level_span(value: _Value) -> Span:
    level = PINO_LEVELS[value.text] if isinstance(value, _Number) else one_line(str(value)).upper()
    ink = LEVEL_INKS.get(_LEVEL_OFFSET.sub("", level), "strong")
    return f"{level:<{LEVEL_WIDTH}} ", ink


def _without_trailing_space(spans: Sequence[Span]) -> Line:
    *first, (text, ink) = [span for span in spans if span[0]] or spans
    return (*first, (text.rstrip(), ink))


def _split_lines(text: str) -> list[str]:
    return [one_line(line.removesuffix("\r")) for line in text.rstrip("\r\n").split("\n")]


def _is_multiline(value: _Value) -> bool:
    return isinstance(value, str) and "\n" in value.rstrip("\r\n")


def _fields_text(fields: Sequence[_Field]) -> str:
    """Write the fields on one line, except for texts of several lines."""
    return " ".join(f"{one_line(name)}={_value_text(value)}" for name, value in fields if not _is_multiline(value))


def _value_text(value: _Value) -> str:
    match value:
        case _Object(fields):
            return f"{{{_fields_text(fields)}}}"
        case list():
            return f"[{' '.join(_value_text(item) for item in value if not _is_multiline(item))}]"
        case _Number(text):
            return text
        case str():
            text = one_line(value)
            return text if _BARE_WORD.fullmatch(text) else json.dumps(text, ensure_ascii=False)
        case _:
            return json.dumps(value)


def _multiline_texts(value: _Value, path: tuple[str, ...] = ()) -> Iterator[tuple[str, str]]:
    """Yield each text of several lines, such as a stack trace, with a path such as `err.stack`."""
    match value:
        case _Object(fields):
            for name, inner in fields:
                yield from _multiline_texts(inner, (*path, name))
        case list():
            for position, item in enumerate(value):
                yield from _multiline_texts(item, (*path, str(position)))
        case str() if _is_multiline(value):
            yield ".".join(path), value

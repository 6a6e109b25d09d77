"""Reads typed values from a table, and rejects unknown keys with a suggestion.

A `FileTable` knows its path (`services.web.deploy`), so each error names the full key. Errors are collected in
`Problems` while parsing continues with defaults, so that all errors of a file are reported together.
"""

import enum
import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager
from datetime import date, time
from functools import cached_property, partial
from typing import Any

from swarmtui.parsing.located import Located
from swarmtui.parsing.suggestions import did_you_mean

MISSING: Any = sentinel("MISSING")
NESTING_MAX = 50  # depth of tables and lists in a file
DIGITS_MAX = 300  # Python cannot convert much longer numbers to a float or a string
SHOWN_LENGTH_MAX = 100  # characters of a value in an error message

Hint = str | Callable[[], str]
"""A hint, or a function that makes it. Suggesting a name is slow, and only the first errors of a file are shown."""

_INTEGER = re.compile(r"[+-]?\d+")


class InvalidClusterFile(Exception):
    """An error in a user's file, at a `key` such as `services.web.deploy.replicas` ("" for the whole file).

    `hint` says how to fix it. `line` is 0 if unknown, and `file` is "" if the project has only one file. `others`
    are further errors to report with this one.
    """

    def __init__(
        self,
        key: str,
        message: str,
        hint: Hint = "",
        *,
        line: int = 0,
        file: str = "",
        others: tuple[InvalidClusterFile, ...] = (),
    ) -> None:
        super().__init__(key, message, hint)
        self.key = key
        self.message = message
        self._hint = hint
        self.line = line
        self.file = file
        self.others = others

    @cached_property
    def hint(self) -> str:
        return self._hint() if callable(self._hint) else self._hint

    def __str__(self) -> str:
        text = f"{self.key}: {self.message}" if self.key else self.message
        text = f"line {self.line}: {text}" if self.line else text
        text = f"{self.file}: {text}" if self.file else text
        text = f"{text}; {self.hint}" if self.hint else text
        return "\n".join([text, *map(str, self.others)])


def error_at(location: Located, key: str, message: str, hint: Hint = "") -> InvalidClusterFile:
    return InvalidClusterFile(key, message, hint, line=location.line, file=location.source.name)


class Problems:
    """The errors and ignored keys found so far in a project."""

    def __init__(self) -> None:
        self.errors: list[InvalidClusterFile] = []
        self.skipped: set[str] = set()  # the paths of keys that are accepted but not applied

    def add(self, key: str, message: str, hint: Hint = "") -> None:
        self.errors.append(InvalidClusterFile(key, message, hint))

    def first_per_key(self) -> list[InvalidClusterFile]:
        """Return only the first error of each key, since later ones are its consequences."""
        first_errors = {error.key or error.message: error for error in reversed(self.errors)}
        return list(reversed(first_errors.values()))

    def take(self, keys: Collection[str]) -> list[InvalidClusterFile]:
        """Remove the errors of these keys, and return the first one of each key."""
        taken = [error for error in self.first_per_key() if error.key in keys]
        self.errors = [error for error in self.errors if error.key not in keys]
        return taken

    @contextmanager
    def collecting(self) -> Iterator[None]:
        """Record an InvalidClusterFile raised in the block, and continue after the block."""
        try:
            yield
        except InvalidClusterFile as problem:
            self.errors.append(problem)


class FileTable:
    """A validated table at `path`, with case-insensitive keys.

    Keys outside `known_keys` are errors, except that `x-` extensions are ignored and `skipped` keys are ignored with a
    warning. `rejected` maps rejected keys to a specific hint.
    """

    def __init__(
        self,
        value: object,
        path: str,
        known_keys: Iterable[str],
        problems: Problems,
        rejected: Mapping[str, str] | None = None,
        skipped: Collection[str] = (),
    ) -> None:
        if not isinstance(value, dict):
            raise InvalidClusterFile(path, f"must be a table, not {describe_value(value)}")
        self.path = path
        self.problems = problems
        self._values: dict[str, Any] = {}
        names = sorted(known_keys)
        for written, item in value.items():
            key = written if written in names else written.lower()
            if key in self._values:
                self.refuse(key, f"is defined twice, also as {written}")
            elif key in names:
                self._values[key] = item
            elif key.startswith("x-"):
                continue
            elif key in skipped:
                problems.skipped.add(self.at(key))
            elif rejected and key in rejected:
                self.refuse(written, "is not supported here", rejected[key])
            else:
                self.refuse(written, "unknown key", partial(typo_hint, written, names))

    def refuse(self, key: str, message: str, hint: Hint = "") -> None:
        """Record an error at `key` without raising it."""
        self.problems.add(self.at(key), message, hint)

    def at(self, key: str) -> str:
        """Return the full path of a key in this table."""
        return f"{self.path}.{key}" if self.path else key

    def __contains__(self, key: str) -> bool:
        return key in self._values

    def raw(self, key: str, default: Any = None) -> Any:
        """Return the key's value as it was parsed, without checking its type."""
        return self._values.get(key, default)

    def read[T](self, key: str, reader: Callable[[Any], T], default: T = MISSING) -> T:
        """Return the value converted by `reader`. If it raises ValueError, record the error and return `default`.

        Without a default, a missing or invalid value raises InvalidClusterFile.
        """
        if key not in self._values:
            if default is MISSING:
                raise InvalidClusterFile(self.at(key), "is missing")
            return default
        try:
            return reader(self._values[key])
        except ValueError as error:
            if default is MISSING:
                raise InvalidClusterFile(self.at(key), str(error)) from None
            self.refuse(key, str(error))
            return default

    def text(self, key: str, default: str = MISSING) -> str:
        return self.read(key, as_text, default)

    def integer(self, key: str, default: int = MISSING, *, low: int = 0, high: int = 2**31 - 1) -> int:
        return self.read(key, lambda value: as_integer(value, low, high), default)

    def flag(self, key: str, default: bool) -> bool:
        return self.read(key, as_flag, default)

    def choice[E: enum.Enum](self, key: str, choices: type[E], default: E) -> E:
        return self.read(key, lambda value: as_choice(value, choices), default)

    def pairs(self, key: str) -> dict[str, str]:
        """Read a map `{A = "1"}` or a list `["A=1"]`. A list entry without `=` has an empty value."""
        return self.read(key, as_pairs, {})

    def table(self, key: str, known_keys: Iterable[str], skipped: Collection[str] = ()) -> FileTable:
        """Return the table under `key`, which is empty if the key is absent."""
        value = self._values.get(key, {})
        if not isinstance(value, dict):
            self.refuse(key, f"must be a table, not {describe_value(value)}")
            value = {}
        return FileTable(value, self.at(key), known_keys, self.problems, skipped=skipped)


def typo_hint(word: str, valid: Iterable[str]) -> str:
    """Return a hint such as `did you mean replicas? valid: mode, replicas`."""
    names = list(valid)
    return f"{did_you_mean(word, names)} valid: {', '.join(names)}".lstrip()


def describe_value(value: object) -> str:
    """Format a value for an error message. The content of a table or list is never shown, since it may be secret."""
    if isinstance(value, dict):
        return "a table"
    if isinstance(value, list):
        return "a list"
    text = repr(value)
    return text if len(text) <= SHOWN_LENGTH_MAX else f"{text[:SHOWN_LENGTH_MAX]}…"


def as_text(value: Any) -> str:
    if not isinstance(value, str):
        raise ValueError(f"must be a quoted string, not {describe_value(value)}")
    return value


def as_integer(value: Any, low: int, high: int) -> int:
    """Convert a value to an integer within the bounds. Floats such as `3.0` and numeric strings are accepted."""
    number = value
    is_integer_text = isinstance(value, str) and len(value) <= DIGITS_MAX and _INTEGER.fullmatch(value.strip())
    is_whole_float = isinstance(value, float) and value.is_integer()
    if is_integer_text or is_whole_float:
        number = int(value)
    if isinstance(number, bool) or not isinstance(number, int) or not low <= number <= high:
        bounds = f"from {low} to {high}" if high < 2**31 - 1 else f"of at least {low}"
        raise ValueError(f"must be a whole number {bounds}, not {describe_value(value)}")
    return number


def as_choice[E: enum.Enum](value: Any, choices: type[E]) -> E:
    """Convert a case-insensitive string to a member of the enum."""
    try:
        return choices(value.strip().lower() if isinstance(value, str) else value)
    except ValueError:
        valid = ", ".join(str(choice.value) for choice in choices)
        raise ValueError(f"must be one of {valid}, not {describe_value(value)}") from None


def as_pairs(value: Any) -> dict[str, str]:
    """Convert a table or a list of `KEY=value` to a dict. Errors never show a value, which may be secret."""
    if isinstance(value, list):
        return {key: text for key, _, text in (entry.partition("=") for entry in as_entries(value))}
    if not isinstance(value, dict):
        raise ValueError('must be a table or a list of "KEY=value"')
    pairs = {}
    for key, item in value.items():
        try:
            pairs[key] = as_scalar_text(item)
        except ValueError as error:
            raise ValueError(f"{key} {error}") from None
    return pairs


def as_entries(value: list[Any]) -> list[str]:
    if not all(isinstance(item, str) for item in value):
        raise ValueError('must be a list of strings such as "KEY=value"')
    return value


class WrittenFloat(float):
    """A float that keeps its original spelling, so that the version `3.10` does not become `3.1`."""

    written: str

    def __new__(cls, written: str) -> WrittenFloat:
        number = super().__new__(cls, written)
        number.written = written
        return number


class WrittenInteger(int):
    """An integer that was written in another base, such as `0o755`, so its decimal digits differ from the original."""


def as_scalar_text(value: Any) -> str:
    """Return a scalar's text as it was written: `true`, `3`, `3.10`."""
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, WrittenInteger):
        raise ValueError("contains a number such as 0x1F or 0o22; quote it to keep it as written")
    if isinstance(value, (str, int, float)):
        return value.written if isinstance(value, WrittenFloat) else str(value)
    if isinstance(value, (date, time)):
        raise ValueError("contains a date or time; put it in quotes")
    raise ValueError(f"must contain only strings and numbers, not {describe_value(value)}")


_FLAGS = dict.fromkeys(("true", "yes", "y", "on"), True) | dict.fromkeys(("false", "no", "n", "off"), False)


def is_false(value: object) -> bool:
    """Whether the value means false, as a boolean or as a string left by interpolation."""
    return _FLAGS.get(str(value).strip().lower()) is False


def as_flag(value: Any) -> bool:
    flag = _FLAGS.get(value.strip().lower()) if isinstance(value, str) else value
    if not isinstance(flag, bool):
        raise ValueError(f"must be true or false, not {describe_value(value)}")
    return flag

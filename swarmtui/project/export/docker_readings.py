"""Reads values as `docker stack deploy` does, where that differs from the rest of swarmtui."""

import math
import re
from collections.abc import Mapping
from contextlib import suppress
from datetime import datetime
from decimal import Decimal

_INTEGER_LENGTH_MAX = len(bin(-(2**64)))
_INTEGERS = {2: r"0b[01]+", 8: r"0o?[0-7]+", 16: r"0x[0-9a-f]+", 10: r"0|[1-9][0-9]*"}
_TIME = re.compile(r"(\d{4}-\d\d-\d\d)(?:[Tt](?=.*[Z+-])| (?!.*[Z+-])|$)([\d:]{8})?(\.\d{1,9})?(Z|[+-]\d\d:\d\d)?")
_PLAIN_EXPONENTS = range(-4, 6)  # with these exponents, Go prints a float in plain decimal notation

_VARIABLE = r"[A-Za-z_]\w*(?::?[-?][^}]*)?"
_DOLLAR = re.compile(rf"\$(?:\$|({_VARIABLE})|\{{({_VARIABLE})\}})", re.ASCII)
_WORD_PART = r"""\\(.)|'([^']*)'|"((?:\\.|[^"\\])*)"|([^ \t\r\n\\'"]+)"""
_TOKEN = re.compile(rf"[ \t\r\n]+|#[^\n]*|((?:{_WORD_PART})++)|(.)", re.DOTALL)


class Unquoted(str):
    """The original text of an unquoted YAML number or date. Docker reformats these: `1.10` becomes `1.1`."""

    def number(self) -> int | float | None:
        """Return the number that Docker parses, or None for a date or a number that is too large."""
        digits = self if self.startswith(".") else self.replace("_", "")
        for base, pattern in _INTEGERS.items():
            is_integer = len(digits) <= _INTEGER_LENGTH_MAX and re.fullmatch(rf"(?i)[-+]?(?:{pattern})", digits)
            if is_integer and -(2**63) <= int(digits, base) < 2**64:
                return int(digits, base)
        with suppress(ValueError):
            return float(digits) if math.isfinite(float(digits)) else None
        return None

    def as_docker_prints(self) -> str:
        if (number := self.number()) is not None:
            return str(number) if isinstance(number, int) else _float_text(number)
        with suppress(ValueError):
            if time := _TIME.fullmatch(self):
                return _time_text(*time.groups(""))
        return str(self)


def _float_text(number: float) -> str:
    """Format a float as Go does by default: the shortest digits, with an exponent for large and small numbers."""
    digits = Decimal(repr(number)).normalize()
    exponent = digits.adjusted()
    return f"{digits:f}" if exponent in _PLAIN_EXPONENTS else f"{digits.scaleb(-exponent):f}e{exponent:+03}"


def _time_text(day: str, clock: str, fraction: str, zone: str) -> str:
    """Format a time as Go does by default. Raises ValueError for a day that does not exist."""
    time = datetime.fromisoformat(f"{day} {clock or '00:00:00'}")
    offset = "+0000 UTC" if zone in ("", "Z") else f"{zone} {zone}".replace(":", "")
    return f"{time}{fraction.rstrip('0').rstrip('.')} {offset}"


def split_command(text: str) -> list[str]:
    """Split a command as Docker does. Raises ValueError.

    Unlike in a shell, a backslash escapes any character between double quotes, and does not join lines.
    """
    words = []
    for token in _TOKEN.finditer(text):
        word, stray_character = token.group(1, 6)  # group 6 follows the four groups of `_WORD_PART`
        if stray_character:
            raise ValueError("a quote is not closed")
        if word:
            words.append(re.sub(_WORD_PART, _without_quotes, word, flags=re.DOTALL))
    return words


def _without_quotes(part: re.Match[str]) -> str:
    escaped, single_quoted, double_quoted, plain = part.groups("")
    return escaped + single_quoted + re.sub(r"\\(.)", r"\1", double_quoted, flags=re.DOTALL) + plain


def fill_variables(text: str, shell: Mapping[str, str]) -> str:
    """Interpolate variables as `docker stack deploy` does, leaving invalid syntax unchanged.

    Unlike in Compose, variables do not nest, and `$NAME-text` has the default `text`.
    """

    def substitute(match: re.Match[str]) -> str:
        body = match[1] or match[2]
        if body is None:
            return "$"
        operator = next((candidate for candidate in (":-", "-", ":?", "?") if candidate in body), "?")
        name, _, default = body.partition(operator)
        if operator == ":-":
            return shell.get(name) or default
        return shell.get(name, default if operator == "-" else "")

    return _DOLLAR.sub(substitute, text)

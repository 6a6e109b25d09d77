"""Substitutes `${VAR}` as Docker Compose does.

    $VAR  ${VAR}                       the value; if unset, an empty string and a warning
    ${VAR-default}  ${VAR:-default}    a default if unset (with a colon: unset or empty)
    ${VAR?why}  ${VAR:?why}            an error if unset (with a colon: unset or empty)
    ${VAR+other}  ${VAR:+other}        `other` if set (with a colon: set and not empty)
    $$                                 a literal `$`; a `$` that starts no variable is literal too

The text after an operator may contain variables and pairs of braces, and is evaluated only if it is used.
"""

import re
from collections.abc import Mapping

NESTING_MAX = 20
VALUE_CHARACTERS_MAX = 1024 * 1024  # after expansion, which can grow exponentially

_NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")
_DOLLAR = re.compile(rf"\$(\$|\{{|{_NAME.pattern})")
_BODY = re.compile(rf"({_NAME.pattern})(?:(:?)([-?+])(.*))?", re.DOTALL)
_ALL_BRACES = re.compile(r"[{}]")
_VARIABLE_BRACES = re.compile(r"\$\$|\$\{|\}")

_NO_NAME = "missing variable name after ${; use $$ for a dollar sign"
_NOT_CLOSED = "a variable is missing its closing }; use $$ for a dollar sign"
_NO_OPERATOR = "${ is not closed; use ${NAME} or ${NAME:-default}, and $$ for a dollar sign"


class InvalidInterpolation(ValueError):
    """Invalid syntax, or a required variable is unset. The message never shows the text, which may be secret."""


def interpolate(text: str, environment: Mapping[str, str], missing: set[str], depth: int = 0) -> str:
    """Return `text` with its variables substituted, adding the names of unset ones to `missing`."""
    if "$" not in text:
        return text
    if depth > NESTING_MAX:
        raise InvalidInterpolation(f"variables are nested more than {NESTING_MAX} deep")
    # A default may contain an unmatched `{`. The variable then ends at the first `}` outside any nested variable.
    closing = _closing_braces(text, _VARIABLE_BRACES) | _closing_braces(text, _ALL_BRACES)
    parts: list[str] = []
    position = 0
    expanded = 0  # the total length of the substituted values
    while match := _DOLLAR.search(text, position):
        parts.append(text[position : match.start()])
        position = match.end()
        if match[1] == "$":
            value = "$"
        elif match[1] != "{":
            value = _variable_value(match[1], environment, missing)
        elif (end := closing.get(position)) is None:
            raise InvalidInterpolation(_NOT_CLOSED if _NAME.match(text, position) else _NO_NAME)
        else:
            value = _expand_braced(text[position:end], environment, missing, depth)
            position = end + 1
        parts.append(value)
        expanded += len(value)
        if expanded > VALUE_CHARACTERS_MAX:
            raise InvalidInterpolation(f"expands to more than {VALUE_CHARACTERS_MAX} characters")
    return "".join(parts) + text[position:]


def _closing_braces(text: str, braces: re.Pattern[str]) -> dict[int, int]:
    """Map the position after each opening brace to the position of its closing brace."""
    opened: list[int] = []
    closing = {}
    for match in braces.finditer(text):
        if match[0].endswith("{"):
            opened.append(match.end())
        elif match[0] == "}" and opened:
            closing[opened.pop()] = match.start()
    return closing


def _expand_braced(body: str, environment: Mapping[str, str], missing: set[str], depth: int) -> str:
    """Evaluate the text between `${` and `}`."""
    match = _BODY.fullmatch(body)
    if match is None:
        raise InvalidInterpolation(_NO_OPERATOR if _NAME.match(body) else _NO_NAME)
    name, colon, operator, alternative = match.groups()
    if operator is None:
        return _variable_value(name, environment, missing)
    is_set = bool(environment.get(name)) if colon else name in environment
    is_used = is_set if operator == "+" else not is_set
    if not is_used:
        return environment.get(name, "")
    value = interpolate(alternative, environment, missing, depth + 1)
    if operator == "?":
        raise InvalidInterpolation(f"{name} must be set: {value or 'it is required'}")
    return value


def _variable_value(name: str, environment: Mapping[str, str], missing: set[str]) -> str:
    if name not in environment:
        missing.add(name)
    return environment.get(name, "")

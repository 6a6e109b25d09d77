"""Finds credentials in a spec, by their names and by the syntax in which common programs take them."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import pairwise
from typing import Any

_NAME = (
    r"(?:(?<!by)pass|passw(?:or)?d|passphrase|pwd|secret|token|credentials?|(?:[_.-]|api|access|secret|private)key"
    r"|key[_-]base|masterauth|authorization|(?:auth|basic|digest)\.users|[_.-]pw)"
)
_QUOTED = r"""\\"[^"]+"|"[^"]+"|'[^']+'"""
_VALUE = rf"""(?P<value>{_QUOTED}|[^\s"'&;]+)"""
_WORDS = rf"""(?P<value>{_QUOTED}|[^\s"'&;]+(?: +\w[^\s"'&;=:]*(?![^\s"'&;]))*)"""
_IS_NAME = re.compile(rf"{_NAME}$", re.IGNORECASE)
_IS_OPTION = re.compile(r"pass(?:w|=)|token|secret|key|credential|://[^/]*@", re.IGNORECASE)
_NOTATIONS = (
    re.compile(r"//[^\s/:@]*:(?P<value>[^\s/]+|(?!\d+/)[^\s@]+)@"),  # the password of a URL
    re.compile(r"https?://(?P<value>[^\s/:@]+)@"),  # a token in place of the user
    re.compile(r"(?<![\w.-])[\w.-]+:(?P<value>\S{1,256})@(?:tcp[46]?|unix)\("),  # an address of Go's MySQL driver
    re.compile(rf"{_NAME}={_VALUE}", re.IGNORECASE),
    re.compile(rf"(?<![\w-])-[\w.-]*{_NAME} +(?!-){_VALUE}", re.IGNORECASE),
    re.compile(rf"""{_NAME}\\?["']\s*:\s*(?P<value>{_QUOTED}|\d+)""", re.IGNORECASE),
    re.compile(rf"(?:authorization|\bx-[\w-]*{_NAME}): *(?:(?:basic|bearer|token) +)?{_VALUE}", re.IGNORECASE),
    re.compile(rf"\b(?:mysql|mariadb)[^;&|]*? -p{_VALUE}"),
    re.compile(rf"\b(?:redis|valkey)-cli\b[^;&|]*? -a +{_VALUE}"),
    re.compile(rf"\bcurl\b[^;&|]*? (?:-u|--user) +[\"']?[^\s:]*:{_VALUE}"),
)
# Lines of a configuration file. They also match sentences, such as `failed to fetch token: timeout`.
_SETTINGS = (
    re.compile(
        rf"""{_NAME}(?:[ \t]*:[ \t]+|:(?=\\?["']\w)|\\?["']?[ \t]+=>?[ \t]*)(?!(?:basic|bearer|token) ){_WORDS}""",
        re.IGNORECASE,
    ),
    re.compile(rf"(?<![\w-])(?:requirepass|masterauth) +{_VALUE}"),
    re.compile(r"\b(?:password|identified by) +(?P<value>'[^']+')", re.IGNORECASE),
)
# These values are not credentials: paths, shell variables and booleans.
_REFERENCE = re.compile(r"/[a-z0-9_./-]*|\$\(.*|\$\{?[A-Z_][A-Z0-9_]*\}?|(?i:true|false|yes|no)|<hidden.*")
_SEPARATOR = re.compile(r"[=:@ ]|^-")  # a quick first test: every pattern needs one of these
_NEXT_OPTION = re.compile(r",(?=[\w.-]+=)")


def is_credential_option(key: str, value: Any) -> bool:
    """Whether a driver option holds a credential, such as `splunk-token`, or `o=password=…` of a CIFS volume."""
    return bool(_IS_OPTION.search(f"{key}={value}"))


def find_in_text(text: str) -> Iterator[re.Match[str]]:
    """Yield a match for each credential in the text. The group `value` is the credential, possibly in quotes."""
    for notation in (*_NOTATIONS, *_SETTINGS) if _SEPARATOR.search(text) else ():
        yield from (found for found in notation.finditer(text) if not _REFERENCE.fullmatch(_shortest_value(found)))


def find_in_error(text: str, known: Collection[str]) -> Iterator[re.Match[str]]:
    """Like `find_in_text`, but what looks like a setting counts only if its value is a known credential."""
    return (found for found in find_in_text(text) if found.re in _NOTATIONS or _shortest_value(found) in known)


def is_credential_pair(name: str, value: str) -> bool:
    return bool(value and _IS_NAME.search(name)) and not _REFERENCE.fullmatch(value)


def find_in_pairs(pairs: Mapping[str, Any]) -> Iterator[str]:
    for name, value in pairs.items():
        yield from [value] if is_credential_pair(name, str(value)) else _credential_values(str(value))


def find_in_options(options: Mapping[str, Any]) -> Iterator[str]:
    """Yield the credentials in driver options. Also yield their comma-separated parts, which an error may quote."""
    for key, value in options.items():
        for option in _NEXT_OPTION.split(f"{key}={value}"):
            name, _, text = option.partition("=")
            # Mount options, as in `o=password=…`.
            if name == key and not is_credential_option(name, "") and "=" in text:
                name, _, text = text.partition("=")
            yield from (text, *text.split(",")) if is_credential_option(name, "") else _credential_values(text)


def find_in_command(words: Sequence[str]) -> Iterator[str]:
    """Yield the credentials in a command. An argument is a whole value, even if it contains spaces."""
    pairs = [*pairwise(words), *(word.partition("=")[::2] for word in words)]
    yield from (value for flag, value in pairs if flag[:1] == "-" != value[:1] and is_credential_pair(flag, value))
    yield from _credential_values(" ".join(words))


def _credential_values(text: str) -> Iterator[str]:
    return (value for found in find_in_text(text) for value in (_unquoted(found["value"]), _shortest_value(found)))


def _shortest_value(found: re.Match[str]) -> str:
    """Return the value without quotes. If it has none, return its first word, as the rest may not belong to it."""
    value = _unquoted(found["value"])
    return value.partition(" ")[0] if value == found["value"] else value


def _unquoted(value: str) -> str:
    return (value[2:-1].removesuffix("\\") if value.startswith('\\"') else value.strip("\"'")) or value

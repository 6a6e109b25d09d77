"""Replaces credentials in a text or a command. The caller's `Placeholder` says what is shown in place of each."""

import json
import re
from collections.abc import Callable, Collection, Sequence
from urllib.parse import quote

from swarmtui.objects.credentials import finding
from swarmtui.objects.versions import HIDDEN_VALUE

SEARCHED_LENGTH_MIN = 6  # a shorter credential could be part of any word, so texts are not searched for it

Placeholder = Callable[[str], str]

_BEFORE_VALUE = re.compile(r"|-p|.*[=: ]", re.DOTALL)  # what may precede a credential within one argument


def hide_in_text(text: str, also_hide: Collection[str], placeholder: Placeholder, *, is_error: bool = False) -> str:
    """Hide the credentials that match a known pattern, and any value in `also_hide` long enough to search for.

    `is_error` says that the text is an error message, for which `finding.find_in_error` has stricter rules.
    """
    values = [value for value in also_hide if len(value) >= SEARCHED_LENGTH_MIN]
    spellings = {}
    for value in values:
        for spelling in escaped_and_raw_forms(value):
            if spelling in text:
                spellings[spelling] = value
    if spellings:
        # Also match the existing placeholders, so that nothing inside one is replaced.
        pattern = "|".join([HIDDEN_VALUE, *map(re.escape, sorted(spellings, key=len, reverse=True))])
        text = re.sub(
            pattern, lambda match: placeholder(spellings[match[0]]) if match[0] in spellings else match[0], text
        )
    matches = finding.find_in_error(text, also_hide) if is_error else finding.find_in_text(text)
    for match in sorted(matches, key=lambda match: match.start("value"), reverse=True):
        start, end = match.span("value")
        if text[start:end] == match["value"]:  # otherwise another pattern has already hidden it
            text = text[:start] + placeholder(match["value"]) + text[end:]
    return text


def hide_in_output(
    line: str, credentials: Collection[str], placeholder: Placeholder, other_values: Collection[str] = ()
) -> str:
    """Hide values in a line that a program printed. A short credential is hidden only where it is a whole word."""
    values = {*credentials, *other_values}
    values |= {part.strip() for value in values for part in value.splitlines()}
    values |= {quote(value, safe="", errors="replace") for value in values}  # as in a URL
    line = hide_in_text(line, values, placeholder, is_error=True)
    for value in {value.strip() for value in credentials}:
        if 0 < len(value) < SEARCHED_LENGTH_MIN:
            line = re.sub(rf"(?<!\w){re.escape(value)}(?!\w)", placeholder(value), line)
    return line


def hide_in_command(words: Sequence[str], also_hide: Collection[str], placeholder: Placeholder) -> list[str]:
    own = set(finding.find_in_command(words))
    return [hide_in_text(_hide_ending(word, own, placeholder), {*also_hide, *own}, placeholder) for word in words]


def _hide_ending(word: str, values: Collection[str], placeholder: Placeholder) -> str:
    """Hide a credential, however short, if `word` has the form `VALUE`, `-pVALUE` or `user:VALUE`."""
    for value in sorted(values, key=len, reverse=True):
        if word.endswith(value):
            prefix = word.removesuffix(value)
            if _BEFORE_VALUE.fullmatch(prefix):
                return prefix + placeholder(value)
    return word


def escaped_and_raw_forms(text: str) -> tuple[str, str]:
    return json.dumps(text, ensure_ascii=False)[1:-1], text

"""Hides environment values, join tokens, unlock keys and other credentials, in specs and in the errors that quote them.

A value is replaced by `<hidden 3fa9c1d2>`. The tag changes with the value, so a comparison of two specs can name the
variable that changed. It is keyed with a secret that never leaves this process, so a recording cannot be used to test
guesses.

What is hidden in a task template depends on that template alone, so equal templates stay equal.
"""

import hmac
import re
import secrets
from collections.abc import Collection, Iterator
from difflib import SequenceMatcher
from functools import lru_cache
from typing import Any

import msgspec

from swarmtui.objects.credentials import finding
from swarmtui.objects.credentials.hiding import escaped_and_raw_forms, hide_in_command, hide_in_output, hide_in_text
from swarmtui.objects.versions import HIDDEN_VALUE

TAG_DIGITS = 8
TEMPLATES_CACHED_MAX = 2048
# The names of the Engine API's fields that hold commands, driver options and messages.
COMMANDS = ("Command", "Args", "Test")
OPTIONS = ("Options", "DriverOpts")
MESSAGES = ("Err", "Message")

_KEY = secrets.token_bytes(32)
_TOKEN = re.compile(r"SWM(?:TKN|KEY)-\d-[A-Za-z0-9+/-]+")
_WORD = re.compile(rf"(?:{HIDDEN_VALUE}|\S)+")
_QUOTED = re.compile(r'"((?:[^"\\]|\\.)+)"|<([^<>]+)>|(?<=field )(\w+)')


def redacted(value: Any, also_hide: Collection[str] = ()) -> Any:
    """Return a copy of any Engine JSON that is safe to display. `also_hide` lists further credentials."""
    if isinstance(value, str):
        return without_tokens(value)
    if isinstance(value, list):
        return [redacted(item, also_hide) for item in value]
    if not isinstance(value, dict):
        return value
    if "ContainerSpec" in value:  # all tasks of a service repeat its template
        return msgspec.json.decode(_redacted_template(msgspec.json.encode(value), frozenset(also_hide)))
    return {name: _redact_field(name, item, value, also_hide) for name, item in value.items()}


def redacted_error(error: str, specs: Any) -> str:
    """Hide the variables and credentials that a Docker error quotes from `specs`, which is any unredacted JSON."""
    for entry in sorted(_variables_in(specs), key=len, reverse=True):
        error = _hide_variable(error, entry)
    # A credential may happen to be part of an image's name. That name is displayed elsewhere, so hiding the part here
    # would reveal the credential. Split the error at the image names, and leave those as they are.
    images = "|".join(re.escape(str(item)) for name, item in _sensitive_fields(specs) if name == "Image" and item)
    parts = re.split(rf"(\bimage:? (?:{images})(?!\S))", error) if images else [error]
    values = credentials_in(specs)
    for position in range(0, len(parts), 2):  # the parts between the images
        parts[position] = _hide_credentials(parts[position], values, is_error=True)
    return "".join(parts)


def redacted_output(line: str, specs: Any, also_hide: Collection[str]) -> str:
    """Hide the variables and credentials of `specs`, and those in `also_hide`, in a line that a program printed."""
    known_credentials = {*credentials_in(specs), *also_hide}
    for value in also_hide:  # a secret may be a file of settings, of which the program prints one
        known_credentials.update(finding.find_values(value))
    other_values = {entry.partition("=")[2] for entry in _variables_in(specs)}
    return without_tokens(hide_in_output(line, known_credentials, _placeholder, other_values))


def _variables_in(specs: Any) -> set[str]:
    return {str(entry) for name, item in _sensitive_fields(specs) if name == "Env" for entry in item}


def without_tokens(text: str) -> str:
    return _TOKEN.sub(lambda match: _placeholder(match[0]), text) if "SWM" in text else text


def credentials_in(value: Any) -> set[str]:
    """Return the credentials that occur anywhere in unredacted Engine JSON."""
    values: set[str] = set()
    for name, item in _sensitive_fields(value):
        if name == "Env":
            values.update(finding.find_in_pairs(dict(str(entry).partition("=")[::2] for entry in item)))
        elif name in COMMANDS:
            values.update(finding.find_in_command(list(map(str, item))))
        elif name == "Source":
            values.update(finding.find_in_pairs({name: item}))
        elif isinstance(item, dict):
            values.update(finding.find_in_options(item) if name in OPTIONS else finding.find_in_pairs(item))
    return values


def replaced_credentials(old: Any, new: Any) -> Iterator[str]:
    """Yield the values in `old` that `new` replaces with a hidden credential. Both are redacted texts or commands.

    For example, if `login abc` became `login <hidden>`, then `abc` is the old password, which must be hidden too.
    """
    old_words = _split_into_words(old)
    new_words = _split_into_words(new)
    for _, start, end, new_start, new_end in SequenceMatcher(None, old_words, new_words, autojunk=False).get_opcodes():
        for word in new_words[new_start:new_end]:
            if not re.search(HIDDEN_VALUE, word):
                continue
            visible_parts = map(re.escape, re.split(HIDDEN_VALUE, word))
            pattern = "([^-].*)".join(visible_parts)  # a word that starts with "-" is an option
            attempts = (re.fullmatch(pattern, old_word) for old_word in old_words[start:end])
            matches = [match for match in attempts if match]
            if not any(re.search(HIDDEN_VALUE, match[0]) for match in matches):
                for match in matches:
                    yield from match.groups()


def _split_into_words(value: Any) -> list[str]:
    texts = value if isinstance(value, list) else [value]
    return [*_WORD.findall(text) for text in texts if isinstance(text, str)]


def _sensitive_fields(value: Any) -> Iterator[tuple[str, Any]]:
    """Yield the fields that may hold credentials, and the images, at any depth."""
    if isinstance(value, list):
        for item in value:
            yield from _sensitive_fields(item)
    elif isinstance(value, dict):
        for name, item in value.items():
            sensitive_names = ("Env", *COMMANDS) if isinstance(item, list) else ("Labels", "Source", "Image", *OPTIONS)
            if name in sensitive_names:
                yield name, item
            else:
                yield from _sensitive_fields(item)


@lru_cache(TEMPLATES_CACHED_MAX)
def _redacted_template(encoded: bytes, also_hide: frozenset[str]) -> bytes:
    template = msgspec.json.decode(encoded)
    also_hide |= credentials_in(template)
    return msgspec.json.encode(
        {name: _redact_field(name, item, template, also_hide) for name, item in template.items()}
    )


@lru_cache(TEMPLATES_CACHED_MAX)
def _redacted_message(text: str, specs: bytes) -> str:
    return redacted_error(text, msgspec.json.decode(specs))


def _redact_field(name: str, value: Any, owner: dict[str, Any], also_hide: Collection[str]) -> Any:
    """Redact the field `name` of the JSON object `owner`. A status is searched for the credentials of its spec."""
    match value:
        case list() if name == "Env":
            return [_redact_variable(str(entry)) for entry in value]
        case list() if name in COMMANDS:
            return _redact_command(list(map(str, value)), also_hide)
        case dict() if name in OPTIONS:
            return {key: _redact_option(key, item, also_hide) for key, item in value.items()}
        case dict() if name == "Labels":
            return {key: _redact_label(key, item, also_hide) for key, item in value.items()}
        case dict() if name in ("Status", "UpdateStatus"):
            specs = msgspec.json.encode([owner.get("Spec"), owner.get("PreviousSpec")])
            messages = {key: value[key] for key in MESSAGES if isinstance(value.get(key), str)}
            return redacted(value) | {key: _redacted_message(text, specs) for key, text in messages.items()}
        case str() if name == "Source":
            return _hide_credentials(value, ())
    return redacted(value, also_hide)


def _redact_command(words: list[str], also_hide: Collection[str]) -> list[str]:
    return list(map(without_tokens, hide_in_command(words, also_hide, _placeholder)))


def _redact_option(key: str, value: Any, also_hide: Collection[str]) -> Any:
    if finding.is_credential_option(key, value):
        return _placeholder(f"{key}={value}")
    return _hide_credentials(value, also_hide) if isinstance(value, str) else redacted(value, also_hide)


def _redact_label(key: str, value: Any, also_hide: Collection[str]) -> Any:
    if key.startswith(finding.OWN_LABELS) or not isinstance(value, str):
        return redacted(value)
    return _placeholder(value) if finding.is_credential_pair(key, value) else _hide_credentials(value, also_hide)


def _hide_credentials(text: str, also_hide: Collection[str], *, is_error: bool = False) -> str:
    return without_tokens(hide_in_text(text, also_hide, _placeholder, is_error=is_error))


def _hide_variable(error: str, entry: str) -> str:
    """Hide a variable in a Docker error, which quotes both the whole variable and its invalid template."""
    name, _, value = entry.partition("=")
    if not value or f"{name}=" not in error:
        return error

    def redact_match(match: re.Match[str]) -> str:
        quoted = match[1] or match[2] or match[3]
        if quoted.startswith(f"{name}=") and not re.fullmatch(HIDDEN_VALUE, quoted.partition("=")[2]):
            return f'"{_redact_variable(entry)}"'  # Go escapes some characters differently from JSON
        return match[0].replace(quoted, _placeholder(quoted)) if "{{" in value and quoted in value else match[0]

    for spelling in escaped_and_raw_forms(entry):
        error = re.sub(rf"(?<!\w){re.escape(spelling)}", lambda _: _redact_variable(entry), error)
    return _QUOTED.sub(redact_match, error)


def _redact_variable(entry: str) -> str:
    name, has_value, _ = entry.partition("=")
    return f"{name}={_placeholder(entry)}" if has_value else without_tokens(name)


def _placeholder(text: str) -> str:
    return f"<hidden {hmac.digest(_KEY, text.encode(errors='replace'), 'sha256').hex()[:TAG_DIGITS]}>"

"""Hides environment values, join tokens, unlock keys and the credentials in driver options.

A value is replaced by `<hidden 3fa9c1d2>`. The tag changes with the value, so a comparison of two specs can name the
variable that changed. It is keyed with a secret that never leaves this process, so a recording cannot be used to test guesses.
"""

from __future__ import annotations

import hmac
import json
import re
import secrets
from collections.abc import Iterable
from typing import Any

TAG_DIGITS = 8
_KEY = secrets.token_bytes(32)
_TOKEN = re.compile(r"SWM(?:TKN|KEY)-\d-[A-Za-z0-9+/-]+")
_CREDENTIAL = re.compile(r"pass(?:w|=)|token|secret|key|://[^/]*@", re.IGNORECASE)


def redacted(value: Any) -> Any:
    """Returns a copy of any Engine JSON that is safe to display."""
    if isinstance(value, str):
        return without_tokens(value)
    if isinstance(value, list):
        return [redacted(item) for item in value]
    if not isinstance(value, dict):
        return value
    result = {name: _field(name, item) for name, item in value.items()}
    match value:
        case {"Status": {"Err": str(error)}, "Spec": {"ContainerSpec": {"Env": list(entries)}}}:
            result["Status"]["Err"] = redacted_error(error, entries)
    return result


def without_tokens(text: str) -> str:
    return _TOKEN.sub(lambda found: _hidden(found[0]), text) if "SWM" in text else text


def _field(name: str, value: Any) -> Any:
    if name == "Env" and isinstance(value, list):
        return [_variable(str(entry)) for entry in value]
    if name == "Options" and isinstance(value, dict):  # such as `splunk-token`, or `o=password=…` of a CIFS volume
        entries = {key: f"{key}={item}" for key, item in value.items()}
        value = value | {key: _hidden(entry) for key, entry in entries.items() if _CREDENTIAL.search(entry)}
    return redacted(value)


def redacted_error(error: str, entries: Iterable[Any]) -> str:
    """Docker quotes the whole variable when it cannot expand a template in it."""
    for entry in sorted(map(str, entries), key=len, reverse=True):
        if entry.partition("=")[2]:
            for spelling in (json.dumps(entry, ensure_ascii=False)[1:-1], entry):
                error = error.replace(spelling, _variable(entry))
    return without_tokens(error)


def _variable(entry: str) -> str:
    name, has_value, _ = entry.partition("=")
    return f"{name}={_hidden(entry)}" if has_value else without_tokens(name)


def _hidden(text: str) -> str:
    return f"<hidden {hmac.digest(_KEY, text.encode(errors='replace'), 'sha256').hex()[:TAG_DIGITS]}>"

"""Tells an edit of a mounted file from what a program has written to it. This does no I/O.

A program usually reads its settings once, so it must restart after an edit. But it must not restart for its own data.
No system records who has written to a file, so `judge_change` takes the first of these rules that applies:

    the file is not the project's, or is a database or a log         DATA
    it is a script that runs only on an empty database               DATA
    no service can write to it                                       EDIT
    it is writable, and has changed only while the task started      DATA, since an entrypoint may generate it
    its name is not that of settings or code                         UNKNOWN
    this mount of it is read-only                                    EDIT
    otherwise                                                        LIKELY_EDIT
"""

import enum
import re
from collections.abc import Sequence
from pathlib import PurePath

from msgspec import Struct

_SETTINGS_SUFFIXES = (".conf", ".cnf", ".cfg", ".config", ".ini", ".env", ".properties", ".toml", ".hcl", ".vcl")
_CODE_SUFFIXES = (".py", ".js", ".mjs", ".cjs", ".ts", ".rb", ".php", ".lua", ".sh", ".jar", ".template", ".tmpl")
_MOSTLY_SETTINGS_SUFFIXES = (".yaml", ".yml", ".xml")  # settings, unless the name has one of `_DATA_WORDS`
_NEUTRAL_SUFFIXES = ("", ".json")  # settings only if the name has one of `_SETTINGS_WORDS`
_SETTINGS_WORDS = frozenset({"conf", "config", "configuration", "settings", "appsettings", "env", "caddyfile"})
_DATA_WORDS = frozenset({"data", "state", "cache", "history"})
_FIRST_RUN_SCRIPTS = "/docker-entrypoint-initdb.d/"  # of the official images of PostgreSQL, MySQL and MongoDB
_LOG_NAME = re.compile(r"(.*[._-])?(log|out)(\.\d+|\.txt|\.jsonl?)?|syslog")


class Change(enum.Enum):
    EDIT = enum.auto()
    LIKELY_EDIT = enum.auto()  # some programs rewrite their own settings
    UNKNOWN = enum.auto()
    DATA = enum.auto()


class ChangedFile(Struct, frozen=True, kw_only=True):
    """A file that a container mounts singly, and whose content has changed since that container started."""

    paths: Sequence[str]  # on this machine, and in the container
    is_of_project: bool  # unlike /etc/resolv.conf or ~/.aws/config, which other programs keep up to date
    is_database: bool
    is_writable: bool  # through this mount
    has_writer: bool  # some service can write to it, perhaps through the mount of a directory
    has_changed_since_ready: bool


def judge_change(file: ChangedFile) -> Change:
    names = [PurePath(path).name.lower() for path in file.paths]
    if not file.is_of_project or file.is_database or any(map(_LOG_NAME.fullmatch, names)):
        return Change.DATA
    if any(path.startswith(_FIRST_RUN_SCRIPTS) for path in file.paths):
        return Change.DATA
    if not file.is_writable and not file.has_writer:
        return Change.EDIT
    if file.is_writable and not file.has_changed_since_ready:
        return Change.DATA
    if not any(map(_names_settings_or_code, names)):
        return Change.UNKNOWN
    return Change.LIKELY_EDIT if file.is_writable else Change.EDIT


def _names_settings_or_code(name: str) -> bool:
    suffix = PurePath(name).suffix
    words = set(re.findall(r"[a-z]+", name))
    if suffix in _MOSTLY_SETTINGS_SUFFIXES:
        return words.isdisjoint(_DATA_WORDS)
    if suffix in _NEUTRAL_SUFFIXES:
        return not words.isdisjoint(_SETTINGS_WORDS)
    return suffix in _SETTINGS_SUFFIXES or suffix in _CODE_SUFFIXES

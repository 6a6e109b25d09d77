"""Tells an edit of a mounted file from what a program has written to it. This does no I/O.

A program usually reads its settings once, so it must restart after an edit. But it must not restart for its own data.
No system records who has written to a file, so `judge_change` takes the first of these rules that applies:

    it is a database, or a script that runs only on an empty one           DATA
    it is writable, and is a log or has changed only during the start      DATA, since an entrypoint may generate it
    it is the project's, is no log, and no service can write to it         EDIT
    otherwise                                                              LIKELY_EDIT

Every `up` restarts the container for an EDIT. Only `up --wait` does for a LIKELY_EDIT, because it must not pass old
settings, and accepts a needless restart of a program that has written the file itself.
"""

import enum
import re
from collections.abc import Sequence
from pathlib import PurePath

from msgspec import Struct

_FIRST_RUN_SCRIPTS = "/docker-entrypoint-initdb.d/"  # of the official images of PostgreSQL, MySQL and MongoDB
_LOG_NAME = re.compile(r"(.*[._-])?(log|out)(\.\d+|\.txt|\.jsonl?)?|syslog")


class Change(enum.Enum):
    EDIT = enum.auto()
    LIKELY_EDIT = enum.auto()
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
    if file.is_database or any(map(is_first_run_script, file.paths)):
        return Change.DATA
    is_log = any(_LOG_NAME.fullmatch(PurePath(path).name.lower()) for path in file.paths)
    if file.is_writable:
        return Change.DATA if is_log or not file.has_changed_since_ready else Change.LIKELY_EDIT
    return Change.EDIT if file.is_of_project and not file.has_writer and not is_log else Change.LIKELY_EDIT


def is_first_run_script(target: str) -> bool:
    """Whether this path of a container is read only for an empty database. A restart would not apply an edit there."""
    return PurePath(target).is_relative_to(_FIRST_RUN_SCRIPTS)

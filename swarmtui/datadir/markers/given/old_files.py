"""Reads the separate files in which releases up to 0.20.0 kept what `up` was given.

Their values are not needed: the `up` that upgrades a cluster saves its own shell, and reads a piped `.env` again.
"""

import shutil
from contextlib import suppress
from pathlib import Path

import attrs

from swarmtui.datadir.markers.given.record import Given, KeptFiles, LatestUp, Reading
from swarmtui.datadir.markers.marker import lines_marker, list_keys, record_marker

_KEPT_FILES = "project-files.json"
_LAST_FILES = "last-files.json"
_APPLIED_FILES = "applied-files.json"
_NO_DEPS = "no-deps"
_SHELL_DIRECTORY = "shell-directory.json"
_WITHHELD = "withheld"  # has a file for each variable, with a line for each owner; one from 0.7.0 is empty


@attrs.frozen
class _AppliedFiles:
    readings: tuple[Reading, ...] = ()


def read_old_files(directory: Path) -> Given:
    applied = record_marker(directory / _APPLIED_FILES, _AppliedFiles).read() or _AppliedFiles()
    withheld = {}
    with suppress(OSError):
        for name in sorted(list_keys(directory / _WITHHELD)):
            withheld[name] = tuple(lines_marker(directory / _WITHHELD / name).read() or ())
    return Given(
        kept_files=record_marker(directory / _KEPT_FILES, KeptFiles).read(),
        latest_up=record_marker(directory / _LAST_FILES, LatestUp).read() or LatestUp(),
        readings=applied.readings,
        without_dependencies=tuple(lines_marker(directory / _NO_DEPS).read() or ()),
        withheld=withheld,
    )


def remove_old_files(directory: Path) -> None:
    for name in (_KEPT_FILES, _LAST_FILES, _APPLIED_FILES, _NO_DEPS, _SHELL_DIRECTORY):
        with suppress(OSError):
            (directory / name).unlink()
    shutil.rmtree(directory / _WITHHELD, ignore_errors=True)

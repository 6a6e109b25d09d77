"""Decides which files a cluster keeps, and which files of the latest `up` a `run` would undo. It does no I/O."""

import os
from collections.abc import Sequence
from pathlib import Path

from msgspec import Struct

from swarmtui.datadir.markers.given.record import KeptFiles, LatestUp


class UndoneFiles(Struct, frozen=True):
    """The lists of the latest `up`, each in full if a `run` would read another list, and otherwise empty."""

    files: Sequence[Path] = ()
    env_files: Sequence[Path] = ()


def files_to_keep(kept: KeptFiles, read: KeptFiles, *, is_new: bool, for_run: bool, names_defaults: bool) -> KeptFiles:
    """Return the cluster's files after a command that has read `read`. `is_new` says that it has created the cluster.

    Only `up` replaces an existing list: if `run` wrote it, if -f names the default files, or if the names are the same,
    in which case the text of a piped file may be new.
    """
    if is_new:
        return read
    if not for_run and (kept.is_from_run or names_defaults or read.names == kept.names):
        return read
    return kept


def find_undone_files(
    latest_up: LatestUp, run: LatestUp, base: Path, dot_env: Path, *, has_f_option: bool
) -> UndoneFiles:
    """Compare the files of the latest `up` with those of a `run`, which is described in the same form.

    After `up -f a.yaml`, a plain `run` would update the running services from other files, and so undo `a.yaml`.
    A `run` with its own -f or --env-file does that on purpose.
    """
    files: tuple[Path, ...] = ()
    if not has_f_option and not latest_up.are_defaults and latest_up.names != run.names:
        files = absolute_paths(base, latest_up.names)
    env_files = absolute_paths(base, latest_up.env_files)
    if run.env_files or env_files == (dot_env,):
        env_files = ()
    return UndoneFiles(files, env_files)


def absolute_paths(base: Path, names: Sequence[str]) -> tuple[Path, ...]:
    """Return the paths for the names in `given.json`. `base` is the directory that holds `.swarmtui/`."""
    return tuple(Path(os.path.normpath(base / name)) for name in names)

"""Actions that the CLI runs after a command returns, because each needs its own event loop."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

import attrs

from swarmtui.commands.framework.command import FollowUp

if TYPE_CHECKING:
    from swarmtui.commands.framework.up_behind_console import RestOfUp


@attrs.frozen
class OpenConsole(FollowUp):
    """Open the console of the cluster in `directory`. With `watch`, it is read-only."""

    directory: Path
    watch: bool = False
    rest_of_up: RestOfUp | None = attrs.field(default=None, eq=False)


@attrs.frozen
class MakeRecording(FollowUp):
    """Record the events that the console would show, without opening it."""

    directory: Path
    file: Path
    for_s: float | None = None


@attrs.frozen
class OpenDockerConsole(FollowUp):
    context: str
    may_write: bool = False


@attrs.frozen
class MakeDockerRecording(FollowUp):
    context: str
    file: Path
    for_s: float | None = None


@attrs.frozen
class OpenReplay(FollowUp):
    """Play a recording. With `frame` (columns, rows), render a single frame to the file `save` or print it as text."""

    file: Path
    at: str = ""
    frame: tuple[int, int] | None = None
    save: Path | None = None


@attrs.frozen
class ListLab(FollowUp):
    challenges: bool


@attrs.frozen
class OpenLab(FollowUp):
    """Open a scene, challenge or file; `word` is its name. With `check`, only print the verdict."""

    scene: str | None
    disabled_rule: str | None
    node_count: str | None = None
    check: bool = False


@attrs.frozen
class OpenLesson(FollowUp):
    """Play a lesson or the demo tour. `word` is the lesson's number, name or path."""

    lesson: str
    only_validates: bool = False
    check: bool = False
    notes: bool = False
    is_tour: bool = False
    loops: bool = False

"""Defines the parts of the application that key handlers use, so that they need no circular import."""

from collections.abc import Callable

import attrs

from swarmtui.console.cluster_screen import ClusterScreen
from swarmtui.console.keys.table import KeyHints
from swarmtui.console.share.app import ShareableApp
from swarmtui.console.state import ConsoleState
from swarmtui.console.terminal.screen_diff import ScreenDiff
from swarmtui.console.view import View


@attrs.frozen
class KeyContext:
    """The parts of the application that key handlers use. `view`, `paint` and `echo` call `ConsoleApp`."""

    app: ShareableApp
    screen: ClusterScreen
    state: ConsoleState
    screen_diff: ScreenDiff
    view: Callable[[], View]
    paint: Callable[[], None]
    echo: Callable[[str, str], None]
    hint: KeyHints

"""Starts the server for `--share` and prints its URL."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING

from swarmtui.commands.framework.command import Arguments, Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Line
from swarmtui.commands.options.share import share_address

if TYPE_CHECKING:
    from swarmtui.console.share.presenter import Share


@contextmanager
def share_if_asked(context: Context, arguments: Arguments) -> Iterator[Share | None]:
    """Share the screen while the body runs, or yield None without `--share`. Raises CommandFailed."""
    address = share_address(arguments)
    if address is None:
        yield None
        return
    if not context.place.has_screen:
        raise CommandFailed("--share needs a terminal")
    from swarmtui.console.share.session import sharing

    with sharing(address) as share:
        context.out.show(Line(f"sharing this screen, read-only, at {share.url}"))
        yield share

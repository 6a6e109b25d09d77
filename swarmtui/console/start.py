"""Starts the console, showing the first frame as early as possible.

Garbage collection is off until the first frame. The imports create hundreds of thousands of permanent objects, and
scanning them repeatedly costs a seventh of the start-up time. The objects are then frozen with `gc.freeze`, which also
keeps later collections short. The imports are inside the functions, so that they load at a known moment.

The client, with trio and TLS, is imported after the first frame, which saves a third of the time. The frame needs only
the node names from `cluster.json`.
"""

import gc
import sys
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path

lazy from swarmtui.commands.framework.follow_ups import OpenDockerConsole
lazy from swarmtui.commands.framework.up_behind_console import RestOfUp
lazy from swarmtui.console.backend import Backend
lazy from swarmtui.console.share.presenter import Share

# These thresholds halve garbage collection time. A higher first threshold would delay key presses.
COLLECT_AFTER = (5_000, 1, 50)


def open_console(
    directory: Path,
    watch: bool = False,
    rest_of_up: RestOfUp | None = None,
    finish: Callable[[], int] = lambda: 0,
    share: Share | None = None,
    selection: Sequence[str] = (),
) -> int:
    """Run the console on the cluster in `directory` (its `.swarmtui/`) and return the exit code.

    With `watch` it connects as a read-only observer. `rest_of_up` is the remaining work of `up`, which runs in the
    background. `finish` is called once the terminal is restored, and provides the exit code. `selection` has the
    options with which the user selected the cluster.
    """
    gc.disable()
    try:
        return _run(directory, watch, rest_of_up, finish, share, selection)
    finally:
        gc.enable()


def open_docker_console(request: OpenDockerConsole, share: Share | None = None) -> int:
    """Run the console on a Docker swarm and return the exit code. Raises SwarmError."""
    import trio

    from swarmtui.console.live.swarm_link import SwarmLink
    from swarmtui.console.swarm_app import SwarmApp
    from swarmtui.console.terminal.running import run_on_terminal
    from swarmtui.docker_swarm.client import DockerSwarm

    swarm = DockerSwarm(request.context, write=request.may_write)
    trio.run(partial(swarm.open, allow_no_leader=True))  # before the screen opens, because ssh may prompt
    gc.disable()
    try:
        app = SwarmApp(SwarmLink(swarm), on_first_frame=finish_startup_gc)
        app.share = share
        run_on_terminal(app)
        return app.return_code or 0
    finally:
        gc.enable()
        trio.run(swarm.aclose)


def finish_startup_gc() -> None:
    if not gc.isenabled():
        gc.freeze()
        gc.set_threshold(*COLLECT_AFTER)
        gc.enable()


def _run(
    directory: Path,
    watch: bool,
    rest_of_up: RestOfUp | None,
    finish: Callable[[], int],
    share: Share | None,
    selection: Sequence[str],
) -> int:
    from swarmtui.client.discovery import read_manifest
    from swarmtui.client.errors import NoCluster
    from swarmtui.commands.framework.advice import with_selection
    from swarmtui.console.app import ConsoleApp
    from swarmtui.console.backend import LazyBackend
    from swarmtui.console.terminal.running import run_on_terminal

    async def finish_up_command() -> None:
        assert rest_of_up is not None
        await rest_of_up.run()
        if rest_of_up.error is not None:
            app.call_later(app.exit)
        elif notes := rest_of_up.warnings:
            app.call_later(app.notify, " · ".join(notes), severity="warning", timeout=10)

    async def watch_files() -> None:
        from swarmtui.console.watch_notices import WatchNotices

        assert rest_of_up is not None
        await rest_of_up.watch_files(WatchNotices(app), app.state.observe)
        if rest_of_up.error is not None:
            app.call_later(app.exit)

    def make_backend() -> Backend:
        from swarmtui.console.live.cluster_link import ClusterLink

        return ClusterLink(
            directory,
            role="observer" if watch else "admin",
            starting=finish_up_command if rest_of_up else None,
            afterwards=watch_files if rest_of_up else None,
            is_shared=share is not None,
        )

    try:
        manifest = read_manifest(directory)
    except NoCluster as error:
        sys.stderr.write(f"swarmtui: {error}\n")
        return error.exit_code
    app = ConsoleApp(
        manifest, LazyBackend(make_backend), directory=directory, watch=watch, on_first_frame=finish_startup_gc
    )
    if rest_of_up is not None:
        app.dispatcher.up_arguments = rest_of_up.selection_arguments
        app.offers_stop = True
    app.share = share
    run_on_terminal(app)
    if rest_of_up is not None:
        rest_of_up.should_stop = app.should_stop
    code = app.return_code or finish()
    if code == 0 and not app.should_stop:
        advice = with_selection("reconnect with: swarmtui console; stop it with: swarmtui down", selection)
        sys.stdout.write(f"{manifest.name} keeps running; {advice}\n")
    return code

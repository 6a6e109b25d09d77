"""`up --foreground`: show all output, and stop the cluster on Ctrl-C, hangup or the exit of `--exit-code-from`."""

import signal
from collections.abc import AsyncIterator, Awaitable, Callable
from functools import partial
from pathlib import Path

import attrs
import trio

from swarmtui.commands.cluster.logs.task_output import LOG_OPTIONS, show_logs
from swarmtui.commands.cluster.query.targets import TargetKind
from swarmtui.commands.cluster.waiting.polling import Poller
from swarmtui.commands.cluster.waiting.task_exits import ExitWatcher
from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed, SomeFailed
from swarmtui.commands.framework.options.up import UpOptions
from swarmtui.commands.framework.output import Document, Failure, Item, Note, Output, cluster_line
from swarmtui.commands.interactive.local_terminal import SIGNALED
from swarmtui.commands.local.up.create import Deployment
from swarmtui.commands.local.up.followed_host import FollowedHost, HostState
from swarmtui.commands.machine.shutdown import down_line, stop_cluster
from swarmtui.datadir.layout import Layout
from swarmtui.util.errors import ExpectedError
from swarmtui.util.exception_groups import primary_error
lazy from swarmtui.commands.framework.machine_api import Machine
lazy from swarmtui.commands.local.watch.actions import watch_project

LOG_RETRY_S = 1.0  # delay before reopening the log stream
LAST_OUTPUT_S = 1.0  # for the last lines of a task to arrive after its exit
REPEATED_SIGNAL_S = 0.2  # a signal this soon after the first is the same Ctrl-C
REQUEST_WAIT_MAX_S = 10.0  # for how long further signals are ignored if the host does not take the shutdown request

Step = Callable[[Context], Awaitable[object]]
BringUp = Callable[[Context, Callable[[], None]], Awaitable[object]]
"""A function that applies the project, invokes the callback and waits until the project is healthy."""


class _FailSafeOutput:
    """An output that calls `on_error` on the first write error and then discards everything.

    Writes to a closed terminal often fail before SIGHUP arrives.
    """

    def __init__(self, out: Output, on_error: Callable[[], None]) -> None:
        self._out = out
        self._on_error = on_error
        self._has_failed = False

    def show(self, item: Item) -> None:
        if self._has_failed:
            return
        try:
            self._out.show(item)
        except (OSError, CommandFailed) as error:
            if not isinstance(error, OSError) and not isinstance(error.__cause__, OSError):
                raise
            self._has_failed = True
            self._on_error()


class _QuietOnShutdown:
    """An output that shows only task logs once shutdown has begun, because connection errors are expected then."""

    def __init__(self, out: Output, stopping: trio.Event) -> None:
        self._out = out
        self._stopping = stopping

    def show(self, item: Item) -> None:
        if isinstance(item, Document) or not self._stopping.is_set():
            self._out.show(item)


async def stay_in_foreground(context: Context, deployment: Deployment, start: Step, bring_up: BringUp) -> None:
    """Start the cluster, show all output, and shut down on a signal or when the service of --exit-code-from exits.

    `start` starts the host, and `bring_up` then applies the project. Raises SomeFailed with the service's exit code
    unless it is 0. With --exit-code-from, a run that ends before the service has exited never counts as a success.
    If another command stops the cluster, this one only waits for that.
    """
    directory = deployment.project.directory
    options = deployment.options
    stopping = trio.Event()
    applied = trio.Event()
    exit_code = 1 if options.awaits_exit else 0
    failure = "the cluster was stopped before the awaited task exited"  # the reason if `exit_code` is not 0
    fail_safe = attrs.evolve(context, out=_FailSafeOutput(context.out, stopping.set))
    quiet = attrs.evolve(fail_safe, out=_QuietOnShutdown(fail_safe.out, stopping))
    started_at = context.wall()
    keeps_running = False
    host: FollowedHost | None = None  # set once it has started
    exits = ExitWatcher(started_at, options)

    async def run_until_down() -> None:
        try:
            await start_and_show_output()
        except* ExpectedError:
            if not stopping.is_set():  # connections fail during the shutdown, even while this is being cancelled
                raise

    async def start_and_show_output() -> None:
        nonlocal host
        await _run_until_stopping(stopping, start, quiet)
        if stopping.is_set():
            return
        host = FollowedHost(context.machine, directory)
        async with context.machine.connect(directory) as cluster, trio.open_nursery() as nursery:
            connected = attrs.evolve(quiet, connected_cluster=cluster)
            nursery.start_soon(watch_host, host)
            nursery.start_soon(watch_exits, connected)
            nursery.start_soon(follow_output, connected)
            bring_up_step = partial(_run_showing_errors, lambda step_context: bring_up(step_context, applied.set))
            succeeded = await _run_until_stopping(stopping, bring_up_step, connected)
            exits.cannot_start = not succeeded
            applied.set()
            if options.watch:
                await _run_until_stopping(stopping, watch_files, connected)

    async def watch_host(followed: FollowedHost) -> None:
        await followed.wait_for_shutdown()
        stopping.set()

    async def watch_files(connected: Context) -> None:
        await _run_showing_errors(partial(watch_project, options=options), connected)

    async def follow_output(connected: Context) -> None:
        await applied.wait()  # do not wait for health: the output matters most during a slow start
        while True:
            await _run_showing_errors(partial(_follow_output, options, started_at), connected)
            await trio.sleep(LOG_RETRY_S)

    async def watch_signals(signals: AsyncIterator[int]) -> None:
        nonlocal exit_code, failure
        async for number in signals:
            if options.awaits_exit and not stopping.is_set():
                exit_code = SIGNALED + number
                failure = f"interrupted by {signal.Signals(number).name}"
            stopping.set()

    async def watch_exits(connected: Context) -> None:
        nonlocal exit_code, failure, keeps_running
        service_exit_code = await exits.watch(connected)
        if not stopping.is_set():
            exit_code = service_exit_code
            failure = exits.failure
            keeps_running = not options.awaits_exit  # as in Compose, the end of an attached service stops no other
            stopping.set()

    async def end_run(nursery: trio.Nursery) -> None:
        nonlocal keeps_running
        if host is not None and host.state() is not HostState.RUNNING:
            keeps_running = False
            await _wait_for_shutdown(deployment, host)
        elif keeps_running:
            await trio.sleep(LAST_OUTPUT_S)
        else:
            await stop_project(context, fail_safe.out, deployment)
        nursery.cancel_scope.cancel()

    outlives_terminal = signal.getsignal(signal.SIGHUP) is signal.SIG_IGN  # as under nohup
    with trio.open_signal_receiver(signal.SIGHUP) as hangups:  # kept open during shutdown: SIGHUP may arrive twice
        async with trio.open_nursery() as nursery:
            nursery.start_soon(run_until_down)
            with trio.open_signal_receiver(signal.SIGINT, signal.SIGTERM) as interruptions:
                async with trio.open_nursery() as signals:
                    signals.start_soon(watch_signals, interruptions)
                    if not outlives_terminal:
                        signals.start_soon(watch_signals, hangups)
                    await stopping.wait()
                    nursery.start_soon(end_run, nursery)
                    await _wait_until_safe_to_interrupt(context.machine, directory)
                    signals.cancel_scope.cancel()
        # The result comes only now, because the cancelled nursery prints the lines that it has held back.
        failures = [failure] if exit_code else []
        _show_result(fail_safe.out, deployment.manifest.name, failures, keeps_running=keeps_running)
    if exit_code:
        raise SomeFailed(exit_code)


async def _wait_until_safe_to_interrupt(machine: Machine, directory: Path) -> None:
    """Wait until the host has the shutdown request, so that another signal cannot leave the cluster running.

    One Ctrl-C may arrive twice: from the terminal, and a moment later from a parent that passes it on, as npm does.
    """
    await trio.sleep(REPEATED_SIGNAL_S)
    with trio.move_on_after(REQUEST_WAIT_MAX_S):
        async for _ in Poller():
            if FollowedHost(machine, directory).state() is HostState.STOPPING:
                return


def _show_result(out: Output, name: str, failures: list[str], *, keeps_running: bool) -> None:
    if not keeps_running:
        out.show(down_line(name, Failures=failures))
    elif failures:
        out.show(cluster_line(f"{name} is running, but {failures[0]}", name, "up", Failures=failures))


async def stop_project(context: Context, out: Output, deployment: Deployment) -> None:
    """Stop the cluster and keep its containers, as Ctrl-C does in Docker Compose. The caller shows the result."""
    directory = deployment.project.directory
    name = deployment.manifest.name
    await context.machine.ensure_host(directory)  # a host that is still starting would miss the shutdown
    out.show(Note(f"stopping {name} …"))
    await stop_cluster(context, directory, name, out, with_progress=True, keep_run=True)


async def _wait_for_shutdown(deployment: Deployment, host: FollowedHost) -> None:
    """Wait for the end of a host that this command has not stopped. Raises CommandFailed if it has died."""
    name = deployment.manifest.name
    await host.wait_for_exit()
    if host.state() is HostState.DIED:
        log = Layout(deployment.project.directory).host_log
        raise CommandFailed(f"{name} stopped unexpectedly; see {log}, or start it with: swarmtui up")


async def _run_until_stopping(stopping: trio.Event, step: Step, context: Context) -> object:
    """Run `step` and return its result. If `stopping` is set first, cancel the step and return None."""

    async def cancel_when_stopping() -> None:
        await stopping.wait()
        nursery.cancel_scope.cancel()

    result: object = None
    async with trio.open_nursery() as nursery:
        nursery.start_soon(cancel_when_stopping)
        result = await step(context)
        nursery.cancel_scope.cancel()
    return result


async def _run_showing_errors(step: Step, context: Context) -> bool:
    """Run `step`, which returns its number of failures, and return whether there were none.

    Expected errors are only shown, so that the cluster keeps running.
    """
    try:
        return not await step(context)
    except Exception as group:
        error = primary_error(group)
        if not isinstance(error, ExpectedError):
            raise
        context.out.show(Failure(str(error)))
        return False


async def _follow_output(options: UpOptions, started_at: float, context: Context) -> None:
    """Follow the output since the command started. Older lines are skipped, or they would seem to be from this run."""
    arguments = Arguments.of(
        LOG_OPTIONS, follow=True, since=lambda _: started_at, raw=options.no_log_prefix, timestamps=options.timestamps
    )
    await show_logs(context, arguments, options.attach, (TargetKind.SERVICE,))

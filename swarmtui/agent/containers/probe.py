"""Runs one health check of a container: commands run inside it, HTTP and TCP checks from the node."""

import secrets
from collections.abc import Callable
from contextlib import suppress
from functools import partial

import trio

from swarmtui.agent.containers.output_check import OutputCheck
from swarmtui.agent.containers.request import ContainerPlan
from swarmtui.agent.processes.probes import Probe, make_port_probe
from swarmtui.agent.task.port_probes import NotConnected, NothingListens
from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.objects.health import CheckKind
from swarmtui.objects.specs import PortConfig
from swarmtui.objects.states import PublishMode
from swarmtui.util import loopback

SHELL = "/bin/sh"
MARK_VARIABLE = "SWARMTUI_HEALTH_CHECK"
HUNG_CHECKS_MAX = 16  # keeps a container without a shell from filling up with checks

# Defines `signal_marked SIGNAL MARK...`, which signals the processes whose environment has one of the marks.
# It uses only builtins; `read` skips the NUL bytes.
SIGNAL_MARKED = """
signal_marked() {
    signal=$1; shift
    for process in /proc/[0-9]*; do
        variables= line=
        while IFS= read -r line; do variables=$variables$line; done < "$process/environ"
        for mark; do
            case $variables$line in *"$mark"*) kill "-$signal" "${process#/proc/}" ;; esac
        done
    done
}
"""
_KILL_SCRIPT = SIGNAL_MARKED + 'signal_marked 9 "$@"'


def make_container_probe(
    plan: ContainerPlan, engine: Engine, container: Callable[[], str], output_check: OutputCheck
) -> Probe:
    """Return the function that runs the container's health check. `container` returns the container's ID."""
    test = plan.check.test if plan.check is not None else ()
    match test:
        case ():
            return _always_pass
        case (CheckKind.SHELL, line):
            return _ContainerProbe(engine, container, (SHELL, "-c", line)).run
        case (CheckKind.COMMAND, *argv):
            return _ContainerProbe(engine, container, tuple(argv)).run
        case (CheckKind.OUTPUT, _):
            return output_check.run
        case _:
            return make_port_probe(test, partial(_connect, plan), loopback.HANG_UP_S)


async def _connect(plan: ContainerPlan, check_port: int) -> tuple[trio.SocketStream, int]:
    """Connect to the container through one of its own host ports, so that no other program can answer.

    `check_port` is the port that the health check names. It is matched against container ports, then published ports.
    """
    binding = _find_binding(plan, check_port)
    if binding is None:
        if check_port:
            raise NotConnected(f"container port {check_port} is not published; add it to `ports`")
        raise NotConnected("the container's TCP port is not published; add it to `ports`")
    addresses = loopback.addresses_to_dial(binding.address or loopback.IPV4)
    if stream := await loopback.connect(binding.published_port, addresses):
        return stream, binding.published_port
    raise NothingListens(binding.published_port)


def _find_binding(plan: ContainerPlan, check_port: int) -> PortConfig | None:
    """Return the host binding that leads to `check_port`, or the first binding if that is 0."""
    tcp_ports = [port for port in plan.task.ports if port.protocol == "tcp"]
    host_mode_ports = [port for port in tcp_ports if port.publish_mode is PublishMode.HOST]
    published_targets = [port.target_port for port in tcp_ports if port.published_port == check_port]
    for target in (check_port, *published_targets):
        for binding in (*plan.ports, *host_mode_ports):
            if target in (0, binding.target_port):
                return binding
    return None


async def _always_pass() -> str:
    return ""


class _ContainerProbe:
    """A health check that runs a command in the container.

    The engine kills the checks that it runs itself when they time out, but its API cannot kill a command that we have
    started. So each run gets a *mark*, an environment variable with a random value, which all its processes inherit. If
    a run hangs, the next one has the container's shell kill the processes with that mark, and does not wait for them to
    exit.
    """

    def __init__(self, engine: Engine, container: Callable[[], str], argv: tuple[str, ...]) -> None:
        self._engine = engine
        self._container = container
        self._argv = argv
        self._unfinished_runs: dict[str, str] = {}  # the mark of each run that was cancelled, by exec ID

    async def run(self) -> str:
        try:
            await self._forget_finished_runs()
        except (EngineAway, EngineRefused) as error:
            return str(error)
        failure = f"{HUNG_CHECKS_MAX} earlier health checks still hang, and could not be killed"
        async with trio.open_nursery() as nursery:
            if self._unfinished_runs:
                nursery.start_soon(self._kill, list(self._unfinished_runs.values()))
            if len(self._unfinished_runs) < HUNG_CHECKS_MAX:
                failure = await self._check()
        return failure

    async def _check(self) -> str:
        mark = f"{MARK_VARIABLE}={secrets.token_hex(8)}"
        try:
            id = await self._engine.create_exec(self._container(), self._argv, {"Env": [mark]})
            self._unfinished_runs[id] = mark
            last_line = await self._engine.run_exec(id)
            code = await self._engine.exec_exit_code(id)
        except (EngineAway, EngineRefused) as error:
            return str(error)
        del self._unfinished_runs[id]
        if code == 0:
            return ""
        return last_line or f"the health check exited with code {code}"

    async def _forget_finished_runs(self) -> None:
        still_running = {}
        for id, mark in self._unfinished_runs.items():
            is_running = await self._is_running(id)
            if is_running:
                still_running[id] = mark
        self._unfinished_runs = still_running

    async def _is_running(self, id: str) -> bool:
        try:
            return await self._engine.exec_exit_code(id) is None
        except EngineRefused as error:
            if error.status != 404:  # The engine forgets its exec instances when it restarts.
                raise
            return False

    async def _kill(self, marks: list[str]) -> None:
        with suppress(EngineAway, EngineRefused):  # for example, the image has no shell
            argv = (SHELL, "-c", _KILL_SCRIPT, SHELL, *marks)
            await self._engine.start_exec(await self._engine.create_exec(self._container(), argv))

"""Starts a node from its directory: opens storage, builds the parts and runs them."""

import os
import signal
from collections.abc import Mapping
from pathlib import Path

import trio

from swarmtui.agent.agent import Agent
from swarmtui.agent.assignment_fence import DamagedState
from swarmtui.agent.launcher import bundle as launcher_program
from swarmtui.agent.launcher.client import LauncherLink
from swarmtui.agent.task.environment import TaskEnvironment
from swarmtui.agent.task_executor import TaskExecutor
from swarmtui.datadir.manifest_file import UnreadableCluster, read_manifest
from swarmtui.datadir.output_directory import journal_directory
from swarmtui.node.agent_session import AgentConnector
from swarmtui.node.journal import NodeJournal
from swarmtui.node.node import CannotListen, RunningNode
from swarmtui.node.power_pipe import BadHandover, Handover, die_when_pipe_closes, read_handover
from swarmtui.node.reporting.events import Events
from swarmtui.objects.encoding.codec import converter
from swarmtui.storage.directory import NodeDirectory, open_node_directory
from swarmtui.storage.directory_age import OlderDirectory
from swarmtui.storage.errors import (
    SALVAGE_ADVICE,
    Damaged,
    DirectoryInUse,
    DirectoryMissing,
    ForeignDirectory,
    NewerFormat,
)
from swarmtui.storage.journal import Journal
from swarmtui.storage.worker import OpenDiskWorker, open_disk_worker
from swarmtui.store import MalformedSnapshot
from swarmtui.util.errors import ErrorWithAdvice
from swarmtui.util.exception_groups import primary_error
from swarmtui.wire.certificates import NotCertified
from swarmtui.wire.codec import prepare

POWER_FD = 0  # standard input, which is the pipe from the host (`power_pipe`)
# The errors that mean that the node cannot start until the user fixes something.
STARTUP_ERRORS = (
    Damaged,
    DamagedState,
    DirectoryInUse,
    DirectoryMissing,
    ForeignDirectory,
    NewerFormat,
    OlderDirectory,
    MalformedSnapshot,
    NotCertified,
    BadHandover,
    CannotListen,
)


class CannotStart(ErrorWithAdvice):
    """The node cannot start from this directory. The message gives the reason and the remedy in one line."""


def warm_up() -> None:
    """Do the initialization that all nodes share, once, in the fork server."""
    prepare()
    converter.get_structure_hook(Handover)
    launcher_program.compiled_code()


def run(directory: Path, launcher: LauncherLink) -> None:
    """Run the node until it has shut down. Raises CannotStart if the directory or the address is unusable."""
    try:
        handover = read_handover(POWER_FD)
        with open_node_directory(directory) as node_directory:
            trio.run(_run, node_directory, launcher, handover, restrict_keyboard_interrupt_to_checkpoints=True)
    except BaseException as error:
        cause = primary_error(error)
        if isinstance(cause, Damaged | OlderDirectory) and _is_only_manager(directory):
            raise CannotStart(cause.problem, advice=SALVAGE_ADVICE) from None
        if isinstance(cause, STARTUP_ERRORS):
            refusal = cause if isinstance(cause, ErrorWithAdvice) else ErrorWithAdvice(str(cause))
            raise CannotStart(refusal.problem, advice=refusal.advice) from None
        if isinstance(cause, OSError):
            reason = f"{cause.filename or directory}: {cause.strerror or cause}"
            raise CannotStart(reason, advice=f"fix that and start it again: swarmtui start {directory.name}") from None
        raise


def _is_only_manager(directory: Path) -> bool:
    try:
        return len(read_manifest(directory.parent.parent).managers) == 1  # `directory` is .swarmtui/nodes/NAME
    except UnreadableCluster:
        return False


async def _stop_on_signals(node: RunningNode) -> None:
    """Shut down cleanly on a termination signal, as at logout, so that the tasks get their grace period."""
    with trio.open_signal_receiver(signal.SIGTERM, signal.SIGINT, signal.SIGHUP) as received:
        async for _ in received:
            node.stop()


async def _run(node_directory: NodeDirectory, launcher: LauncherLink, handover: Handover) -> None:
    node, journal = build_node(node_directory, handover, launcher, os.environ, open_disk_worker)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(die_when_pipe_closes, POWER_FD)
        nursery.start_soon(_stop_on_signals, node)
        await run_with_journal(node, journal)
        nursery.cancel_scope.cancel()


def build_node(
    node_directory: NodeDirectory,
    handover: Handover,
    launcher: LauncherLink,
    variables: Mapping[str, str],
    open_worker: OpenDiskWorker,
) -> tuple[RunningNode, NodeJournal]:
    """Build a node and its journal. `variables` is the environment of its process."""
    manifest = node_directory.birth.manifest
    entry = node_directory.node
    events = Events(entry.name)
    env = TaskEnvironment(manifest, entry, node_directory.path, variables)

    def make_agent(connector: AgentConnector) -> Agent:
        return Agent(
            node=entry,
            cluster_id=manifest.id,
            directory=node_directory.path,
            executor=TaskExecutor(env, launcher),
            connect=connector,
            narrate=events.emit,
            launcher=launcher,
        )

    node = RunningNode(node_directory, handover, events, make_agent, open_worker)
    journal = Journal(journal_directory(env.state_directory, entry.name), manifest.raft.disk_reserve_bytes)
    return node, NodeJournal(journal, events, node.answers)


async def run_with_journal(node: RunningNode, journal: NodeJournal) -> None:
    """Run the node until it has shut down, and write its journal up to the last event."""
    async with trio.open_nursery() as nursery:
        nursery.start_soon(journal.run)
        await node.run()
        await journal.write()
        nursery.cancel_scope.cancel()

"""Fetches names from a running cluster for completion. Slow imports are delayed until a cluster seems to be running."""

import os
from collections.abc import Iterator
from typing import TYPE_CHECKING, NamedTuple
lazy import subprocess
lazy from pathlib import Path

lazy import trio

lazy from swarmtui.client.discovery import list_clusters
lazy from swarmtui.commands.machine.machine import ThisMachine
lazy from swarmtui.objects.records import Node, Service, Task
lazy from swarmtui.objects.stacks import stack_of
lazy from swarmtui.util.errors import ExpectedError
lazy from swarmtui.util.exception_groups import primary_error
lazy from swarmtui.wire.node_calls import Consistency

if TYPE_CHECKING:
    from swarmtui.client.cluster import Cluster

TIMEOUT_S = 2.0  # short, because the user is waiting at the prompt
ROLES = ("leader", "follower", "worker")
HOST_FILE = os.path.join(".swarmtui", "host.json")  # exists while a cluster is running


class Completion(NamedTuple):
    """A word that the shell may insert, and the description that it shows beside it."""

    word: str
    text: str = ""


def complete_names(cluster: str, kind: str, typed: str) -> Iterator[Completion]:
    """Yield the names of objects of this kind. Yield nothing if the cluster is not running or does not respond."""
    if kind == "cluster":
        yield from (Completion(listed.name, str(listed.directory.parent)) for listed in list_clusters())
    elif kind == "context":
        earlier = typed.split(",")[:-1]
        for name in _docker_contexts():
            if name not in earlier:
                yield Completion(",".join([*earlier, name]), "Docker context")
    elif cluster or os.environ.get("SWARMTUI_CLUSTER") or cluster_seems_running():
        yield from _fetch_names_blocking(cluster, kind, typed)


def _docker_contexts() -> list[str]:
    try:
        command = ("docker", "context", "ls", "--quiet")
        return subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_S, check=True).stdout.split()
    except OSError, subprocess.SubprocessError:
        return []


def cluster_seems_running() -> bool:
    """Whether a cluster seems to be running in this directory, a parent directory or the default location."""
    directory = _working_directory()
    while not os.path.exists(os.path.join(directory, HOST_FILE)):
        if directory == os.path.dirname(directory):
            return _default_cluster_seems_running()
        directory = os.path.dirname(directory)
    return True


def _working_directory() -> str:
    """Return the working directory, or the root if it was deleted."""
    try:
        return os.getcwd()
    except FileNotFoundError:
        return os.path.sep


def _default_cluster_seems_running() -> bool:
    """Check the Linux and macOS state directories directly, because `platformdirs` is slow to import."""
    state_directories = (os.environ.get("XDG_STATE_HOME") or "~/.local/state", "~/Library/Application Support")
    return any(os.path.exists(os.path.expanduser(f"{state}/swarmtui/demo/{HOST_FILE}")) for state in state_directories)


def _fetch_names_blocking(cluster: str, kind: str, typed: str) -> list[Completion]:
    try:
        return trio.run(_connect_and_fetch, cluster, kind, typed)
    except Exception as group:
        if not isinstance(primary_error(group), ExpectedError):
            raise
        return []


async def _connect_and_fetch(cluster: str, kind: str, typed: str) -> list[Completion]:
    machine = ThisMachine()
    async with machine.connect(machine.find(cluster or None, Path(_working_directory()))) as connected:
        with trio.move_on_after(TIMEOUT_S):
            return await fetch_names(connected, kind, typed)
    return []


async def fetch_names(cluster: Cluster, kind: str, typed: str) -> list[Completion]:
    """Fetch the names of the nodes, services, tasks, stacks, keys, secrets or configs, or of all possible targets."""
    if kind == "key":
        entries = await cluster.kv.list(typed, consistency=Consistency.STALE)
        return [Completion(entry.key) for entry in entries]
    if kind in ("secret", "config"):
        store = cluster.secrets if kind == "secret" else cluster.configs
        entries_of_kind = await store.list()
        return [Completion(entry.name, kind) for entry in entries_of_kind]
    if kind == "stack":
        services = (await cluster.records("service", consistency=Consistency.VIEW)).records
        stacks = {stack_of(service.spec.labels) for service in services if isinstance(service, Service)}
        return [Completion(name, kind) for name in sorted(stacks - {""})]
    tables = {"node": ("node",), "service": ("service",)}.get(kind, ("node", "service", "task"))
    records = (await cluster.records(*tables, consistency=Consistency.VIEW)).records
    node_names = {record.id: record.name for record in records if isinstance(record, Node)}
    completions: list[Completion] = []
    if node_names and kind != "task":
        completions += [Completion(name, "node") for name in (*node_names.values(), *ROLES)]
    completions += [Completion(record.name, "service") for record in records if isinstance(record, Service)]
    for record in records:
        if isinstance(record, Task) and not record.status.state.is_terminal:
            completions.append(Completion(record.name_on(node_names.get(record.node_id, "")), "task"))
    return completions

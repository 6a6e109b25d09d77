"""The public interface that users depend on: commands and flags, JSON fields, exit codes, Python names and records.

Before a release, `python -m tests.system.promises.surface --write` adds what is new to `tests/data/surface.json`.
Nothing is ever removed from that file. `test_surface` and `test_data` compare the current version with it.
"""

import inspect
import json
import re
import sys
import tempfile
from collections.abc import Iterator
from functools import cache
from importlib import import_module
from pathlib import Path
from typing import Any

import trio

from swarmtui.client.locks.reusable import AsyncLock
from swarmtui.commands.framework import errors as command_errors
from swarmtui.commands.registry import REGISTRY
from tests.system.cluster.real_cluster import RealCluster
from tests.system.promises.record_fields import record_fields
from tests.system.promises.released import FORMAT_1

SURFACE = Path(__file__).parents[2] / "data" / "surface.json"
REFERENCE = Path(__file__).parents[3] / "docs" / "reference" / "python.md"
MODULES = ("swarmtui", "swarmtui.client", "swarmtui.lab.kit")
FACADE = (
    "kv",
    "services",
    "nodes",
    "tasks",
    "host",
    "secrets",
    "configs",
)  # attributes of `Cluster` whose members are public too

JSON_COMMANDS = (
    "status",
    "ls",
    "node ls",
    "node ps",  # all nodes, because a failover moves the tasks that have ports
    "node inspect n1",
    "ps",
    "service ls",
    "service ps web",
    "service inspect web",
    "kv get color",
    "kv get binary",
    "kv ls after",
    "events --since 1h --no-follow",
    "raft log n1",
    "raft state",
)


def commands() -> Iterator[str]:
    """Yield each command, argument and flag, such as `service scale <targets>` or `service ps --no-trunc`."""
    for name, command in REGISTRY.items():
        words = " ".join(name)
        yield words
        for parameter in command.parameters:
            if parameter.flags:
                yield from (f"{words} {flag}" for flag in parameter.flags)
            else:
                yield f"{words} <{parameter.name}>"


def exit_codes() -> Iterator[str]:
    """Yield each error's exit code, such as `NoQuorum exits with 4`."""
    client = import_module("swarmtui.client")
    raised = [getattr(client, name) for name in client.__all__]
    for error in [*raised, *vars(command_errors).values()]:
        if inspect.isclass(error) and isinstance(code := getattr(error, "exit_code", None), int):
            yield f"{error.__name__} exits with {code}"


def python_names() -> Iterator[str]:
    """Yield each public name and parameter, such as `swarmtui.connect(directory)` or `Cluster.kv.put(key)`."""
    for module in map(import_module, MODULES):
        for name in module.__all__:
            yield from _names_of_object(f"{module.__name__}.{name}", getattr(module, name))
    for attribute, thing in trio.run(_cluster_attributes).items():
        if attribute in _documented_words():
            yield f"Cluster.{attribute}"
        if attribute in FACADE:
            yield from _members(f"Cluster.{attribute}", thing)


def documented_methods() -> Iterator[Any]:
    """Yield the methods of `Cluster` and of its attributes that the Python reference lists."""
    page = REFERENCE.read_text()
    attributes = trio.run(_cluster_attributes)
    owners = [type(attributes[name]) for name in FACADE]
    for owner in (import_module("swarmtui").Cluster, *owners):
        for name, method in inspect.getmembers(owner, inspect.isfunction):
            if f".{name}(" in page:
                yield method
    yield AsyncLock.__aenter__  # gives the result of `async with cluster.kv.lock(…)`


async def _cluster_attributes() -> dict[str, Any]:
    """Return the public attributes of a connected `Cluster`. This needs a cluster's files, but no running node."""
    with tempfile.TemporaryDirectory() as directory:
        swarm = FORMAT_1.unpack(Path(directory), "ca/", "cluster.json", "admin.pem")
        async with import_module("swarmtui").connect(swarm) as cluster:
            attributes = inspect.getmembers(cluster, lambda value: not inspect.ismethod(value))
            return {name: value for name, value in attributes if not name.startswith("_")}


def _names_of_object(path: str, thing: Any) -> Iterator[str]:
    yield path
    if inspect.isclass(thing):
        yield from _members(path, thing)
    elif callable(thing):
        yield from _signature(path, thing)


def _members(path: str, owner: Any) -> Iterator[str]:
    """Yield the members that the manual names, except those that the owner has from `str` or an exception."""
    owner_class = owner if inspect.isclass(owner) else type(owner)
    builtin_bases = [base for base in owner_class.__mro__ if base.__module__ == "builtins"]
    for name, member in inspect.getmembers(owner):
        is_inherited = any(hasattr(base, name) for base in builtin_bases)
        if name in _documented_words() and not name.startswith("_") and not is_inherited:
            yield f"{path}.{name}"
            if inspect.isfunction(member) or inspect.ismethod(member):
                yield from _signature(f"{path}.{name}", member)


@cache
def _documented_words() -> set[str]:
    """Return the words that the Python reference sets as code."""
    code = " ".join(re.findall(r"`([^`]+)`", REFERENCE.read_text()))
    return set(re.findall(r"\w+", code))


def _signature(path: str, function: Any) -> Iterator[str]:
    return (f"{path}({name})" for name in inspect.signature(function).parameters if name != "self")


def json_fields(real: RealCluster) -> set[str]:
    """Return every field that `JSON_COMMANDS` print, with its type, such as `node ls ID: text`."""
    found: set[str] = set()
    for words in JSON_COMMANDS:
        printed = real.run(*words.split(), "--format", "json").stdout
        lines = [printed] if printed.startswith("[") else printed.splitlines()
        found.update(f"{words} {field}" for line in lines for field in _fields(json.loads(line), ""))
    return found


def _fields(value: Any, path: str) -> Iterator[str]:
    """Yield each field of a JSON value with its type, such as `nodes[].name: text`."""
    match value:
        case _ if path == "data":
            yield "data"  # an event's data depends on its kind
        case dict():
            for key, item in value.items():
                yield from _fields(item, f"{path}.{key}" if path else key)
        case list():
            for item in value:
                yield from _fields(item, f"{path}[]")
        case bool():
            yield f"{path}: flag"
        case int() | float():
            yield f"{path}: number"
        case str():
            yield f"{path}: text"


def released(part: str) -> set[str]:
    """Return one part of the released interface: "commands", "exit codes", "python", "records" or "json"."""
    return set(json.loads(SURFACE.read_text())[part])


def current_surface() -> dict[str, set[str]]:
    return {
        "commands": set(commands()),
        "exit codes": set(exit_codes()),
        "python": set(python_names()),
        "records": set(record_fields(documented_methods())),
    }


def add(parts: dict[str, set[str]]) -> None:
    known: dict[str, list[str]] = json.loads(SURFACE.read_text()) if SURFACE.exists() else {}
    for part, names in parts.items():
        known[part] = sorted({*known.get(part, []), *names})
    SURFACE.write_text(json.dumps(known, indent=1, ensure_ascii=False) + "\n")


if __name__ == "__main__":
    if sys.argv[1:] != ["--write"]:
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as directory, FORMAT_1.running(Path(directory)) as real:
        add({**current_surface(), "json": json_fields(real)})

"""What users' scripts, files and programs hold on to: commands and flags, fields of JSON, exit codes, Python names.

    python -m tests.promises.surface --write     adds what is new to `tests/data/surface.json`, once that is to be released

The file is only ever added to; `test_promises_surface` and `test_promises_data` compare.
"""

from __future__ import annotations

import inspect
import json
import sys
import tempfile
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from typing import Any

import trio

from swarmtui.commands.framework import errors as command_errors
from swarmtui.commands.registry import REGISTRY
from tests.cluster.conftest import RealCluster
from tests.promises.released import FORMAT_1

SURFACE = Path(__file__).parents[1] / "data" / "surface.json"
MODULES = ("swarmtui", "swarmtui.client")
INSIDE = (
    "find_link",
    "link",
    "nobody",
    "read_one",
    "status_with_sources",
)  # of `Cluster`: they give or take what only this package has
FACADE = (
    "kv",
    "services",
    "nodes",
    "tasks",
    "host",
    "secrets",
    "configs",
)  # what one asks of a `Cluster`, by its attribute

JSON_COMMANDS = (
    "status",
    "ls",
    "node ls",
    "node ps n1",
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
    """`service scale <targets>`, `service ps --no-trunc`."""
    for name, command in REGISTRY.items():
        words = " ".join(name)
        yield words
        for parameter in command.parameters:
            if parameter.flags:
                yield from (f"{words} {flag}" for flag in parameter.flags)
            else:
                yield f"{words} <{parameter.name}>"


def exit_codes() -> Iterator[str]:
    """`NoQuorum exits with 4`."""
    client = import_module("swarmtui.client")
    raised = [getattr(client, name) for name in client.__all__]
    for error in [*raised, *vars(command_errors).values()]:
        if inspect.isclass(error) and isinstance(code := getattr(error, "exit_code", None), int):
            yield f"{error.__name__} exits with {code}"


def python_names() -> Iterator[str]:
    """`swarmtui.connect(directory)`, `Cluster.kv.put(key)`."""
    for module in map(import_module, MODULES):
        for name in module.__all__:
            yield from _described(f"{module.__name__}.{name}", getattr(module, name))
    for attribute, thing in trio.run(_connected).items():
        yield f"Cluster.{attribute}"
        if attribute in FACADE:
            yield from _members(f"Cluster.{attribute}", thing)


async def _connected() -> dict[str, Any]:
    """What a connected `Cluster` has on itself; it needs files and nobody who runs."""
    with tempfile.TemporaryDirectory() as directory:
        swarm = FORMAT_1.unpack(Path(directory), "ca/", "cluster.json", "admin.pem")
        async with import_module("swarmtui").connect(swarm) as cluster:
            attributes = inspect.getmembers(cluster, lambda value: not inspect.ismethod(value))
            return {name: value for name, value in attributes if not name.startswith("_")}


def _described(path: str, thing: Any) -> Iterator[str]:
    yield path
    if inspect.isclass(thing):
        yield from _members(path, thing)
    elif callable(thing):
        yield from _signature(path, thing)


def _members(path: str, owner: Any) -> Iterator[str]:
    is_error = inspect.isclass(owner) and issubclass(owner, BaseException)
    for name, member in inspect.getmembers(owner):
        if not name.startswith("_") and name not in INSIDE and not (is_error and hasattr(BaseException, name)):
            yield f"{path}.{name}"
            if inspect.isfunction(member) or inspect.ismethod(member):
                yield from _signature(f"{path}.{name}", member)


def _signature(path: str, function: Any) -> Iterator[str]:
    return (f"{path}({name})" for name in inspect.signature(function).parameters if name != "self")


def json_fields(real: RealCluster) -> set[str]:
    """Every field that these commands print, with its kind: `node ls ID: text`."""
    found: set[str] = set()
    for words in JSON_COMMANDS:
        printed = real.run(*words.split(), "--format", "json").stdout
        lines = [printed] if printed.startswith("[") else printed.splitlines()
        found.update(f"{words} {field}" for line in lines for field in _fields(json.loads(line), ""))
    return found


def _fields(value: Any, path: str) -> Iterator[str]:
    """Each field of a JSON value with the kind of what it holds: `nodes[].name: text`."""
    match value:
        case _ if path == "data":
            yield "data"  # of an event: what it holds goes with its kind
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
    """What was released of this part: "commands", "exit codes", "python" or "json"."""
    return set(json.loads(SURFACE.read_text())[part])


def today() -> dict[str, set[str]]:
    return {"commands": set(commands()), "exit codes": set(exit_codes()), "python": set(python_names())}


def add(parts: dict[str, set[str]]) -> None:
    known: dict[str, list[str]] = json.loads(SURFACE.read_text()) if SURFACE.exists() else {}
    for part, names in parts.items():
        known[part] = sorted({*known.get(part, []), *names})
    SURFACE.write_text(json.dumps(known, indent=1, ensure_ascii=False) + "\n")


if __name__ == "__main__":
    if sys.argv[1:] != ["--write"]:
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as directory, FORMAT_1.running(Path(directory)) as real:
        add({**today(), "json": json_fields(real)})

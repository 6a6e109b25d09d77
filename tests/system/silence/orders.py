"""Generates arguments for every command and every public client call, from the registry and the signatures.

A new command or call is therefore tested automatically, or fails here until it is given arguments.
"""

import inspect
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator
from pathlib import Path
from typing import Any, get_origin

import attrs

from swarmtui.client.cluster import Cluster
from swarmtui.commands.framework.command import Command, Completes, Needs, Parameter, Risk
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import CollectedOutput
from swarmtui.commands.framework.place import Place
from swarmtui.commands.machine.machine import ThisMachine
from swarmtui.commands.registry import REGISTRY
from swarmtui.interpreter.grammar import parse
from swarmtui.objects.operations import Put, Transaction
from swarmtui.objects.states import Availability
from swarmtui.util.errors import ExpectedError
from swarmtui.util.exception_groups import primary_error
from swarmtui.wire.node_calls import GetKey, GetStatus

FOLLOWS = {("kv", "watch")}  # These never return.
HEALING_COMMANDS = {("heal",), ("undo",)}


@attrs.frozen
class Names:
    """What the commands refer to: a worker, a service with a task, and a writable directory."""

    worker: str
    service: str
    directory: Path

    def of(self, command: Command, parameter: Parameter) -> list[str]:
        """Return arguments for a required parameter. Destructive commands get a name that does not exist."""
        if command.risk is Risk.DESTROYS and parameter.completes in (Completes.NODE, Completes.SERVICE):
            return ["nobody"]
        if command.name == ("restart",):  # With a real task, it would wait for the replacement.
            return ["nobody"]
        if parameter.completes is Completes.NODE:
            return [self.worker] if parameter.name != "target" else ["leader"]
        match parameter.completes, parameter.name:
            case Completes.SERVICE, _:
                return [f"{self.service}=1" if "=" in parameter.metavar else self.service]
            case Completes.TARGET | Completes.TASK, _:
                return [f"{self.service}.1"]
            case Completes.STACK, _:
                return ["nobody"]
            case Completes.SECRET | Completes.CONFIG, _:
                return ["name"]
            case Completes.KEY, _:
                return ["key"]
            case _, "command":
                return ["--", "sleep", "1000"] if command.name[0] == "service" else ["--", "true"]
            case Completes.FILE, _:
                return [str(self.directory / "file")]
            case _, "amounts":
                return ["delay=1ms"]
            case _, ("value" | "name") as name:
                return [name]
            case _, "count":
                return ["1"]
            case _, "version" | "port":
                return ["0"]
        raise AssertionError(f"no words for {parameter.name} of {command.words}: give it some here")

    def words(self, command: Command) -> list[str]:
        """Return a command line that finishes as soon as possible."""
        words = [*command.name]
        flags = {flag for parameter in command.parameters for flag in parameter.flags}
        words += [flag for flag in ("--detach", "--no-follow", "--no-stream") if flag in flags]
        if "--for" in flags:
            words += ["--for", "50ms"]
        if command.name == ("service", "update"):
            words += ["--replicas", "1"]
        if command.name == ("node", "update"):
            words += ["--label-add", "a=b"]
        if command.name == ("kv", "write"):
            words += ["key", "value"]
        if command.name == ("swarm", "join"):
            words += ["--name", self.worker]  # The name is taken, so no node joins.
        for parameter in command.parameters:
            # Without a target, `start` and `restart` wait for new tasks of every service.
            is_needed = parameter.required or parameter.completes is Completes.FILE or parameter.name == "targets"
            if not parameter.flags and is_needed:
                optional = parameter.rest and command.name != ("service", "create") and command.name != ("lock",)
                words += [] if optional else self.of(command, parameter)
        return words


def asked_of_nodes() -> list[Command]:
    """Return the commands that need a cluster, with those that change its nodes or heal it last."""
    wanted = [one for one in REGISTRY.values() if one.needs is Needs.CLUSTER and one.name not in FOLLOWS]
    return sorted(wanted, key=lambda one: (one.name in HEALING_COMMANDS, one.name[0] in ("swarm", "node")))


async def execute(words: list[str], directory: Path) -> str:
    """Run a command with a new client, as the command line does. Return its error message, or ""."""
    parsed = parse(words)
    assert parsed.command is not None
    assert parsed.arguments is not None
    machine = ThisMachine()
    context = Context(out=CollectedOutput(), place=Place(None, directory, {}), machine=machine)
    try:
        async with machine.connect(directory) as cluster:
            context.connected_cluster = cluster
            await parsed.command.run(context, parsed.arguments)
    except Exception as group:
        error = primary_error(group)
        if not isinstance(error, ExpectedError):
            raise
        return str(error)
    return ""


# ---- the client's calls ----

NOT_TRIED = {
    "Cluster.stream": "of one node, as long as that has something to say",
    "Cluster.watch_records": "for ever; tests/client/test_key_changes.py",
    "Keys.watch": "the same",
    "Cluster.wait_for_change": "the same; its callers limit it",
    "Keys.lock": "tests/client/test_locks.py",
    "Cluster.wait_until_working": "the wait of Services.wait_healthy, which is tried",
    "Cluster.recheck_unhealthy": "tests/system/virtual/programs/test_unhealthy.py",
    "Tasks.frozen": "asks no node",
    "HostClient.observe": "of the host",
}


def calls(cluster: Cluster, names: Names) -> Iterator[tuple[str, _Call]]:
    """Yield each public client call that sends a request, with its arguments."""
    samples: dict[str, Any] = {
        "node": names.worker,
        "service": names.service,
        "services": names.service,
        "task": f"{names.service}.1",
        "key": "key",
        "value": b"value",
        "data": b"value",
        "expected": 0,
        "replicas": 1,
        "availability": Availability.ACTIVE,
        "action": "resume",
        "tables": "node",
        "transactions": Transaction((Put("key", b""),)),
        "transaction": Transaction((Put("key", b""),)),
        "change": lambda spec: spec,
        "changes": {"key": "value"},
        "path": names.directory / "backup",
        "replace": True,
        "name": "other",
        "timeout_s": 1.0,
        "call": GetKey("key"),
    }
    by_name: dict[str, dict[str, Any]] = {
        "Cluster.ask": {"call": GetStatus()},
        "Cluster.events": {"follow": False},
        "Services.update": {"change": samples["change"]},
        "Services.remove": {"service": "nobody"},
        "Nodes.remove": {"node": "nobody"},
        "Nodes.join": {"name": names.worker},  # The name is taken, so no node joins.
    }
    for room in (cluster, cluster.kv, cluster.services, cluster.nodes, cluster.secrets, cluster.tasks):
        for method, function in inspect.getmembers(type(room), inspect.isfunction):
            name = f"{type(room).__name__}.{method}"
            if method.startswith("_") or name in NOT_TRIED or not _sends_request(function):
                continue
            known = samples | by_name.get(name, {})
            given, several = {}, []
            for parameter in list(inspect.signature(function).parameters.values())[1:]:
                is_optional = parameter.default is not parameter.empty
                if is_optional and parameter.name not in ("timeout_s", "replace", *by_name.get(name, {})):
                    continue
                assert parameter.name in known, f"no argument for {parameter.name} of {name}: give it one here"
                if parameter.kind is parameter.VAR_POSITIONAL:
                    several.append(known[parameter.name])
                else:
                    given[parameter.name] = known[parameter.name]
            yield name, _Call(getattr(room, method), several, given)


def _sends_request(function: Callable[..., Any]) -> bool:
    returns = get_origin(inspect.signature(function).return_annotation)
    return inspect.iscoroutinefunction(function) or returns in (Coroutine, AsyncIterator)


@attrs.frozen
class _Call:
    function: Callable[..., Any]
    several: list[Any]
    given: dict[str, Any]

    @property
    def timeout_s(self) -> float:
        """The call's own timeout, for which it may legitimately wait."""
        return float(self.given.get("timeout_s", 0))

    async def __call__(self) -> Any:
        asked = self.function(*self.several, **self.given)
        if isinstance(asked, AsyncIterator):
            return [answer async for answer in asked]
        return await asked

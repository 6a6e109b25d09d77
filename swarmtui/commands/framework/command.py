"""Defines a command, its parameters and the context it runs in."""

from __future__ import annotations

import enum
import os
import time
from collections.abc import Awaitable, Callable, Mapping
from importlib import import_module
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol

import attrs

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Output
from swarmtui.commands.framework.request_log import RequestLog

if TYPE_CHECKING:
    from swarmtui.client.cluster import Cluster
    from swarmtui.client.status import ClusterStatus
    from swarmtui.commands.framework.effects import Effect, View
    from swarmtui.commands.framework.machine_api import Machine
    from swarmtui.docker_swarm.client import DockerSwarm
    from swarmtui.wire.node_calls import Consistency, Records

Reader = Callable[[str], Any]
"""From the word that was written to the value; raises ValueError with what would be valid."""


class Risk(enum.StrEnum):
    """What an order may do, in rising order."""

    READ = "read"
    CHANGE = "change"  # of wanted state; undone by another order
    FAULT = "fault"  # breaks something on purpose; `undo` and `heal` end it
    DESTROYS = "destroys"  # cannot be undone


class Needs(enum.StrEnum):
    """What must be there before the command runs."""

    NOTHING = "nothing"
    CLUSTER = "cluster"  # a client connected to the cluster


class Completes(enum.StrEnum):
    """What a parameter names: what the palette offers for it."""

    NOTHING = ""
    NODE = "node"
    SERVICE = "service"
    STACK = "stack"
    TARGET = "target"
    TASK = "task"  # or a service, which stands for one
    KEY = "key"
    SECRET = "secret"
    CONFIG = "config"
    FILE = "file"


@attrs.frozen(kw_only=True)
class Parameter:
    """One parameter. Without `flags` it is positional; `rest` takes every word after `--`."""

    name: str
    help: str = ""
    flags: tuple[str, ...] = ()
    is_flag: bool = False
    metavar: str = ""
    reader: Reader | None = None
    default: Any = None
    required: bool = True  # positional parameters only
    repeated: bool = False
    rest: bool = False
    bare: bool = False  # of `rest`: its words need no -- in front, and all that follows is theirs
    is_bytes: bool = False  # may hold what is no UTF-8: its bytes are taken as they are
    completes: Completes = Completes.NOTHING


def positional(
    name: str,
    text: str = "",
    *,
    required: bool = True,
    repeated: bool = False,
    reader: Reader | None = None,
    completes: Completes = Completes.NOTHING,
    metavar: str = "",
    is_bytes: bool = False,
) -> Parameter:
    return Parameter(
        name=name,
        help=text,
        required=required,
        repeated=repeated,
        reader=reader,
        completes=completes,
        metavar=metavar or name.upper(),
        is_bytes=is_bytes,
    )


def option(
    flags: str,
    text: str,
    *,
    metavar: str = "TEXT",
    default: Any = None,
    repeated: bool = False,
    reader: Reader | None = None,
    completes: Completes = Completes.NOTHING,
    name: str = "",
) -> Parameter:
    """`option("-f --filter", …)`; its name is the long flag's unless given."""
    words = tuple(flags.split())
    return Parameter(
        name=name or words[-1].lstrip("-").replace("-", "_"),
        help=text,
        flags=words,
        metavar=metavar,
        default=default,
        repeated=repeated,
        reader=reader,
        completes=completes,
    )


def flag(flags: str, text: str, *, name: str = "") -> Parameter:
    words = tuple(flags.split())
    return Parameter(
        name=name or words[-1].lstrip("-").replace("-", "_"), help=text, flags=words, is_flag=True, default=False
    )


YES = flag("-y --yes", "Do not ask for confirmation")
"""Every command with an `effect` has it, and so does every command that changes a Docker swarm."""


@attrs.frozen
class Arguments:
    """The values of a command's parameters, read by name and type. An option that was not written is None (or its
    default), so that `update` changes only what was asked for."""

    values: Mapping[str, Any]

    def text(self, name: str) -> str:
        value = self.values.get(name)
        return "" if value is None else str(value)

    def texts(self, name: str) -> tuple[str, ...]:
        return tuple(self.values.get(name) or ())

    def flag(self, name: str) -> bool:
        return bool(self.values.get(name))

    def get(self, name: str) -> Any:
        """The value, or None where nothing was written."""
        value = self.values.get(name)
        return None if value == () else value


DUMB_TERMINALS = ("dumb", "unknown")  # what TERM is called where no cursor can be moved


@attrs.frozen
class DockerTarget:
    """The options `--docker CONTEXT` and `--write`."""

    context: str
    may_write: bool = False


@attrs.frozen
class ProjectOptions:
    """The options that select a project: -f, -p, --project-directory and --env-file."""

    files: tuple[str, ...] = ()
    name: str = ""
    directory: str = ""
    env_files: tuple[str, ...] = ()

    @property
    def paths(self) -> tuple[str, ...]:
        """The files, or else the directory, which stands for its default files."""
        return self.files or ((self.directory,) if self.directory else ())


DELETED_DIRECTORY = Path(os.devnull) / "deleted-directory"  # as `Place.start`: no relative path leads to a file


@attrs.frozen
class Place:
    """Where an order was given: which cluster was named, from which directory, with which variables."""

    selector: str | None
    start: Path
    environment: Mapping[str, str]
    is_terminal: bool = False
    docker: DockerTarget | None = None
    project: ProjectOptions = ProjectOptions()

    @property
    def has_screen(self) -> bool:
        """Whether the console can draw there: a shell inside an editor is a terminal, and a dumb one."""
        return self.is_terminal and self.environment.get("TERM", "").lower() not in DUMB_TERMINALS


class StateReader(Protocol):
    """The reads that work on both a local cluster and a Docker swarm."""

    async def records(self, *tables: str, consistency: Consistency, service_id: str, node_id: str) -> Records: ...
    async def status(self) -> ClusterStatus: ...


class FollowUp:
    """What a command leaves to the shell; `follow_ups` has the kinds."""


@attrs.define(kw_only=True)
class Context:
    """What a command has to work with. `found` is the cluster of a command that needs one; `follow_up` is set by a
    command that ends in the console; `interrupted` is what Ctrl-C would leave behind now."""

    out: Output
    place: Place
    machine: Machine
    found: Cluster | None = None
    found_swarm: DockerSwarm | None = None  # replaces `found` with --docker
    swarm_reader: StateReader | None = None
    follow_up: FollowUp | None = None
    interrupted: str = ""
    read_input: Callable[[int], bytes] = lambda limit: b""  # at most so many bytes: it may never end
    confirm: Callable[[str], bool] | None = None  # asks a person; None: nobody is there to be asked
    stays: bool = False  # whoever gave the order stays connected after it, as the console does
    wall: Callable[[], float] = time.time
    request_log: RequestLog = attrs.field(factory=RequestLog)

    @property
    def cluster(self) -> Cluster:
        if self.found is None:
            raise CommandFailed("this command needs a running cluster; start one with: swarmtui up")
        return self.found

    @property
    def state(self) -> StateReader:
        return self.swarm_reader or self.cluster

    @property
    def swarm(self) -> DockerSwarm:
        assert self.found_swarm is not None
        return self.found_swarm


Run = Callable[[Context, Arguments], Awaitable[None]]
QuorumEffect = Callable[["View", Arguments], "Effect"]


def docker_handler(name: str) -> Run:
    """Returns the handler MODULE.FUNCTION of `commands.docker_swarm`, which is imported only when it runs."""
    module, function = name.split(".")

    async def run(context: Context, arguments: Arguments) -> None:
        await getattr(import_module(f"swarmtui.commands.docker_swarm.{module}"), function)(context, arguments)

    return run


@attrs.frozen(kw_only=True)
class Command:
    """One order, by its `name` ("service", "ls").

    `undo` says in words how it is taken back, and `interrupted` what Ctrl-C leaves behind, where the order goes on by
    itself once it has reached the cluster. `effect`, where it may cost the quorum or a last replica, computes what it
    would do from what is known now. `brief`: it reads, or makes one write, and ends; unless it follows what happens, a
    warm process may run it (`cli/warm`). With --docker, `on_docker` runs instead of `run`; a command without it is refused.
    """

    name: tuple[str, ...]
    summary: str
    run: Run
    on_docker: Run | None = None
    parameters: tuple[Parameter, ...] = ()
    detail: str = ""
    risk: Risk = Risk.READ
    undo: str = ""
    interrupted: str = ""
    effect: QuorumEffect | None = None
    brief: bool = False
    needs: Needs = Needs.CLUSTER
    in_console: bool = True  # offered after `:` and in the palette
    examples: tuple[str, ...] = ()
    foreign: Mapping[str, str] = {}  # docker's options that it refuses, and why

    @property
    def words(self) -> str:
        return " ".join(self.name)

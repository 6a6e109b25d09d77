"""Defines a command and its parameters."""

import enum
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import TYPE_CHECKING, Any

from msgspec import Struct

from swarmtui.commands.framework.context import Context

if TYPE_CHECKING:
    from swarmtui.commands.framework.effects import PredictedEffect, TargetView


class Risk(enum.StrEnum):
    """How much harm a command can do, in ascending order."""

    READ = "read"
    CHANGE = "change"  # changes the desired state; another command can undo it
    FAULT = "fault"  # injects a fault, which `undo` or `heal` ends
    DESTROYS = "destroys"  # cannot be undone


class Needs(enum.StrEnum):
    """What a command requires before it can run."""

    NOTHING = "nothing"
    CLUSTER = "cluster"  # a client connected to the cluster


class Completes(enum.StrEnum):
    """The kind of object that a parameter names, which determines its completions."""

    NOTHING = ""
    NODE = "node"
    SERVICE = "service"
    STACK = "stack"
    TARGET = "target"
    TASK = "task"  # a task or a service
    KEY = "key"
    SECRET = "secret"
    CONFIG = "config"
    FILE = "file"


class Parameter[T = Any](Struct, frozen=True, kw_only=True):
    """An option, or a positional parameter if it has no `flags`.

    `reader` parses an argument, or raises ValueError with a message that describes the valid values.
    """

    name: str
    help: str = ""
    flags: tuple[str, ...] = ()
    is_flag: bool = False  # an option that takes no value
    metavar: str = ""
    reader: Callable[[str], T] | None = None
    default: Any = None
    required: bool = True  # positional parameters only
    repeated: bool = False
    rest: bool = False  # takes all arguments after `--`
    bare: bool = False  # whether a `rest` parameter may be given without `--`
    is_bytes: bool = False  # accepts arguments that are not valid UTF-8
    completes: Completes = Completes.NOTHING

    @property
    def value_if_omitted(self) -> Any:
        if self.repeated or self.rest:
            return ()
        if self.reader and isinstance(self.default, str):
            return self.reader(self.default)
        return self.default


def positional[T = Any](
    name: str,
    text: str = "",
    *,
    required: bool = True,
    repeated: bool = False,
    reader: Callable[[str], T] | None = None,
    completes: Completes = Completes.NOTHING,
    metavar: str = "",
    is_bytes: bool = False,
) -> Parameter[T]:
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


def option[T = Any](
    flags: str,
    text: str,
    *,
    metavar: str = "TEXT",
    default: Any = None,
    repeated: bool = False,
    reader: Callable[[str], T] | None = None,
    completes: Completes = Completes.NOTHING,
    name: str = "",
) -> Parameter[T]:
    """Define an option, as in `option("-f --filter", …)`. `name` defaults to the long flag."""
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


def flag(flags: str, text: str, *, name: str = "") -> Parameter[bool]:
    """Define an option that takes no value, as in `flag("-q --quiet", …)`. `name` defaults to the long flag."""
    words = tuple(flags.split())
    return Parameter(
        name=name or words[-1].lstrip("-").replace("-", "_"), help=text, flags=words, is_flag=True, default=False
    )


YES = flag("-y --yes", "Do not ask for confirmation")
"""Accepted by every command that has an `effect` or changes a Docker swarm."""


class UndeclaredArgument(LookupError):
    """A command read a parameter that it does not declare. This is a bug, such as a misspelt name."""


class Arguments(Struct, frozen=True):
    """The parsed values of a command's parameters, by name.

    An omitted option is None or its default, so that `update` changes only the fields that the user specified.
    Reading a parameter that the command does not declare raises UndeclaredArgument.
    """

    values: Mapping[str, Any]
    words: tuple[str, ...] = ()  # as typed after the command's name, for advice that repeats them (`typed_words`)
    global_words: tuple[str, ...] = ()  # as typed before it

    @classmethod
    def of(cls, parameters: Iterable[Parameter], **values: Any) -> Arguments:
        """Return the arguments of a command line that sets only the parameters in `values`."""
        defaults = {parameter.name: parameter.value_if_omitted for parameter in parameters}
        if undeclared := values.keys() - defaults.keys():
            raise UndeclaredArgument(f"the command declares no parameter {min(undeclared)!r}")
        return cls(defaults | values)

    def get_text(self, name: str) -> str:
        """Return the value as a string, or "". Use the `get_*` methods when no `Parameter` object is available."""
        value = self._read(name)
        return "" if value is None else str(value)

    def get_texts(self, name: str) -> tuple[str, ...]:
        return tuple(self._read(name) or ())

    def get_flag(self, name: str) -> bool:
        return bool(self._read(name))

    def get[T](self, parameter: Parameter[T]) -> T | None:
        """Return the value, or None if the parameter was omitted."""
        value: T | None = self._read(parameter.name)
        return value

    def value[T](self, parameter: Parameter[T]) -> T:
        """Return the value of a parameter that is required or has a default."""
        value: T = self._read(parameter.name)
        return value

    def repeated[T](self, parameter: Parameter[T]) -> tuple[T, ...]:
        return tuple(self._read(parameter.name) or ())

    def by_name(self, name: str) -> Any:
        """Return the untyped value, or None if it was omitted, for code that takes option names from a table."""
        value = self._read(name)
        return None if value == () else value

    def if_declared[T = Any](self, parameter: Parameter[T] | str) -> T | None:
        """Return the value, or None if it was omitted or is not declared, for code that several commands share."""
        name = parameter if isinstance(parameter, str) else parameter.name
        return self.by_name(name) if name in self.values else None

    def _read(self, name: str) -> Any:
        if name not in self.values:
            raise UndeclaredArgument(f"the command declares no parameter {name!r}")
        return self.values[name]


Run = Callable[[Context, Arguments], Awaitable[None]]
QuorumEffect = Callable[["TargetView", Arguments], "PredictedEffect"]


class Command(Struct, frozen=True, kw_only=True):
    """The definition of a command, with a `name` such as ("service", "ls").

    `undo` tells the user how to revert the command. `interrupted` is printed after Ctrl-C if the work continues in the
    cluster. `effect` predicts the loss of the quorum or of a service's last replica. `brief` marks a command that only
    reads or makes one write; the warm process (`cli.warm_rules`) may run it unless it follows a stream. With --docker,
    `on_docker` runs instead of `run`; a command without `on_docker` is refused.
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
    in_console: bool = True  # offered on the console's `:` line and in its palette
    examples: tuple[str, ...] = ()
    foreign: Mapping[str, str] = {}  # unsupported Docker options, each with the reason

    @property
    def words(self) -> str:
        return " ".join(self.name)

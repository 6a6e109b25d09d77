"""Loads a student's file, and says plainly why it does not load."""

import inspect
import sys
from collections.abc import Iterator
from importlib.machinery import ModuleSpec, SourceFileLoader
from importlib.util import module_from_spec
from pathlib import Path
from types import CodeType, ModuleType

from swarmtui.lab.kit import Node, ServiceNode, SnapshotNode
from swarmtui.lab.student.failures import CodeLine, Failed, FailureKind
from swarmtui.lab.student.supervision import HANDLER_TICKS_MAX, LOADING_TICKS_MAX, Supervisor
from swarmtui.parsing.suggestions import did_you_mean
from swarmtui.parsing.user_files import read_user_file
from swarmtui.util.screen_text import one_line

MODULE_NAME = "student_raft"
HANDLERS = tuple(name for name in dir(SnapshotNode) if name.startswith("on_"))
BASE_CLASSES = (SnapshotNode, ServiceNode, Node)  # each is a subclass of the next


class Program:
    """A student's file, loaded. Raises Failed if it does not load.

    `raft` is its class, and `base` the kit's class that it extends.
    """

    def __init__(self, supervisor: Supervisor) -> None:
        self.supervisor = supervisor
        self._code = _compile(supervisor.path)
        self.module = self._execute()
        self.raft = _find_class(self.module)
        self.base = next(base for base in BASE_CLASSES if issubclass(self.raft, base))
        for name in HANDLERS:
            if hasattr(self.base, name):
                _check_handler(self.raft, name)
        self._initial_variables = self._describe_shared_variables()
        self._changed_variables: list[str] = []

    def separate_class(self) -> type[Node]:
        """Execute the file again, and return a class that shares no variables with the others."""
        return _find_class(self._execute())

    def changed_shared_variables(self) -> list[str]:
        """Return the names of the variables outside the nodes that have changed since the file was loaded."""
        if not self._changed_variables:  # one of them may be a growing list, which is slow to describe again
            variables = self._describe_shared_variables()
            changed = [name for name, text in variables.items() if self._initial_variables.get(name) != text]
            self._changed_variables = changed
        return self._changed_variables

    def _describe_shared_variables(self) -> dict[str, str]:
        try:
            return self.supervisor.call("repr", lambda: dict(_shared_variables(self.module)))
        except Failed:  # a faulty __repr__ is no mistake in Raft
            return {}

    def _execute(self) -> ModuleType:
        path = self.supervisor.path
        module = module_from_spec(ModuleSpec(MODULE_NAME, SourceFileLoader(MODULE_NAME, path)))
        module.__file__ = path
        sys.modules[MODULE_NAME] = module  # `dataclasses` looks for a class's module there
        self.supervisor.ticks_max = LOADING_TICKS_MAX
        try:
            self.supervisor.call("The file", exec, self._code, vars(module))
        except Failed as error:
            raise Failed(FailureKind.DOES_NOT_LOAD, error.failure.detail, error.failure.traceback) from None
        finally:
            self.supervisor.ticks_max = HANDLER_TICKS_MAX
        return module


def _compile(path: str) -> CodeType:
    try:
        return compile(read_user_file(Path(path)), path, "exec", dont_inherit=True)
    except FileNotFoundError:
        raise Failed(
            FailureKind.DOES_NOT_LOAD, "There is no such file. Create it with: swarmtui lab new FILE"
        ) from None
    except OSError as error:
        raise Failed(FailureKind.DOES_NOT_LOAD, f"The file cannot be read: {error.strerror}.") from None
    except SyntaxError as error:
        lines = (CodeLine(error.lineno, "<module>", one_line((error.text or "").strip())),) if error.lineno else ()
        raise Failed(FailureKind.DOES_NOT_LOAD, f"{type(error).__name__}: {error.msg}", lines) from None


def _find_class(module: ModuleType) -> type[Node]:
    raft = vars(module).get("Raft")
    if not isinstance(raft, type):
        raise Failed(FailureKind.DOES_NOT_LOAD, "The file has no class Raft. Define it as: class Raft(Node)")
    if not issubclass(raft, Node):
        raise Failed(FailureKind.DOES_NOT_LOAD, "Raft is not a subclass of the kit's Node. Write: class Raft(Node)")
    return raft


def _check_handler(raft: type[Node], name: str) -> None:
    """Refuse a handler that the lab could not call. One that is missing is reported when a stage needs it."""
    handler = getattr(raft, name)
    parameters = list(inspect.signature(getattr(SnapshotNode, name)).parameters)
    definition = f"def {name}({', '.join(parameters)})"
    if inspect.iscoroutinefunction(handler) or inspect.isgeneratorfunction(handler):
        raise Failed(FailureKind.DOES_NOT_LOAD, f"{name} may not use async or yield. Write: {definition}")
    if not inspect.isfunction(handler):
        return
    try:
        inspect.signature(handler, follow_wrapped=False).bind(*parameters)
    except TypeError:
        raise Failed(FailureKind.DOES_NOT_LOAD, f"{name} has the wrong parameters. Write: {definition}") from None


def missing_handler_advice(raft: type[Node], module: ModuleType, name: str) -> str:
    """Say why the class may lack the handler `name`, or return "" if it has it or there is no sign of a cause."""
    if getattr(raft, name) is not getattr(SnapshotNode, name):
        return ""
    if name in vars(module):
        return f"{name} is outside the class Raft, so indent it."
    for own_name in sorted(vars(raft).keys() - set(HANDLERS)):
        if did_you_mean(own_name, [name]):
            return f"If {own_name} is meant to be {name}, rename it."
    return ""


def _shared_variables(module: ModuleType) -> Iterator[tuple[str, str]]:
    """Yield the name and a description of each global, class attribute and default argument."""
    for name, value in list(vars(module).items()):
        if isinstance(value, type) and value.__module__ == MODULE_NAME:
            for attribute, member in list(vars(value).items()):
                yield from _describe_variable(f"{name}.{attribute}", member)
        else:
            yield from _describe_variable(name, value)


def _describe_variable(name: str, value: object) -> Iterator[tuple[str, str]]:
    if name.endswith("__") or isinstance(value, type | ModuleType):
        return
    if inspect.isfunction(value):
        yield f"a default argument of {name}", repr((value.__defaults__, value.__kwdefaults__))
    else:
        yield name, repr((value, getattr(value, "__dict__", None)))

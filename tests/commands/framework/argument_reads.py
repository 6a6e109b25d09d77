"""Finds every argument that a command's code can read, on any path, without running it.

The search starts at a function and follows each call that is given its `arguments`. A name is worked out from literals,
module constants, loops over them and the values that callers pass. A name that cannot be worked out is UNKNOWN.
"""

import ast
import inspect
import itertools
import re
import textwrap
from annotationlib import Format
from collections.abc import Callable, Iterator, Mapping
from functools import cache, partial
from importlib import import_module
from typing import Any, NamedTuple

from swarmtui.commands.cluster.query.views import TableSnapshot
from swarmtui.commands.framework.command import Arguments, Parameter

VARIABLE = "arguments"  # the name of every parameter that takes an `Arguments`
READERS = {name for name, member in vars(Arguments).items() if inspect.isfunction(member) and name[0] != "_"}
UNKNOWN = "<unknown>"
METHODS = {"row_format": [TableSnapshot.row_format]}  # called on an object whose class the search cannot tell

Bindings = dict[str, list[Any]]
"""The values that each local variable can have. The list is empty if they are not known."""


class Read(NamedTuple):
    name: str
    function: str
    is_optional: bool  # read with `if_declared`


def find_reads(function: Callable[..., Any], given: Bindings | None = None, path: tuple[Any, ...] = ()) -> set[Read]:
    given = dict(given or {})
    while isinstance(function, partial):
        names = _parameters(function.func)
        given |= {
            name: [value] for name, value in (*zip(names, function.args, strict=False), *function.keywords.items())
        }
        function = function.func
    if function in path or not getattr(function, "__module__", "").startswith("swarmtui."):
        return set()
    if inspect.isclass(function):
        if re.search(rf"\.{VARIABLE}\b|= {VARIABLE}$|^    _?{VARIABLE}: ", inspect.getsource(function), re.MULTILINE):
            return {Read(UNKNOWN, function.__qualname__, False)}  # an object that keeps them is not followed
        function = function.__init__
    return set(_Function(function, given, (*path, function)).reads())


def _parameters(function: Callable[..., Any]) -> Mapping[str, inspect.Parameter]:
    # An annotation may have a name that only type checkers import.
    return inspect.signature(function, annotation_format=Format.FORWARDREF).parameters


@cache
def _parse(code: Any) -> ast.AST:
    return ast.parse(textwrap.dedent(inspect.getsource(code)))


class _Function:
    def __init__(self, function: Any, given: Bindings, path: tuple[Any, ...]) -> None:
        self._name, self._tree, self._path = function.__qualname__, _parse(function.__code__), path
        self._constants = {**function.__globals__, **inspect.getclosurevars(function).nonlocals}
        parameters = _parameters(function).values()
        self._locals = {one.name: [] if one.default is one.empty else [one.default] for one in parameters} | given
        if inspect.ismethod(function):
            self._constants["cls"] = function.__self__

    def reads(self) -> Iterator[Read]:
        yield from self._visit(self._tree)

    def _visit(self, node: ast.AST) -> Iterator[Read]:
        match node:
            case ast.ImportFrom(module=str(module)):
                for alias in node.names:
                    self._constants[alias.asname or alias.name] = _import(module, alias.name)
            case ast.Assign(targets=[target]):
                yield from self._visit(node.value)
                self._bind(target, self._values(node.value))
                return
            case ast.For():
                self._bind_each(node.target, node.iter)
            case ast.ListComp() | ast.SetComp() | ast.DictComp() | ast.GeneratorExp():
                for loop in node.generators:
                    self._bind_each(loop.target, loop.iter)
            case ast.Call(func=ast.Attribute(value=ast.Name("arguments"), attr=reader)) if reader in READERS:
                for value in self._values(node.args[0]) or [UNKNOWN]:
                    name = value.name if isinstance(value, Parameter) else value
                    yield Read(name, self._name, reader == "if_declared")
            case ast.Call() if any(_is_arguments(one) for one in (*node.args, *(one.value for one in node.keywords))):
                yield from self._follow(node)
        for child in ast.iter_child_nodes(node):
            yield from self._visit(child)

    def _follow(self, call: ast.Call) -> Iterator[Read]:
        callee, values = call.func, call.args
        if self._values(callee) == [partial]:
            callee, *values = values
        functions = self._values(callee) or METHODS.get(getattr(callee, "attr", ""), [])
        if not functions:
            yield Read(UNKNOWN, f"{self._name}: {ast.unparse(callee)}", False)
        for function in functions:
            parameters = _parameters(function)
            given = {name: self._values(value) for name, value in zip(parameters, values, strict=False)}
            named = {one.arg: self._values(one.value) for one in call.keywords if one.arg}
            for name, parameter in parameters.items():
                if parameter.kind is parameter.VAR_KEYWORD:
                    given[name] = [{key: found[0] for key, found in named.items() if found}]
            yield from find_reads(function, given | named, self._path)

    def _bind_each(self, target: ast.expr, iterable: ast.expr) -> None:
        self._bind(target, [item for found in self._values(iterable) for item in found])

    def _bind(self, target: ast.expr, values: list[Any]) -> None:
        if isinstance(target, ast.Name):
            self._locals[target.id] = values
        elif isinstance(target, ast.Tuple):
            for position, part in enumerate(target.elts):
                self._bind(part, [value[position] for value in values])

    def _values(self, expression: ast.expr) -> list[Any]:
        """Return the values that an expression can have. Of calls, only those that list a table are evaluated."""
        if isinstance(expression, ast.IfExp):
            return self._values(expression.body) + self._values(expression.orelse)
        nodes = list(ast.walk(expression))
        if any(isinstance(node, ast.Await | ast.NamedExpr) or _has_effects(node) for node in nodes):
            return []
        used = sorted({node.id for node in nodes if isinstance(node, ast.Name)} & self._locals.keys())
        try:
            code = compile(ast.Expression(expression), self._name, "eval")
            choices = itertools.product(*(self._locals[name] for name in used))
            return [eval(code, self._constants | dict(zip(used, choice, strict=True))) for choice in choices]
        except Exception:  # it depends on more than constants
            return []


def _has_effects(node: ast.AST) -> bool:
    return isinstance(node, ast.Call) and getattr(node.func, "attr", "") not in ("items", "values", "fields_dict")


def _is_arguments(node: ast.expr) -> bool:
    return isinstance(node, ast.Name) and node.id == VARIABLE


def _import(module: str, name: str) -> Any:
    found = import_module(module)
    return getattr(found, name) if hasattr(found, name) else import_module(f"{module}.{name}")

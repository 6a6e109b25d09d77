"""Textual reads a callback's signature, which evaluates its annotations. One that raises would crash the console."""

import importlib
import inspect
import pkgutil
from collections.abc import Iterator

import swarmtui.console


def functions_of(module_name: str) -> Iterator:
    module = importlib.import_module(module_name)
    own = [value for value in vars(module).values() if getattr(value, "__module__", None) == module_name]
    members = [*vars(value).values() for value in own if inspect.isclass(value)]
    return filter(inspect.isfunction, [*own, *members])


def test_every_signature_can_be_read() -> None:
    problems = []
    for module in pkgutil.walk_packages(swarmtui.console.__path__, "swarmtui.console."):
        for function in functions_of(module.name):
            try:
                inspect.signature(function)
            except (NameError, TypeError) as error:
                problems.append(f"{module.name}.{function.__qualname__}: {error}")
    assert problems == []

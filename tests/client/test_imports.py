"""The client's modules have no import cycle, even counting late and type-checking imports."""

import ast
from graphlib import TopologicalSorter
from pathlib import Path

import pytest

import swarmtui.client

pytestmark = pytest.mark.slow

PACKAGE = "swarmtui.client"


def imported(module: Path) -> set[str]:
    """Return the client modules that a module imports anywhere."""
    found = set()
    for step in ast.walk(ast.parse(module.read_text())):
        if isinstance(step, ast.ImportFrom) and step.module is not None:
            names = [step.module, *(f"{step.module}.{name.name}" for name in step.names)]
        elif isinstance(step, ast.Import):
            names = [name.name for name in step.names]
        else:
            continue
        found.update(name.removeprefix(f"{PACKAGE}.") for name in names if name.startswith(f"{PACKAGE}."))
    return found


def test_the_clients_modules_have_no_import_cycle():
    root = Path(swarmtui.client.__file__).parent
    modules = {".".join(path.relative_to(root).with_suffix("").parts): path for path in root.rglob("*.py")}
    graph = {name: imported(path) & modules.keys() for name, path in modules.items()}
    assert graph["cluster"] > {"kv", "services", "routing.connections"}
    assert list(TopologicalSorter(graph).static_order())  # raises CycleError, which names the cycle

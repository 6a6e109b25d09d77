"""Modules of the client build on each other in one direction, also where only a type checker or a function imports."""

import ast
from graphlib import TopologicalSorter
from pathlib import Path

import swarmtui.client

PACKAGE = "swarmtui.client"


def imported(module: Path) -> set[str]:
    """The modules of the client that this one names in any import."""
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


def test_no_module_of_the_client_imports_itself_by_way_of_others():
    modules = {path.stem: path for path in Path(swarmtui.client.__file__).parent.glob("*.py")}
    graph = {name: imported(path) & modules.keys() for name, path in modules.items()}
    assert graph["cluster"] > {"kv", "services"}
    assert list(TopologicalSorter(graph).static_order())  # raises CycleError with the way around

"""`python -m tests.system.docs.python_page` updates the signatures in the Python reference from the client's source."""

import ast
import inspect
import re
import tempfile
import textwrap
from collections.abc import Callable
from operator import attrgetter
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import trio

import swarmtui
from tests.system.promises.released import FORMAT_1

PAGE = Path(__file__).parents[3] / "docs/reference/python.md"
SIGNATURE = re.compile(r"(?<=^- `)(?:await )?([\w.]+)\([^`]*", re.MULTILINE)


def signature(name: str, function: Callable[..., Any]) -> str:
    """Return the signature as written in the source, with numeric constants replaced by their values."""
    (definition,) = ast.parse(textwrap.dedent(inspect.getsource(function))).body
    parameters = re.sub(r"^self(, )?", "", ast.unparse(definition.args))
    numbers = {key: value for key, value in function.__globals__.items() if isinstance(value, int | float)}
    parameters = re.sub(r"=(\w*)", lambda default: f" = {numbers.get(default[1], default[1])}", parameters)
    prefix = "await " if inspect.iscoroutinefunction(function) else ""
    result = ast.unparse(definition.returns).removeprefix("builtins.")
    return f"{prefix}{name}({parameters}) -> {result}"


async def page() -> str:
    with tempfile.TemporaryDirectory() as directory:
        files = FORMAT_1.unpack(Path(directory), "ca/", "cluster.json", "admin.pem")
        async with swarmtui.connect(files) as cluster:
            names = SimpleNamespace(swarmtui=swarmtui, cluster=cluster)
            return SIGNATURE.sub(lambda found: signature(found[1], attrgetter(found[1])(names)), PAGE.read_text())


if __name__ == "__main__":
    PAGE.write_text(trio.run(page))

"""Finds the reasons that the source of the Raft core gives."""

import ast
from pathlib import Path

import swarmtui.raft

PACKAGE = Path(swarmtui.raft.__file__).parent


def why_calls() -> list[tuple[str, str, set[str]]]:
    """Return the location, name and operand names of each `Why(...)` call in the package."""
    found = []
    for path in sorted(PACKAGE.glob("*.py")):
        for call in ast.walk(ast.parse(path.read_text())):
            if isinstance(call, ast.Call) and getattr(call.func, "id", "") == "Why":
                name = call.args[0]
                if path.name == "reasons.py" and isinstance(name, ast.Name):
                    continue  # a reason received from a peer
                assert isinstance(name, ast.Constant), f"{path.name}:{call.lineno} makes up a name"
                operands = {keyword.arg for keyword in call.keywords if keyword.arg}
                found.append((f"{path.name}:{call.lineno}", name.value, operands))
    return found

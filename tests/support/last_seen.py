"""Says why a condition is false, much as pytest does for an `assert`.

`lambda: len(cluster.running("web")) == 3` only returns False. So after a timeout it is called once more, and then the
operands of its expression are evaluated, each by itself.
"""

import ast
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from types import FrameType

TESTS = str(Path(__file__).parents[1])
FUNCTIONS_SHOWN = 3  # the condition, and the functions that it called last
VALUE_LENGTH_MAX = 2000
SUMMARIES = ("all", "any", "bool", "len", "sum")  # their argument says more than their result


def last_seen(condition: Callable[[], object]) -> str:
    """Call the condition, and describe its result and the values that led to it."""
    returns: list[tuple[FrameType, dict[str, object]]] = []

    def record_return(frame: FrameType, event: str, result: object) -> None:
        is_ours = frame.f_code.co_filename.startswith(TESTS) and frame.f_code.co_name != "<genexpr>"
        if event == "return" and is_ours and (result is False or frame.f_back.f_code is last_seen.__code__):
            returns.append((frame, frame.f_globals | dict(frame.f_locals)))

    earlier_profiler = sys.getprofile()
    sys.setprofile(record_return)
    try:
        result = condition()
    finally:
        sys.setprofile(earlier_profiler)
    lines = [f"last seen: {result!r}"]
    for frame, variables in reversed(returns[-FUNCTIONS_SHOWN:]):
        for expression in _returned_expressions(frame):
            lines += [_describe(operand, variables) for operand in _operands(expression)]
    return "\n  ".join(dict.fromkeys(lines))


def _returned_expressions(frame: FrameType) -> Iterator[ast.expr]:
    code = frame.f_code
    for node in ast.walk(ast.parse(Path(code.co_filename).read_bytes())):
        if code.co_name == "<lambda>":
            if isinstance(node, ast.Lambda) and node.lineno == code.co_firstlineno:
                yield node.body
        elif isinstance(node, ast.Return) and node.value and node.lineno <= frame.f_lineno <= node.end_lineno:
            yield node.value


def _operands(expression: ast.expr) -> Iterator[ast.expr]:
    match expression:
        case ast.Constant():
            parts = []
        case ast.Compare(left=left, comparators=others):
            parts = [left, *others]
        case ast.BoolOp(values=values):
            parts = values
        case ast.IfExp(test=test, body=body):
            parts = [test, body]
        case ast.UnaryOp(op=ast.Not(), operand=operand):
            parts = [operand]
        case ast.Call(func=ast.Name(id=name), args=[argument]) if name in SUMMARIES:
            parts = [argument]
        case ast.Call(func=ast.Name(id="map" | "filter"), args=[_, items]):
            parts = [items]
        case ast.Call(func=ast.Attribute(value=subject, attr="startswith" | "endswith" | "count" | "exists")):
            parts = [subject]
        case ast.GeneratorExp(generators=[first, *_]) | ast.ListComp(generators=[first, *_]):
            parts = [first.iter]
        case _:
            yield expression
            return
    for part in parts:
        yield from _operands(part)


def _describe(operand: ast.expr, variables: dict[str, object]) -> str:
    source = ast.unparse(operand)
    try:
        return f"{source} is {repr(eval(source, variables))[:VALUE_LENGTH_MAX]}"
    except Exception as error:  # `and` may have guarded it
        return f"{source} raises {error!r}"

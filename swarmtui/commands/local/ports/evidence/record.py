"""One reason to refuse a start, and the choice of those that are reported."""

from collections.abc import Sequence

from msgspec import Struct

from swarmtui.commands.local.ports.problems import PortProblem


class Evidence(Struct, frozen=True):
    service: str  # the one that the callers mean to reach, or "" if unknown; `--scale NAME=0` excuses the problem
    problem: PortProblem
    may_lack_variables: bool = False  # a `.env` might have led the callers elsewhere


def problems_to_report(found: Sequence[Evidence], env_file_problem: PortProblem | None) -> list[PortProblem]:
    """A missing `.env` is reported in place of the problems that it may have caused."""
    if env_file_problem is None or not any(evidence.may_lack_variables for evidence in found):
        return [evidence.problem for evidence in found]
    unrelated = [evidence.problem for evidence in found if not evidence.may_lack_variables]
    return [env_file_problem, *unrelated]

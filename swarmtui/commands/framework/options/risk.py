"""The option with which an operator overrules a refusal that protects a Docker swarm."""

from typing import NamedTuple

from swarmtui.commands.framework.command import flag

ACCEPT_RISK = flag(
    "--accept-risk", "For a Docker swarm: turn refusals about data, variables, restrictions and updates into warnings"
)


class Hazard(NamedTuple):
    """A reason to refuse a change, unless the operator accepts the risk. `advice` says how to avoid it."""

    problem: str
    advice: str

    @property
    def refusal(self) -> str:
        return f"{self.problem}; {self.advice}; or go ahead with {ACCEPT_RISK.flags[0]}"

"""Describes a leader that has lost its majority, until the other managers elect a new one."""

from __future__ import annotations

import math

import attrs


@attrs.frozen
class MinorityLeader:
    """A leader that reaches only `reached` of the `voters`, including itself.

    `elects_in_s` has the shortest and longest time left on the other managers' election timers, or None if unknown.
    """

    name: str
    reached: int
    voters: int
    is_cut_off: bool
    elects_in_s: tuple[float, float] | None

    @property
    def sentence(self) -> str:
        """The state in words, such as `n5 is in the minority: it cannot commit`."""
        if self.is_cut_off:
            return f"{self.name} is in the minority: it cannot commit"
        return f"{self.name} reaches {self.reached} of {self.voters} managers: it cannot commit"

    @property
    def outlook(self) -> str:
        """The forecast in words, such as `election expected in 2 to 4 s`."""
        if self.elects_in_s is None:
            return "election expected"
        soonest, latest = self.elects_in_s
        low, high = int(soonest), math.ceil(latest)
        if high <= 1:
            return "election expected within a second"
        return f"election expected {f'in {low} to {high}' if low else f'within {high}'} s"

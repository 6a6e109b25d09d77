"""Majority arithmetic for simple and joint configurations.

`Quorum.majority_value` serves three purposes. Given each matchIndex it returns the index stored on a majority, given
read rounds the latest confirmed round, and given reply times the last contact with a majority. The tests compare it
with a naive implementation (see openraft#1802).
"""

import enum
from collections.abc import Collection, Mapping

import attrs


class Tally(enum.Enum):
    WON = "won"
    LOST = "lost"
    PENDING = "pending"


def majority(voters: int) -> int:
    """Return the size of a majority: 2 of 3, 3 of 4, 3 of 5."""
    return voters // 2 + 1


@attrs.frozen
class Quorum:
    """A set of voters. In a joint configuration, decisions also need a majority of `outgoing` (section 6)."""

    voters: tuple[str, ...]
    outgoing: tuple[str, ...] = ()

    @property
    def voter_sets(self) -> tuple[tuple[str, ...], ...]:
        return (self.voters, self.outgoing) if self.outgoing else (self.voters,)

    def count_text(self, ids: Collection[str]) -> str:
        """Format how many voters of each set are in `ids`: `2 of 5`, or `1 of 3 and 2 of 5`."""
        return " and ".join(f"{sum(id in ids for id in half)} of {len(half)}" for half in self.voter_sets)

    @property
    def majority_text(self) -> str:
        """The size of a majority as text: `3`, or `2 and 3` in a joint configuration."""
        return " and ".join(str(majority(len(half))) for half in self.voter_sets)

    def majority_value[Number: (int, float)](self, values: Mapping[str, Number], default: Number) -> Number:
        """Return the highest value that a majority of each voter set has reached. Missing voters have `default`."""
        value = _majority_value(self.voters, values, default)
        return min(value, _majority_value(self.outgoing, values, default)) if self.outgoing else value

    def is_reached_by(self, ids: Collection[str]) -> bool:
        """Return whether `ids` includes a majority of `voters` and, in a joint configuration, of `outgoing`."""
        return _has_majority(self.voters, ids) and (not self.outgoing or _has_majority(self.outgoing, ids))

    def tally(self, votes: Mapping[str, bool]) -> Tally:
        """Return whether an election is won, lost or pending. Votes from non-voters are ignored."""
        outcomes = {_tally(half, votes) for half in self.voter_sets}
        if Tally.LOST in outcomes:
            return Tally.LOST
        return Tally.PENDING if Tally.PENDING in outcomes else Tally.WON


def _majority_value[Number: (int, float)](
    ids: tuple[str, ...], values: Mapping[str, Number], default: Number
) -> Number:
    ranked = sorted([values.get(id, default) for id in ids], reverse=True)
    return ranked[len(ids) // 2]


def _has_majority(voters: tuple[str, ...], ids: Collection[str]) -> bool:
    return sum([id in ids for id in voters]) >= majority(len(voters))


def _tally(ids: tuple[str, ...], votes: Mapping[str, bool]) -> Tally:
    granted = sum(votes.get(id) is True for id in ids)
    refused = sum(votes.get(id) is False for id in ids)
    needed = majority(len(ids))
    if granted >= needed:
        return Tally.WON
    return Tally.LOST if len(ids) - refused < needed else Tally.PENDING

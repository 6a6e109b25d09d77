"""Generates the cases. Steps name nodes by their role before the first fault: L, F1, F2, … and W1, W2, …"""

import random
import shlex
from collections.abc import Iterator, Mapping
from functools import cache
from itertools import combinations, permutations

import attrs

from swarmtui.project.timing_profiles import PROFILES

Fault = tuple[str, ...]
"""A command and its nodes."""

ONE_WAY = "cut --one-way"
NODE_FAULTS = ("kill", "pause", "partition")


@attrs.frozen
class Case:
    """`steps` are fault commands, `heal` and `wait SECONDS`. `first` is a command that runs before roles are named."""

    steps: tuple[str, ...]
    managers: int = 5
    workers: int = 2
    timing: str = "fast"
    first: str = ""
    seed: int = 1

    def __str__(self) -> str:
        """Return the arguments with which `python -m tests.system.virtual` repeats this case."""
        words = ["--seed", str(self.seed)]
        for field in attrs.fields(Case)[1:-1]:
            if getattr(self, field.name) != field.default:
                words += [f"--{field.name}", str(getattr(self, field.name))]
        return shlex.join([*words, *self.steps])


def followers_of(managers: int) -> list[str]:
    return [f"F{number}" for number in range(1, managers)]


def workers_of(count: int) -> list[str]:
    return [f"W{number}" for number in range(1, count + 1)]


def single_faults(roles: list[str]) -> list[Fault]:
    faults = [(kind, role) for kind in NODE_FAULTS for role in roles]
    faults += [("cut", *ends) for ends in combinations(sorted(roles), 2)]
    faults += [(ONE_WAY, *ends) for ends in permutations(roles, 2)]
    return faults


def _renamed(fault: Fault, names: Mapping[str, str]) -> Fault:
    kind, *roles = fault
    roles = [names.get(role, role) for role in roles]
    if kind != ONE_WAY:
        roles.sort()
    return (kind, *roles)


@cache
def fault_pairs() -> list[tuple[Fault, ...]]:
    """Return every pair of faults on five managers and two workers, but for renaming the followers or the workers.

    Two nodes that are partitioned off together count as a pair too.
    """
    followers = followers_of(5)
    workers = workers_of(2)
    roles = ["L", *followers, *workers]
    renamings = [
        dict(zip([*followers, *workers], [*other_followers, *other_workers], strict=True))
        for other_followers in permutations(followers)
        for other_workers in permutations(workers)
    ]
    together = [(("partition", *group),) for group in combinations(sorted(roles), 2)]
    seen = set()
    pairs = []
    for pair in [*combinations(single_faults(roles), 2), *together]:
        if frozenset(pair) not in seen:
            pairs.append(pair)
            seen.update(frozenset(_renamed(fault, names) for fault in pair) for names in renamings)
    return pairs


def _steps(faults: list[Fault], timing: str, chance: random.Random) -> tuple[str, ...]:
    """Return the faults as steps. Half of them strike while the cluster is recovering from the one before."""
    steps = [" ".join(faults[0])]
    for fault in faults[1:]:
        if chance.random() < 0.5:
            steps.append(f"wait {chance.uniform(0, 1.5 * PROFILES[timing].node_timeout_s):.2f}")
        steps.append(" ".join(fault))
    return tuple(steps)


def pair_cases(seed: int, timing: str = "fast") -> Iterator[Case]:
    """Yield every pair, with and without an earlier change of leader. The seed decides order and delay."""
    chance = random.Random(seed)
    for pair in fault_pairs():
        for first in ("", "restart leader"):
            faults = chance.sample(pair, len(pair))
            yield Case(_steps(faults, timing, chance), timing=timing, first=first, seed=chance.randrange(10_000))


def random_case(seed: int) -> Case:
    """Return up to six faults on a cluster of any size and timing. They may cost the quorum."""
    chance = random.Random(seed)
    (managers,) = chance.choices((3, 4, 5, 7, 15), weights=(8, 2, 8, 4, 1))
    timing = chance.choice(list(PROFILES))
    roles = ["L", *followers_of(managers), *workers_of(2)]
    faults = []
    for _ in range(chance.randint(1, 6)):
        kind = chance.choice([*NODE_FAULTS, "cut", ONE_WAY, "heal"])
        count = {"heal": 0, "cut": 2, ONE_WAY: 2}.get(kind, chance.randint(1, managers // 2))
        victims = chance.sample(roles, count)
        if victims and "L" not in victims and chance.random() < 0.3:
            victims[0] = "L"
        faults.append((kind, *victims))
    first = chance.choice(("", "restart leader"))
    return Case(_steps(faults, timing, chance), managers, timing=timing, first=first, seed=seed)

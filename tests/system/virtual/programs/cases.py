"""The factors of a case, and the ways to combine them."""

import itertools
import random
from collections.abc import Iterator

import attrs

FACTORS = {
    "program": (
        "stays-up",
        "exits-0",
        "fails-at-once",
        "fails-soon",
        "fails-late",
        "fails-once",
        "never-healthy",
        "turns-unhealthy",
        "cannot-start",
        "unplaceable",
    ),
    "then": ("repeat", "fix", "rollback", "scale", "drain", "kill-leader"),
    "restart": ("any", "on-failure", "none", "any-twice", "on-failure-in-window"),
    "mode": ("replicated", "global", "replicated-job", "global-job"),
    "command": ("up", "update", "deploy"),
    "action": ("pause", "rollback", "continue"),
    "parallelism": ("1", "2", "0"),
    "order": ("stop-first", "start-first"),
    "ratio": ("0", "0.4"),
    "check": ("unchecked", "checked"),
    "stage": ("update", "create"),
}
UPDATE_FACTORS = frozenset({"action", "parallelism", "order", "ratio"})
CANDIDATES = 1000  # the number of random cases from which the cover is chosen

Pair = tuple[tuple[str, str], tuple[str, str]]


@attrs.frozen(kw_only=True)
class Case:
    """A service gets `program` from `command`, in its first version or in an update. `then` is what follows."""

    program: str
    then: str = "fix"
    restart: str = "any"
    mode: str = "replicated"
    command: str = "update"
    action: str = "pause"
    parallelism: str = "1"
    order: str = "stop-first"
    ratio: str = "0"
    check: str = "unchecked"
    stage: str = "update"
    seed: int = attrs.field(default=1, converter=int)

    @property
    def is_job(self) -> bool:
        return self.mode.endswith("job")

    @property
    def is_global(self) -> bool:
        return self.mode.startswith("global")

    @property
    def has_check(self) -> bool:
        return self.check == "checked" or self.program in ("never-healthy", "turns-unhealthy")

    @property
    def pairs(self) -> set[Pair]:
        """The pairs of values that this case tries. The update's settings count only if there is a rolling update."""
        has_update = self.stage == "update" and not self.is_job
        names = [name for name in FACTORS if has_update or name not in UPDATE_FACTORS]
        values = [(name, getattr(self, name)) for name in names]
        return set(itertools.combinations(values, 2))

    def __str__(self) -> str:
        return " ".join(f"{name}={value}" for name, value in attrs.asdict(self).items())


def random_case(seed: int) -> Case:
    """Choose a case. Most are rolling updates, because those have the most settings."""
    chance = random.Random(seed)
    values = {name: chance.choice(choices) for name, choices in FACTORS.items()}
    if chance.random() < 0.6:
        values["stage"] = "update"
        values["mode"] = values["mode"].removesuffix("-job")
    return Case(**values, seed=seed)


def possible_pairs() -> set[Pair]:
    values = [(name, value) for name, choices in FACTORS.items() for value in choices]
    pairs = set()
    for first, second in itertools.combinations(values, 2):
        case = Case(**{"program": "stays-up", **dict([first, second])})
        if (first, second) in case.pairs:
            pairs.add((first, second))
    return pairs


def pairwise_cover() -> Iterator[Case]:
    """Yield a few cases that together have every possible pair of values."""
    missing = possible_pairs()
    candidates = [random_case(seed) for seed in range(CANDIDATES)]
    pairs = {case: case.pairs for case in candidates}
    while missing:
        best = max(candidates, key=lambda case: len(pairs[case] & missing))
        assert pairs[best] & missing, f"no candidate has {missing}"
        missing -= pairs[best]
        yield best

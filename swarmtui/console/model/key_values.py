"""Keeps what each manager has applied for the keys that the user has written or read.

All managers apply the same entries. So a report also says what the value was on any manager at the indexes that it
covers, from which a replay knows the value before and after an entry.
"""

from collections.abc import Collection, Iterator, Mapping

import attrs

from swarmtui.console.model.value_colours import UNSET, Value, ValueColours, assign_colours

KEYS_MAX = 8
PERIODS_MAX = 200  # for each key


@attrs.frozen
class KeyUsed:
    """The user is about to write or read this key. "" puts the chips away."""

    key: str


@attrs.frozen
class ValuePeriod:
    """The key had `value` once the entry `first` was applied, and still had it once the entry `last` was."""

    value: Value
    first: int
    last: int


@attrs.frozen
class ValueSeen:
    """A manager's own value of a key, up to its last applied entry. `period` is None if it did not answer."""

    node: str
    key: str
    period: ValuePeriod | None


@attrs.frozen
class KeyValues:
    """What is known about one key. `latest` has each manager's last answer, which may be old for those in `unsure`."""

    key: str
    latest: Mapping[str, ValuePeriod] = attrs.field(factory=dict)
    unsure: frozenset[str] = frozenset()
    periods: tuple[ValuePeriod, ...] = ()
    colours: ValueColours = attrs.field(factory=dict)

    def value_at(self, index: int) -> Value | None:
        """Return the value of a manager that has applied the entries up to `index`, or None if it is not known."""
        return next((period.value for period in self.periods if period.first <= index <= period.last), None)

    def with_answer(self, node: str, period: ValuePeriod | None) -> KeyValues:
        if period is None:
            return attrs.evolve(self, unsure=self.unsure | {node})
        # The value that is being replaced keeps its colour for now, so that the new one gets another.
        values = [known.value for known in (*self.latest.values(), period)]
        return KeyValues(
            self.key,
            latest={**self.latest, node: period},
            unsure=self.unsure - {node},
            periods=_with_period(self.periods, period),
            colours=assign_colours(values, self.colours),
        )


def _with_period(periods: tuple[ValuePeriod, ...], new: ValuePeriod) -> tuple[ValuePeriod, ...]:
    """Add a period, joined with those of the same value that it touches."""
    others = []
    for period in periods:
        if period.value == new.value and period.first <= new.last + 1 and new.first <= period.last + 1:
            new = ValuePeriod(new.value, min(period.first, new.first), max(period.last, new.last))
        else:
            others.append(period)
    return (*others, new)[-PERIODS_MAX:]


def unset_at(index: int) -> ValuePeriod:
    """Return the period of a key that does not exist. No record says since when."""
    return ValuePeriod(UNSET, index, index)


class UsedKeys:
    """The keys that the user has written or read."""

    def __init__(self) -> None:
        self._by_key: dict[str, KeyValues] = {}  # the last one used comes last
        self.is_put_away = False  # whether the last key is no longer shown or read

    @property
    def newest_first(self) -> tuple[KeyValues, ...]:
        return tuple(reversed(self._by_key.values()))

    @property
    def shown(self) -> KeyValues | None:
        return None if self.is_put_away else self._by_key.get(self.last_key)

    @property
    def last_key(self) -> str:
        return next(reversed(self._by_key), "")

    def use(self, key: str) -> None:
        was_followed = key == self.last_key and not self.is_put_away
        self.is_put_away = not key
        if was_followed or not key:
            return
        known = self._by_key.pop(key, KeyValues(key))
        self._by_key[key] = attrs.evolve(known, unsure=frozenset(known.latest))  # it was not read meanwhile
        if len(self._by_key) > KEYS_MAX:
            del self._by_key[next(iter(self._by_key))]

    def add(self, seen: ValueSeen) -> None:
        if seen.key in self._by_key:
            self._by_key[seen.key] = self._by_key[seen.key].with_answer(seen.node, seen.period)

    def keep_only(self, managers: Collection[str]) -> None:
        """Drop the answers of former managers, which have an empty store if they ever become managers again."""
        for key, known in self._by_key.items():
            latest = {name: period for name, period in known.latest.items() if name in managers}
            self._by_key[key] = attrs.evolve(known, latest=latest)

    def as_observations(self) -> Iterator[KeyUsed | ValueSeen]:
        """Yield the observations that restore the managers' values of the last key, and of no earlier one."""
        for known in self.newest_first[:1]:
            yield KeyUsed(known.key)
            for node, period in known.latest.items():
                yield ValueSeen(node, known.key, period)
                if node in known.unsure:
                    yield ValueSeen(node, known.key, None)
        if self.is_put_away:
            yield KeyUsed("")

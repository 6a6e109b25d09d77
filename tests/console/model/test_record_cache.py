"""The record book keeps the newest state when it is fed by managers that lag by different amounts."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmtui.console.live.records_follower import best_records_source, should_switch_source
from swarmtui.console.model.record_cache import RecordCache
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ServiceSpec
from swarmtui.wire.node_calls import Mark, RecordsChanged


def service(name: str, version: int) -> Service:
    return Service(id=name, spec=ServiceSpec(name), version=version)


def state_at(history: list[tuple[str, bool]], index: int) -> dict[str, int]:
    """Return each service's version after `index` steps. A step writes or removes one service."""
    state: dict[str, int] = {}
    for version, (name, is_there) in enumerate(history[:index], 1):
        if is_there:
            state[name] = version
        else:
            state.pop(name, None)
    return state


@pytest.mark.slow
@given(st.lists(st.tuples(st.sampled_from("abcd"), st.booleans()), max_size=12), st.data())
def test_a_lagging_manager_does_not_roll_records_back(history: list[tuple[str, bool]], data) -> None:
    """Each manager in turn sends its full state at a random index, and then some changes."""
    book, newest = RecordCache(), 0
    for _ in range(data.draw(st.integers(1, 4))):
        at = data.draw(st.integers(0, len(history)))
        records = tuple(service(name, version) for name, version in state_at(history, at).items())
        cut = data.draw(st.integers(0, len(records)))
        book.apply(RecordsChanged(at, True, records[:cut], more=True))
        book.apply(RecordsChanged(at, False, records[cut:]))
        while at < len(history) and data.draw(st.booleans()):
            before, at = at, data.draw(st.integers(at + 1, len(history)))
            state = state_at(history, at)
            names = {name for name, _ in history[before:at]}
            written = tuple(service(name, state[name]) for name in sorted(names & set(state)))
            removed = tuple(("service", name) for name in sorted(names - set(state)))
            book.apply(RecordsChanged(at, False, written, removed))
            newest = max(newest, at)
        newest = max(newest, at)
        assert {one.id: one.version for one in book.records_of(Service)} == state_at(history, newest)


def test_records_are_not_deleted_until_a_reset_is_complete() -> None:
    book = RecordCache()
    book.apply(RecordsChanged(5, True, (service("a", 1), service("b", 2))))
    book.apply(RecordsChanged(6, True, (service("a", 1),), more=True))
    assert len(book.records_of(Service)) == 2
    book.apply(RecordsChanged(6, False, ()))
    assert [one.id for one in book.records_of(Service)] == ["a"]


def test_records_are_read_from_the_leader_with_a_quorum() -> None:
    def mark(name: str, term: int, applied: int, *, leads: bool = False) -> Mark:
        role = "leader" if leads else "follower"
        return Mark(name, 0.0, role, term, "", applied, applied, applied, 1, (), leads, None, None)

    marks = {"n1": mark("n1", 7, 90), "n2": mark("n2", 8, 80, leads=True), "n3": mark("n3", 8, 80)}
    assert best_records_source(marks) == "n2"
    assert best_records_source({}) == ""
    assert should_switch_source(marks["n1"], marks["n2"])  # n1 is on the minority side
    assert not should_switch_source(marks["n3"], marks["n2"])
    assert should_switch_source(mark("n3", 8, 79), marks["n2"])  # a follower that is cut off keeps its term
    assert should_switch_source(None, marks["n2"])

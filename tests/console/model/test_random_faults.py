"""Property tests: random faults cause no exception and no inconsistent picture."""

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from swarmtui.console.actions.risk import predict
from swarmtui.console.drawing.ink import Pen, fit_to_width
from swarmtui.console.keys.commands import Invocation
from swarmtui.console.model.fold import Model
from swarmtui.console.model.log_cache import LogCache
from swarmtui.console.model.node_condition import NodeCondition
from swarmtui.console.model.role_history import RoleHistory, role_cells
from swarmtui.health.managers.partitions import largest_side_size
from swarmtui.health.managers.quorum import QuorumHealth, QuorumState
from swarmtui.objects.membership import majority
from swarmtui.wire.node_calls import LogLine, LogLines
from tests.console.support.fake_cluster import ScriptedCluster

NAMES = [f"n{number}" for number in range(1, 8)]
acts = st.one_of(
    st.tuples(
        st.sampled_from(["kill", "stop", "pause", "start", "resume", "drain", "activate"]), st.sampled_from(NAMES)
    ),
    st.tuples(st.just("heal")),
    st.lists(st.sampled_from(NAMES), min_size=1, max_size=6, unique=True).map(lambda names: ("partition", *names)),
)


@pytest.mark.slow
@settings(max_examples=60, deadline=None)
@given(st.lists(st.tuples(acts, st.floats(0.01, 5.0), st.booleans()), max_size=12))
@example([(("kill", "n1"), 1.0, False), (("partition", "n1", "n2", "n3"), 1.0, True)])
def test_quorum_figures_are_consistent_after_any_faults(script) -> None:
    cluster = ScriptedCluster()
    model = Model(cluster.manifest)
    cluster.start(lambda observation: model.apply_observation(observation, cluster.now))
    cluster.open()
    for act, seconds, host_responds in script:
        cluster.host_responds = host_responds
        cluster.apply_command(*act)
        cluster.step(seconds, writes=2)
        cluster.emit_host_report()
        snapshot = model.snapshot(cluster.now)
        quorum = snapshot.quorum
        assert 0 <= quorum.up <= quorum.voters == 5
        assert (quorum.health is QuorumHealth.NO_QUORUM) == (quorum.known and quorum.up < majority(5))
        assert not quorum.held or snapshot.leadership.name
        assert all(service.running <= len(snapshot.tasks) for service in snapshot.services)
        for name in NAMES:
            prediction = predict(Invocation(("kill", name)), model, snapshot)
            assert prediction is not None
            effect = prediction.effect
            assert effect.text or not effect.needs_confirmation
            if effect.voters is not None:
                assert effect.loses_quorum == (effect.voters.after < 3)
            else:  # the largest side keeps its size, as when one of two equal sides loses a manager
                is_live_voter = name in snapshot.voters and name in snapshot.connectivity.live
                assert effect.loses_quorum == (is_live_voter and quorum.up < 3)


@pytest.mark.slow
@given(st.integers(1, 9), st.data())
def test_the_size_of_the_largest_side_matches_a_naive_count(size: int, data) -> None:
    names = [f"n{number}" for number in range(size)]
    pairs = data.draw(st.sets(st.tuples(st.sampled_from(names), st.sampled_from(names)).filter(lambda p: p[0] != p[1])))
    cut = {frozenset(pair) for pair in pairs}
    naive = 0
    for one in names:
        count = 0
        for other in names:
            if {one, other} not in cut:
                count += 1
        naive = max(naive, count)
    assert largest_side_size(names, cut) == naive


@given(st.integers(1, 9), st.integers(0, 9), st.booleans())
def test_the_health_label_agrees_with_the_quorum_sentence(voters: int, up: int, held: bool) -> None:
    quorum = QuorumState(voters, min(up, voters), held)
    text = f"{quorum.health_label} {quorum.description}"
    assert ("no writes" in text) == (quorum.up < quorum.needed or not held)
    if quorum.health is QuorumHealth.MAY_FAIL:
        assert text.startswith("DEGRADED ")
        assert text.endswith(f" {quorum.may_fail} may fail")


@pytest.mark.slow
@given(
    st.lists(st.tuples(st.floats(0, 200), st.sampled_from(list(NodeCondition)), st.integers(0, 9)), max_size=40),
    st.integers(0, 120),
    st.floats(150, 300),
)
def test_a_role_history_has_the_requested_number_of_cells(changes, width: int, now: float) -> None:
    role_history = RoleHistory()
    for moment, condition, term in sorted(changes, key=lambda change: change[0]):
        role_history.record(moment, condition, term)
    assert len(role_cells(role_history.changes, now, width)) == width


@given(st.text(), st.integers(0, 40))
def test_fitted_text_has_exactly_the_requested_width(text: str, width: int) -> None:
    from rich.cells import cell_len

    clean = "".join(letter for letter in text if letter.isprintable())
    assert cell_len(fit_to_width(clean, width)) == width
    assert Pen(width).write(clean).column <= width


@pytest.mark.slow
@given(st.lists(st.tuples(st.integers(1, 60), st.integers(0, 60), st.integers(0, 60), st.integers(0, 60)), max_size=20))
def test_no_row_shows_an_entry_that_its_node_does_not_have(steps) -> None:
    book = LogCache()
    for first, last, commit, truncated in steps:
        book.add_entries(
            "n1", LogLines((LogLine(last, 1, "put", "x", 1, False),) if last else (), first, last, min(commit, last))
        )
        book.update_bounds("n1", term=1, first=first, last=last, commit=min(commit, last), truncated_from=truncated)
        for row in book.rows(("n1",), ("n1",), "n1", 60, 60):
            (cell,) = row.cells
            assert (cell.state == "absent") == (row.index > last)
            assert not cell.committed or row.index <= min(commit, last)

"""In simulated runs with late and reordered reports, the console tells only what happened, and tells it once."""

import re
from collections.abc import Iterator

import pytest

from swarmtui.console.history.timeline import Timeline
from swarmtui.console.model.cluster_snapshot import Banner, ClusterSnapshot
from swarmtui.console.model.fold import Model
from swarmtui.console.model.happened.banner_history import ROWS_MAX
from swarmtui.console.model.happened.incident import SAME_STEP_S
from swarmtui.console.model.observations import EventSeen, MarkSeen
from tests.console.support.simulated_run import LATE_S_MAX, SimulatedRun

pytestmark = pytest.mark.slow

QUICK_RUNS, SOAK_RUNS, SOAK_BATCH = 12, 3000, 100
LEADS = re.compile(r"(n\d) (?:still )?leads term (\d+)")
SUBJECTS = re.compile(r"((?:n\d |web\.1 |all nodes )*)(.*)")


def rows_of(snapshot: ClusterSnapshot) -> list[Banner]:
    return [*snapshot.earlier_banners, *filter(None, [snapshot.banner])]


def claims_of(run: SimulatedRun, row: Banner) -> Iterator[tuple[str, str]]:
    """Yield each (subject, what) that a row's heading names."""
    for part in row.cause.split(", "):
        subjects, what = SUBJECTS.fullmatch(part).groups()
        if subjects == "all nodes ":
            yield from {
                (subject, done) for time, subject, done in run.happened if done == what and time < row.since + 2
            }
        elif what not in ("…", "election"):
            yield from ((subject, what) for subject in subjects.split() or [""])


def check_row_is_true(run: SimulatedRun, row: Banner, now: float) -> None:
    claims = set(claims_of(run, row))
    assert row.since <= now, row
    assert claims <= {(subject, what) for time, subject, what in run.happened if time <= now}, row
    if row.cause == "election":
        assert run.leaders[row.term][1] == row.since, row
    else:
        assert any(time == row.since and (subject, what) in claims for time, subject, what in run.happened) or (
            "network healed" in row.cause and any(time == row.since for time, _, _ in run.happened)
        ), row
    for name, term in LEADS.findall(" ".join(row.parts)):
        leader, since = run.leaders[int(term)]
        assert (leader, since <= now) == (name, True), row
    if kept := re.search(r"still leads term (\d+)", row.parts[0]):
        assert not any(
            term > int(kept[1]) and since < row.since - LATE_S_MAX for term, (_, since) in run.leaders.items()
        )


def check_rows_stay(before: list[Banner], after: list[Banner]) -> None:
    """Check that no row has gone or changed its time, and that a settled row has at most gained another node."""
    for old in before:
        same = [new for new in after if new.since == old.since]
        assert same or len(after) >= ROWS_MAX, old
        if same and old.settled:
            is_extended = any(new.cause not in {row.cause for row in before if row.since == old.since} for new in same)
            assert is_extended or any((new.parts, new.ink) == (old.parts, old.ink) for new in same), (old, same)


def check_nothing_is_missing(run: SimulatedRun, rows: list[Banner], now: float) -> None:
    told = {claim for row in rows for claim in claims_of(run, row)}
    for time, subject, what in run.happened:
        is_due = time < now - LATE_S_MAX - SAME_STEP_S and len(rows) < ROWS_MAX
        is_summed_up = what.startswith("healed") and ("", "network healed") in told
        assert not is_due or is_summed_up or (subject, what) in told, (subject, what, rows)


def check_live_view(run: SimulatedRun) -> None:
    model, rows = Model(run.manifest), []
    for number, (now, observation) in enumerate(run.stream):
        model.apply_observation(observation, now)
        if number % 10 == 0 or (isinstance(observation, EventSeen) and observation.event.kind != "election"):
            before, rows = rows, rows_of(model.snapshot(now))
            check_rows_stay(before, rows)
            for row in set(rows) - set(before):
                check_row_is_true(run, row, now)
    check_nothing_is_missing(run, rows_of(model.snapshot(now)), now)


def check_rewinding(run: SimulatedRun) -> None:
    timeline, rows = Timeline(run.manifest), []
    for now, observation in run.stream:
        timeline.add(observation, now)
    timeline.flush()
    moments = [run.dice.uniform(timeline.begins, timeline.ends) for _ in range(8)]
    pictures = {}
    for moment in sorted([*moments, *(mark.moment for mark in timeline.landmarks), timeline.ends]):
        snapshot = pictures[moment] = timeline.state_at(moment)[0].snapshot(moment)
        before, rows = rows, rows_of(snapshot)
        check_rows_stay(before, rows)
        check_nothing_is_missing(run, rows, moment)
        for row in rows:
            check_row_is_true(run, row, moment)
        check_faults(run, {fault.id for fault in snapshot.faults}, moment)
        check_terms(run, snapshot, moment)
    assert timeline.state_at(moments[0])[0].snapshot(moments[0]) == pictures[moments[0]]  # also when going back


def check_faults(run: SimulatedRun, shown: set[int], moment: float) -> None:
    slack_s = 2 * LATE_S_MAX  # a late event, and then a late answer to the request that it caused
    for fault, (began, *ended) in run.fault_spans.items():
        if fault in shown:
            assert began <= moment < min(ended, default=moment) + slack_s
        else:
            assert moment < began + slack_s or (ended and ended[0] <= moment)


def check_terms(run: SimulatedRun, snapshot: ClusterSnapshot, moment: float) -> None:
    """Check that each node has a term from between the last one that had arrived and the last one that it had."""
    marks = [(arrived, seen) for arrived, seen in run.stream if isinstance(seen, MarkSeen) and seen.mark.time <= moment]
    for node in snapshot.nodes:
        own = [(arrived, seen.mark.term) for arrived, seen in marks if seen.node == node.name]
        known = max((term for arrived, term in own if arrived <= moment), default=0)
        assert known <= node.term <= max((term for _, term in own), default=0)


def check_runs(seeds: range) -> None:
    for seed in seeds:
        run = SimulatedRun(seed)
        try:
            check_live_view(run)
            check_rewinding(run)
        except AssertionError as error:
            error.add_note(f"seed {seed}: {run.happened}")
            raise


def test_the_history_of_a_simulated_run_is_true() -> None:
    check_runs(range(QUICK_RUNS))


@pytest.mark.soak
@pytest.mark.parametrize("first", range(0, SOAK_RUNS, SOAK_BATCH))
def test_the_history_of_thousands_of_simulated_runs_is_true(first: int) -> None:
    check_runs(range(first, first + SOAK_BATCH))

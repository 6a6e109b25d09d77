"""For any stream of observations, seeking to a moment gives the same state as folding from the start."""

import math

import attrs
import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from swarmtui.console.history import timeline as timeline_module
from swarmtui.console.history.reorder_buffer import ReorderBuffer
from swarmtui.console.history.typed_time import parse_time_offset
from swarmtui.console.model.fold import Model
from swarmtui.console.model.observations import EventSeen, MarkSeen
from swarmtui.objects.events import Event
from tests.console.support.driver import settle
from tests.console.support.timelines import ACTS, MANIFEST, folded, state_of, stream_of, timed_event, timeline_of


@pytest.mark.slow
@settings(max_examples=20, deadline=None)
@given(ACTS, st.integers(5, 60), st.data())
def test_seeking_in_any_order_gives_the_state_folded_from_the_start(acts, chunk_weight, data) -> None:
    stream = stream_of(acts)
    lost = data.draw(st.sets(st.integers(1, len(stream)), max_size=10))
    late = data.draw(st.dictionaries(st.integers(1, len(stream)), st.sampled_from([0.05, 0.9, 5.0]), max_size=10))
    stream = [(now + late.get(at, 0), item) for at, (now, item) in enumerate(stream) if at not in lost]
    stream.sort(key=lambda dated: dated[0])
    timeline, reorder_buffer = timeline_of(stream, chunk_weight), ReorderBuffer()
    for now, observation in stream:
        reorder_buffer.add(observation, now)
    in_order = list(reorder_buffer.pop_ready(math.inf))
    moment: float | None = timeline.ends
    while moment is not None:
        assert state_of(timeline.state_at(moment)[0], moment) == state_of(folded(in_order, moment), moment)
        moment = timeline.next_event(moment, -1)
    for moment in data.draw(st.lists(st.floats(stream[0][0], timeline.ends), max_size=4)):
        assert state_of(timeline.state_at(moment)[0], moment) == state_of(folded(in_order, moment), moment)


@pytest.mark.slow
@settings(max_examples=10, deadline=None)
@given(ACTS)
@example([("partition", "n1", 3.0), ("heal", "n1", 0.7), ("silence", "n2", 40.0)])
def test_taking_snapshots_does_not_change_the_model(acts) -> None:
    stream, watched = stream_of(acts), Model(MANIFEST)
    for now, observation in stream:
        watched.snapshot(now)
        watched.apply_observation(observation, now)
    assert state_of(watched, now) == state_of(folded(stream), now)


def test_steps_follow_the_order_in_which_things_happened() -> None:
    stream = [
        timed_event(10, "opened"),
        timed_event(3, "long ago", 10.5),
        timed_event(11.02, "vote", 11.03),
        timed_event(11.01, "asks", 11.06),
    ]
    timeline = timeline_of(stream, 2)
    assert [timeline.next_event(moment, 1) for moment in (10, 11.01, 11.02)] == [11.01, 11.02, None]
    assert timeline.state_at(11.01)[1].text == "asks"
    assert timeline.next_event(12, -1, "N1 open") == 10


def test_events_before_and_after_a_clock_change_can_be_reached() -> None:
    timeline = timeline_of(
        [timed_event(5000, "a"), timed_event(5001, "b"), timed_event(1400, "c"), timed_event(1401, "d")]
    )
    moment, steps = 0.0, []
    while (moment := timeline.next_event(moment, 1)) is not None:
        steps.append((timeline.wall_time(moment), timeline.state_at(moment)[1].text))
    assert steps == [(5000, "a"), (5001, "b"), (1400, "c"), (1401, "d")]


def test_a_full_timeline_forgets_its_beginning(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(timeline_module, "TIMELINE_BYTES_MAX", 20_000)
    stream = [timed_event(second, "x") for second in range(1, 300)]
    timeline = timeline_of(stream)
    timeline.drop_old_chunks(keep_from=10)
    assert (timeline.is_full, timeline.begins) == (True, 1)
    timeline.drop_old_chunks()
    begins = timeline.begins
    assert not timeline.is_full
    assert timeline.next_event(begins, -1) is None
    assert state_of(timeline.state_at(begins)[0], begins) == state_of(folded(stream, begins), begins)


@pytest.mark.parametrize(
    ("text", "seconds"),
    [("-30s", -30), ("+1m30s", 90), ("0:02", 60), ("23:59:30", -90), ("00:01:02.5", 2.5), ("n1 leader", None)],
)
def test_typed_times_resolve_to_the_nearest_moment(text: str, seconds: float | None) -> None:
    assert parse_time_offset(text, 10 * 86_400 + 60, utc=True) == seconds


def test_the_history_is_incomplete_while_a_follower_is_ahead_of_its_leader() -> None:
    stream = stream_of([])
    model, now = folded(stream), stream[-1][0]
    for name, is_complete in (("n2", False), ("n1", True)):
        model.apply_observation(MarkSeen(name, attrs.evolve(model.assessment(now).nodes[name].mark, last=9999)), now)
        assert timeline_module._has_all_reports(model, now) == is_complete


@pytest.mark.slow
def test_after_a_busy_time_a_rewind_reaches_as_far_as_the_journals(ui, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(timeline_module, "TIMELINE_BYTES_MAX", 20_000)
    monkeypatch.setattr(timeline_module, "CHUNK_WEIGHT", 50)

    async def scene(app, cluster, pilot):
        journal = []

        async def fetch_journals():
            return {"n1": journal}

        cluster.fetch_journals = fetch_journals
        began = cluster.now
        for _ in range(2):  # the journals are read again for the second rewind
            for _ in range(300):
                cluster.now += 0.5
                journal.append((cluster.now, Event(cluster.now, "n1", len(journal), "task", "busy")))
                app.state.observe(EventSeen(journal[-1][1]))
            app.paint()
            assert app.state.travel.timeline.begins > began + 30
            await pilot.press("space")
            await settle(app, pilot)
            assert app.state.travel.timeline.begins <= began + 1
            await pilot.press("space")

    ui(scene)

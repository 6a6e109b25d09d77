"""The diagram of a real election shows what the nodes reported, and nothing else."""

import asyncio

import attrs
import pytest

from swarmtui.client.recording_file import RecordingReader
from swarmtui.console.modals.election import election_lines
from swarmtui.console.model.exchange import Arrow, Delivery
from swarmtui.console.replay_app import ReplayApp
from swarmtui.console.stories.election_messages import election_exchanges, elections_in, fold_pre_votes, participants
from swarmtui.console.terminal.screen_files import screen_text
from swarmtui.objects.events import Event
from swarmtui.raft.effects import Role
from swarmtui.raft.reasons import Why
from tests.console.support.recordings import RECORDING
from tests.explain.facts import VOTERS, became, election, narrated

BEHIND = Why("log-behind", my_last=41, my_term=6, its_last=39, its_term=5)


def arrows(events):
    return [(arrow.source, arrow.target, row.text) for _, row in election_exchanges(events) for arrow in row.arrows]


def arrows_from(source, events):
    return [arrow for _, row in election_exchanges(events) for arrow in row.arrows if arrow.source == source]


def test_only_reported_answers_get_arrows_and_an_unanswered_request_is_dashed():
    events = election(voters=VOTERS)
    assert elections_in(reversed(events)) == {7: events}
    assert participants(events) == list(VOTERS)
    assert arrows(events) == [("n5", "n1", "RequestVote"), ("n5", "n4", "RequestVote"), ("n4", "n5", "vote granted")]
    assert arrows_from("n5", events) == [Arrow("n5", "n1", Delivery.UNKNOWN), Arrow("n5", "n4")]


def test_a_request_is_drawn_before_the_new_term_that_it_causes():
    newer = Why("newer-term/candidate", seen=7, of="n5", mine=6)
    events = [became("n4", Role.FOLLOWER, newer), narrated("n4", "vote granted", to="n5")]
    assert [row.text for _, row in election_exchanges(events)] == ["RequestVote", "n4 moves to term 7", "vote granted"]


def test_a_leader_is_drawn_before_a_follower_that_reported_it_sooner():
    heard = attrs.evolve(became("n4", Role.FOLLOWER, Why("leader-heard", leader="n5")), time=1.006)
    won = attrs.evolve(became("n5", Role.LEADER), time=1.007)
    rows = [row.text for _, row in election_exchanges(elections_in([heard, won])[7])]
    assert rows == ["n5 becomes leader", "n4 hears from leader n5"]


def test_a_closed_port_is_drawn_only_if_it_started_the_election():
    closed = Why("dial-refused", leader="n1", left_ms=400)
    noticed = became("n4", Role.FOLLOWER, closed)
    after_timer = [noticed, became("n5", Role.PRE_CANDIDATE)]
    hurried = [noticed, became("n5", Role.PRE_CANDIDATE, closed)]
    assert [row.nodes[0] for _, row in election_exchanges(after_timer)] == ["n5"]
    assert [row.nodes[0] for _, row in election_exchanges(hurried)] == ["n4", "n5"]


def test_a_refusal_is_drawn_once_whichever_end_reports_it():
    voter, candidate = narrated("n4", "vote refused", BEHIND, to="n2"), narrated("n2", "vote refused", BEHIND, by="n4")
    for events in ([voter], [candidate], [voter, candidate]):
        assert arrows(events) == [("n2", "n4", "RequestVote"), ("n4", "n2", "vote refused:")]


def answer_style(events) -> str:
    (election,) = elections_in(events).values()
    (answer,) = arrows_from("n4", election)
    return answer.delivery.name.lower()


@pytest.mark.parametrize(
    ("text", "data", "style"),
    [
        ("cut n4 n2 --one-way", {"blocks": [["n4", "n2"]]}, "lost"),
        ("cut n2 n4 --one-way", {"blocks": [["n2", "n4"]]}, "unknown"),
        ("cut n4 n2 --one-way", {}, "lost"),  # as an older host reports it
        ("cut n2 n4 --one-way", {}, "unknown"),
        ("cut n2 n4", {}, "lost"),
    ],
)
def test_an_answer_over_a_cut_link_is_drawn_as_lost(text, data, style):
    cut = Event(
        0, "you", 1, "fault", text, data={"action": "begin", "id": 1, "kind": "cut", "nodes": ["n2", "n4"], **data}
    )
    assert answer_style([cut, narrated("n4", "pre-vote refused", BEHIND, to="n2")]) == style


def test_an_answer_arrives_only_if_the_candidate_reported_it():
    refused, granted = narrated("n4", "vote refused", BEHIND, to="n2"), narrated("n4", "vote granted", to="n2")
    assert answer_style([refused]) == "unknown"
    assert answer_style([refused, narrated("n2", "vote refused", BEHIND, by="n4")]) == "arrived"
    assert answer_style([granted, became("n2", Role.LEADER, votes=["n2", "n1", "n3"])]) == "unknown"
    assert answer_style([granted, became("n2", Role.LEADER, votes=["n2", "n1", "n4"])]) == "arrived"


def test_answers_belong_to_the_term_that_the_candidate_asked_for():
    events = [
        became("n2", Role.PRE_CANDIDATE, term=3),
        narrated("n4", "pre-vote refused", BEHIND, term=2, to="n2"),
        narrated("n3", "pre-vote granted", term=1, to="n2", asked=4),
        narrated("n5", "vote refused", Why("old-term/vote", asked=4, mine=9), term=9, to="n2"),
    ]
    assert elections_in(events) == {4: events}


@pytest.mark.parametrize("width", [60, 73, 140])
def test_a_long_reason_is_wrapped_without_losing_words(width):
    events = [narrated("n4", "vote refused", BEHIND, to="n2"), *election(voters=VOTERS)]
    lines = ["".join(text for text, _ in line) for line in election_lines(events, width)]
    assert max(map(len, lines)) <= width
    words = " ".join(" ".join(lines).replace("│", "").split())
    assert "its log ends at 41 in term 6, n2's at 39 in the older term 5" in words


@pytest.mark.slow
def test_d_opens_the_election_of_the_displayed_time(ui):
    async def scene(app, cluster, pilot):
        cluster.apply_command("kill", "n1")
        first = cluster.leader.term
        cluster.step(1)
        await pilot.press("space")
        cluster.apply_command("kill", "n3")
        await pilot.press("d", "]")
        await pilot.pause()
        assert f"Election for term {first}," in screen_text(app)
        await pilot.press("d", "space", "d")
        await pilot.pause()
        assert f"Election for term {cluster.leader.term}," in screen_text(app)
        await pilot.press("[")
        await pilot.pause()
        assert "n3 becomes leader" in screen_text(app)

    ui(scene)


@pytest.mark.slow
def test_d_draws_an_election_from_an_old_recording():
    app = ReplayApp(RecordingReader(RECORDING), "vote granted", paint_interval_s=None, ascii_only=True)

    async def perform():
        async with app.run_test(size=(100, 40)) as pilot:
            app.paint()
            await pilot.press("d")
            await pilot.pause()
            return screen_text(app)

    text = asyncio.run(perform())
    assert "starts a pre-vote" in text
    assert "PreVote" in text
    assert "becomes leader" not in text
    assert text.isascii()


def test_similar_pre_votes_share_a_row_and_repetitions_are_counted():
    attempt = [
        became("n2", Role.PRE_CANDIDATE),
        narrated("n1", "pre-vote granted", to="n2"),
        narrated("n3", "pre-vote granted", to="n2"),
        narrated("n4", "pre-vote refused", BEHIND, to="n2"),
    ]
    rows = [row for _, row in fold_pre_votes(election_exchanges(attempt * 3))]
    assert [(row.text, len(row.arrows or row.nodes), row.detail[-2:]) for row in rows] == [
        ("n2 starts a pre-vote:", 1, "×3"),
        ("PreVote", 3, "×3"),
        ("pre-vote granted", 2, "×3"),
        ("pre-vote refused:", 1, "×3"),
    ]

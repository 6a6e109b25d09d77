"""A cause comes before its effect, although its node stamped it later."""

import random

import attrs
import pytest

from swarmtui.explain.causal_order import STAMP_DELAY_MAX_S, in_causal_order, is_same_event
from swarmtui.objects.events import Event
from swarmtui.raft.effects import Role
from swarmtui.raft.reasons import Why
from tests.explain.facts import VOTERS, became, narrated


def at(time: float, event: Event) -> Event:
    return attrs.evolve(event, time=time)


def seqs(events) -> list[int]:
    return [event.seq for event in events]


def campaign() -> dict[str, Event]:
    return {
        "asked": became("n1", Role.PRE_CANDIDATE, term=6),
        "n2 agreed": narrated("n2", "pre-vote granted", term=6, to="n1", asked=7),
        "n3 agreed": narrated("n3", "pre-vote granted", term=6, to="n1", asked=7),
        "stood": became("n1", Role.CANDIDATE),
        "n2 voted": narrated("n2", "vote granted", to="n1"),
        "n3 voted": narrated("n3", "vote granted", to="n1"),
        "won": became("n1", Role.LEADER, votes=["n1", "n2", "n3"], voters=list(VOTERS)),
        "heard": became("n4", Role.FOLLOWER, Why("leader-heard", leader="n1")),
    }


@pytest.mark.parametrize("seed", range(20))
def test_an_election_has_its_order_whatever_the_delay_of_each_node(seed):
    dice = random.Random(seed)
    delays = {name: dice.uniform(0, 0.1) for name in VOTERS}
    events = campaign()
    names = {event.seq: name for name, event in events.items()}
    late = [at(100 + number / 1000 + delays[event.node], event) for number, event in enumerate(events.values())]
    ordered = in_causal_order(late)
    actions = [names[event.seq].split()[-1] for event in ordered]
    assert actions == ["asked", "agreed", "agreed", "stood", "voted", "voted", "won", "heard"]
    assert ordered == sorted(ordered, key=lambda event: event.time) == in_causal_order(ordered)
    for event in late:
        (corrected,) = (other for other in ordered if is_same_event(event, other))
        assert corrected.time <= event.time


def test_an_answer_that_was_not_needed_stays_late():
    events = [at(100 + number / 1000, event) for number, event in enumerate(campaign().values())]
    spare = at(100.1, narrated("n5", "pre-vote granted", term=6, to="n1", asked=7))
    uncounted = at(100.2, narrated("n5", "vote granted", to="n1"))
    assert in_causal_order([*events, spare, uncounted]) == [*events, spare, uncounted]


def test_each_round_of_a_pre_vote_precedes_its_own_answer():
    rounds = [
        at(100.0, became("n1", Role.PRE_CANDIDATE, term=6)),
        at(100.001, narrated("n2", "pre-vote granted", term=6, to="n1", asked=7)),
        at(100.206, narrated("n1", "pre-vote asked again", term=6)),
        at(100.2, narrated("n2", "pre-vote granted", term=6, to="n1", asked=7)),
    ]
    assert seqs(in_causal_order(rounds)) == seqs(rounds)


def test_the_answers_of_a_voter_that_was_paused_are_to_the_old_requests():
    events = [
        at(98.0, became("n1", Role.PRE_CANDIDATE, term=6)),
        at(99.0, narrated("n1", "pre-vote asked again", term=6)),
        at(100.0, narrated("n2", "pre-vote refused", term=6, to="n1")),
        at(100.001, narrated("n2", "pre-vote refused", term=6, to="n1")),
        at(100.2, narrated("n1", "pre-vote asked again", term=6)),
    ]
    assert in_causal_order(events) == events


def test_a_voter_that_was_paused_refuses_the_old_candidacy_and_not_the_next_one():
    events = [
        at(90.0, became("n1", Role.CANDIDATE, term=5)),
        at(100.0, narrated("n2", "vote refused", term=3, to="n1")),
        at(100.01, narrated("n2", "pre-vote refused", term=5, to="n1")),
        at(100.02, narrated("n1", "pre-vote refused", term=5, by="n2")),
        at(100.08, became("n1", Role.CANDIDATE, term=6)),
    ]
    assert in_causal_order(events) == events


@pytest.mark.parametrize("apart_s", [0.2, 0.6, 0.98])
def test_each_repeated_refusal_is_sent_before_it_is_received(apart_s):
    events = []
    for began in (100, 100 + apart_s, 100 + 2 * apart_s):
        events += [
            at(began, narrated("n1", "pre-vote asked again", term=6)),
            at(began + 0.03, narrated("n2", "pre-vote refused", term=6, to="n1")),
            at(began + 0.001, narrated("n1", "pre-vote refused", term=6, by="n2")),
        ]
    ordered = in_causal_order(events)
    assert seqs(ordered) == seqs(events)
    assert in_causal_order(ordered) == ordered


def test_a_refusal_that_took_long_to_arrive_does_not_move_the_next_one():
    events = [
        at(100.0, narrated("n2", "pre-vote refused", term=6, to="n1")),
        at(100.45, narrated("n1", "pre-vote refused", term=6, by="n2")),
        at(100.5, narrated("n2", "pre-vote refused", term=6, to="n1")),
        at(100.95, narrated("n1", "pre-vote refused", term=6, by="n2")),
    ]
    assert in_causal_order(events) == events


def test_an_event_long_after_is_no_cause():
    events = campaign()
    won = at(100, events["won"])
    voted = at(100 + STAMP_DELAY_MAX_S, events["n2 voted"])
    assert in_causal_order([won, voted]) == [won, voted]


def test_a_task_is_assigned_then_started_and_then_recorded():
    events = [
        Event(100.004, "n1", 1, "task", "assigned", object="t", data={"name": "web.1", "recorded": "assigned"}),
        Event(100.003, "n2", 2, "task", "started", object="t", data={"state": "running"}),
        Event(100.005, "n1", 3, "task", "recorded", object="t", data={"name": "web.1", "recorded": "running"}),
    ]
    assert seqs(in_causal_order(events)) == [1, 2, 3]
    assert seqs(in_causal_order([events[0], at(100.009, events[1]), events[2]])) == [1, 2, 3]

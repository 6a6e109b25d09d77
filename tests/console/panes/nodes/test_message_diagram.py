"""The live diagram draws what the managers have reported, and nothing else."""

import re

import pytest

from swarmtui.console.live.message_follower import UPGRADE_ADVICE
from swarmtui.console.model.messages.flights import LATE_S
from swarmtui.console.model.observations import MessagesUnwatched
from swarmtui.wire.message_calls import MessageKind
from tests.console.support.message_script import LIFELINES, MessageScript

APPEND = MessageKind.APPEND
APPEND_REPLY = MessageKind.APPEND_REPLY
VOTE = MessageKind.VOTE
VOTE_REPLY = MessageKind.VOTE_REPLY
PRE_VOTE = MessageKind.PRE_VOTE
PRE_VOTE_REPLY = MessageKind.PRE_VOTE_REPLY


@pytest.fixture
def script(observed) -> MessageScript:
    return MessageScript(observed)


def test_a_slow_message_travels_and_arrives_only_once_its_receiver_says_so(script):
    sent = script.send_write("n3", 9, "red", delay_s=0.8)
    lengths = []
    for _ in range(4):
        script.now += 0.2
        (row,) = script.rows()
        assert re.search(" red .*▶[·│]+$", row)
        lengths.append(row.index("▶"))
    assert lengths == sorted(set(lengths))
    assert lengths[-1] < 40  # the distance to its receiver

    script.now += LATE_S + 0.01
    assert script.rows()[0].endswith("╌▷")
    assert "not known to have arrived" in script.lines()[-1]
    script.arrive(sent)
    assert script.rows() == [f"●{'─' * 16} red 9 {'─' * 15}▶"]


@pytest.mark.parametrize(("source", "target"), [("n5", "n1"), ("n1", "n5")])
def test_a_travelling_message_always_has_its_name_and_never_on_another_lifeline(script, source, target):
    script.send(source, target, VOTE_REPLY, delay_s=0.8)
    for _ in range(40):
        script.now += 0.02
        row = script.lines()[4]
        name = re.search(f" yes to {target} ", row)
        head = re.search("[◀▶]", row)
        assert not {*range(*name.span()), head.start()} & set(LIFELINES.columns.values())


def test_an_arrival_may_be_reported_first(script):
    sent = script.prepare("n2", "n3", VOTE)
    script.arrive(sent)
    assert not script.rows()
    script.report("n2", sent.report)
    assert script.rows() == [f"●── vote? term {script.term} ──▶"]


def test_votes_stand_above_the_entry_that_they_led_to_even_if_the_last_vote_is_reported_first(script):
    early = script.prepare("n2", "n1", VOTE_REPLY)
    script.now += 0.01
    script.arrive(script.send_write("n2", 9, "red"))
    script.now += 0.01
    script.arrive(script.send("n3", "n1", VOTE_REPLY))
    script.report("n2", early.report)
    script.arrive(early)
    votes, entry = script.rows()
    assert "yes" in votes
    assert "red 9" in entry


def test_the_arrival_of_an_equal_message_is_not_taken_for_that_of_a_lost_one(script):
    script.send("n2", "n3", VOTE)
    script.now += 2
    script.arrive(script.send("n2", "n3", VOTE))
    assert ["(sent)" in row for row in script.rows() if "vote?" in row] == [True, False]


def test_a_dropped_message_ends_in_a_cross_on_a_line_of_its_own(script):
    script.arrive(script.send_write("n2", 9, "red"))
    script.send_write("n4", 9, "red", is_dropped=True)
    arrived, lost = script.rows()
    assert arrived.endswith("▶")
    assert "red 9 (lost)" in lost
    assert lost.endswith("┄✗")


def test_only_the_votes_that_have_arrived_count(script):
    term = script.term
    script.send("n2", "n3", VOTE)
    first, second = (script.send(name, "n2", VOTE_REPLY, delay_s=0.8) for name in ("n3", "n4"))
    script.arrive(script.send("n5", "n2", VOTE_REPLY, is_refusal=True))
    assert script.election == f"n2 asks for votes in term {term}; votes received: n2 (1 of 5), needs 3"
    script.arrive(first)
    assert script.election.endswith("n2 n3 (2 of 5), needs 3")
    script.send("n1", "n5", VOTE)
    assert script.election == f"2 candidates ask for votes in term {term}: n2 has 2, n1 has 1; needs 3"
    script.arrive(second)
    assert script.election == f"n2 won term {term}; votes received: n2 n3 n4 (3 of 5)"


def test_a_joint_configuration_needs_both_majorities_and_learners_never_count(script):
    script.state |= {"voters": ("n1", "n2", "n3"), "outgoing": ("n1", "n3", "n4")}
    script.send("n1", "n2", VOTE)
    for name in ("n2", "n5"):
        script.arrive(script.send(name, "n1", VOTE_REPLY))
    assert script.election.endswith("n1 n2 (2 of 3 new and 1 of 3 old voters), needs 2 and 2")
    script.arrive(script.send("n4", "n1", VOTE_REPLY))
    assert script.election.startswith("n1 won")


def test_an_entry_is_committed_only_once_its_leader_says_so(script):
    for name in ("n2", "n3"):
        script.arrive(script.send_write(name, 9, "red"))
    script.arrive(script.send("n4", "n1", APPEND_REPLY, last=8))
    script.arrive(script.send("n2", "n1", APPEND_REPLY, last=9))
    assert script.entry == "entry 9 red not committed copies confirmed: n1 n2 (2 of 5), needs 3"
    script.arrive(script.send("n3", "n1", APPEND_REPLY, last=9))
    assert "not committed" in script.entry
    script.state["commit"] = 9
    script.arrive(script.send("n1", "n2", APPEND, first=10, last=9, commit=9))
    assert script.entry == "entry 9 red committed copies confirmed: n1 n2 n3 (3 of 5)"
    assert ["red 9" in script.rows()[0], "stored 9" in script.rows()[1], "commit 9" in script.rows()[2]] == [1] * 3


@pytest.mark.parametrize(("key", "value"), [("colours", "red"), ("note", "put colour = red"), ("my colour", "red")])
def test_a_write_to_another_key_is_routine(script, key, value):
    script.arrive(script.send_write("n2", 9, value, key=key))
    assert not script.rows()
    assert "Votes and your writes appear here" in script.election


def test_heartbeats_keep_to_their_two_rows(script):
    for _ in range(30):
        script.now += 0.01
        script.arrive(script.send("n1", "n2", APPEND, first=10, last=9))
        script.send("n1", "n4", APPEND, first=10, last=9, is_dropped=True)
    working, failing = script.routine()
    assert re.match("now +●.* heartbeats", working)
    assert "heartbeats (lost)" in failing
    assert not script.rows()
    script.arrive(script.send("n1", "n4", APPEND, first=10, last=9))
    assert len(script.routine()) == 1


def test_a_node_that_is_cut_off_takes_one_row_however_often_it_asks(script):
    for _ in range(50):
        script.now += 1
        for name in ("n1", "n2", "n3"):
            script.send("n4", name, PRE_VOTE, is_dropped=True)
        script.arrive(script.send("n4", "n5", PRE_VOTE))
        script.arrive(script.send("n5", "n4", PRE_VOTE_REPLY))
    assert ["(lost)" in row for row in script.rows() if "pre-vote?" in row or "would" in row] == [True]


def test_a_late_answer_to_a_pre_vote_leaves_the_earlier_ones_in_place(script):
    script.arrive(script.send("n2", "n3", PRE_VOTE))
    script.arrive(script.send("n3", "n2", PRE_VOTE_REPLY))
    script.now += 1
    script.arrive(script.send("n2", "n3", VOTE))
    script.arrive(script.send("n4", "n2", PRE_VOTE_REPLY))
    assert sum("would" in row for row in script.rows()) == 2


def test_a_long_catch_up_takes_two_rows(script):
    for first in range(1, 500, 50):
        script.now += 0.4
        script.arrive(script.send("n1", "n3", APPEND, first=first, last=first + 49, commit=500))
        script.arrive(script.send("n3", "n1", APPEND_REPLY, last=first + 49))
    sent, stored = script.rows()
    assert "entries 1–500" in sent
    assert "stored up to 500" in stored


def test_a_flood_is_folded_and_has_no_count(script):
    for index in range(10, 30):
        last = script.send_write("n2", index, "red")
    script.report("n1", last.report, omitted=500)
    script.arrive(script.send("n2", "n3", VOTE))
    folded, vote = script.rows()
    assert "too many messages to draw" in folded
    assert "vote?" in vote
    assert "entry" not in script.entry

    script.now += 2
    script.send_write("n2", 1000, "blue")
    assert script.entry.startswith("entry 1000 blue not committed")


def test_a_message_whose_arrival_may_have_been_omitted_is_not_drawn(script):
    script.send_write("n2", 9, "red")
    script.report("n2", script.prepare("n2", "n1", APPEND_REPLY).report, omitted=1)
    assert not script.rows()


def test_an_older_cluster_is_told_how_to_get_the_messages(script):
    script.model.apply_observation(MessagesUnwatched(UPGRADE_ADVICE), script.now)
    assert "another release" in script.election
    assert script.entry.endswith("swarmtui up")

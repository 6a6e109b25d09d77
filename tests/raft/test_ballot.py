"""One vote per term, which counts as durable only once its Write has completed."""

import pytest

from swarmtui.raft.ballot import Ballot
from swarmtui.raft.effects import HardState
from swarmtui.raft.errors import InvariantViolation
from swarmtui.raft.messages import VoteReply

KNOWN = HardState(term=3, vote="n2", commit=5)


def test_a_restored_ballot_is_durable_and_needs_no_write():
    ballot = Ballot(KNOWN, log_term=3)
    assert (ballot.term, ballot.vote) == (3, "n2")
    assert ballot.is_durable(durable_sequence=0)
    assert ballot.take_hard_state(commit=5) is None


def test_a_vote_is_durable_with_the_write_that_carries_it_and_stays_so():
    ballot = Ballot(KNOWN, log_term=3)
    ballot.change(4, "n3", sequence=8)
    assert ballot.take_hard_state(commit=5) == HardState(4, "n3", 5)
    assert not ballot.is_durable(durable_sequence=7)
    assert ballot.is_durable(durable_sequence=8)
    assert ballot.is_durable(durable_sequence=9)


def test_the_commit_index_alone_triggers_no_write():
    ballot = Ballot(KNOWN, log_term=3)
    assert not ballot.changed
    assert ballot.take_hard_state(commit=6) == HardState(3, "n2", 6)
    assert ballot.take_hard_state(commit=6) is None


@pytest.mark.parametrize(("term", "vote"), [(3, "n3"), (3, "n2"), (3, ""), (2, "n3")])
def test_a_second_vote_or_a_lower_term_is_an_invariant_violation(term, vote):
    with pytest.raises(InvariantViolation, match="one vote in a term"):
        Ballot(KNOWN, log_term=3).change(term, vote, sequence=1)


def test_a_term_entered_without_a_vote_still_allows_one():
    ballot = Ballot(KNOWN, log_term=3)
    ballot.change(4, "", sequence=1)
    ballot.change(4, "n1", sequence=1)
    assert ballot.take_hard_state(commit=5) == HardState(4, "n1", 5)


def test_a_pending_vote_reply_is_dropped_when_the_term_ends():
    ballot = Ballot(KNOWN, log_term=3)
    ballot.owed = VoteReply(cluster="c", source="n1", target="n2", term=3, granted=True)
    ballot.change(4, "", sequence=1)
    assert ballot.owed is None

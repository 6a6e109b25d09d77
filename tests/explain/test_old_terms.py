"""Copies of an entry from an earlier term are never counted (Raft paper, section 5.4.2 and Figure 8)."""

from swarmtui.explain import rules
from swarmtui.explain.entries import Copy, explain_entry
from swarmtui.explain.facts import ReportedRaftState
from tests.explain.facts import facts

MAJORITY = ("n2", "n3", "n4")
RED = (2, "transactions", "put colour = red")
NEW_LEADER = ReportedRaftState("leader", 3, last=6, commit=6)
COUNTED = "knew it to be on disk"


def test_an_old_entry_is_committed_with_one_of_the_leaders_own_term():
    explanation = explain_entry(5, {"n2": Copy(*RED, MAJORITY, 6, 3)}, facts(n2=NEW_LEADER))
    text = " ".join(explanation.answer)
    assert "n2 committed it indirectly, with entry 6 of its own term 3" in text
    assert COUNTED not in text
    assert explanation.rules == [rules.OWN_TERM]


def test_the_first_commit_counts_when_two_leaders_committed_an_entry():
    copies = {"n2": Copy(*RED, (*MAJORITY, "n5"), 6, 3), "n1": Copy(*RED, ("n1", "n2", "n3"), 5, 2)}
    assert f"{COUNTED} at n1, n2 and n3" in " ".join(explain_entry(5, copies, facts(n2=NEW_LEADER)).answer)


def test_a_node_that_does_not_report_the_term_of_the_commit_is_not_said_to_have_counted():
    explanation = explain_entry(5, {"n2": Copy(*RED, MAJORITY)}, facts(n2=NEW_LEADER))
    assert COUNTED not in " ".join(explanation.answer)
    assert rules.OWN_TERM in explanation.rules


def test_an_old_entry_on_a_majority_may_still_be_overwritten():
    """Figure 8 (c)."""
    known = facts(**dict.fromkeys(MAJORITY, ReportedRaftState("follower", 4, last=5, commit=4)))
    explanation = explain_entry(5, dict.fromkeys(MAJORITY, Copy(*RED)), known)
    assert "on 3 of 5 managers, but a leader of term 4 does not count copies" in explanation.answer[1]
    assert explanation.rules == [rules.OWN_TERM]

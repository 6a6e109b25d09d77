"""Explanations of elections and log entries, from events built out of the core's real effects."""

import attrs
import pytest

from swarmtui.explain import rules
from swarmtui.explain.elections import REASON_TEXTS, describe_win, explain_term
from swarmtui.explain.entries import Copy, describe_truncations, explain_entry
from swarmtui.explain.events import explain_event
from swarmtui.explain.explanation import Explanation
from swarmtui.explain.facts import ReportedRaftState
from swarmtui.explain.nodes import explain_node
from swarmtui.objects.events import EVENT_KINDS, Event
from swarmtui.objects.events.data import Assignment, RecordChange
from swarmtui.raft.commit_history import COMMITS_KEPT, CommitHistory
from swarmtui.raft.effects import Role
from swarmtui.raft.reasons import REASONS, Why
from tests.explain.facts import VOTERS, became, election, facts, narrated


def test_every_reason_of_the_core_has_its_rule():
    names = {Why(name).rule for name in REASONS}
    assert names <= rules.BY_REASON.keys()
    assert {Why(name).rule for name in REASON_TEXTS} <= names


def test_a_win_names_the_timer_and_the_voters():
    won = "n5 won: its 3.2 s timer ran out first; n2 and n3 voted for it, and n4 too late"
    assert describe_win(election(), 7) == won
    assert "its 64 s timer" in describe_win(election(pace=20), 7)


def test_a_winner_is_not_called_first_when_another_was_refused_before():
    behind = Why("log-behind", my_last=41, my_term=6, its_last=39, its_term=6)
    events = [
        became("n2", Role.PRE_CANDIDATE, term=6),
        narrated("n4", "pre-vote refused", behind, 6, to="n2"),
        *election(),
    ]
    explanation = explain_term(7, facts(events))
    assert explanation.answer[0].startswith("n5 won: its 3.2 s timer ran out;")
    assert "n4 refused n2's pre-vote: its log ends at 41, n2's at 39" in explanation.rows[3][2]


@pytest.mark.parametrize(
    ("why", "text", "section"),
    [
        (Why("log-behind", my_last=41, my_term=6, its_last=39, its_term=6), "its log ends at 41, n2's at 39", "5.4.1"),
        (
            Why("log-behind", my_last=41, my_term=6, its_last=50, its_term=5),
            "its log ends at 41 in term 6, n2's at 50 in the older term 5",
            "5.4.1",
        ),
        (Why("voted", vote="n5", mine=7), "it already voted for n5 in term 7", "5.2"),
        (Why("living-leader", voter="n4", leader="n1", age_ms=40), "it heard from its leader n1 only 40 ms ago", "6"),
        (
            Why("living-leader/itself", voter="n4", age_ms=40),
            "it is the leader and heard from a majority only 40 ms ago",
            "6",
        ),
        (Why("old-term/vote", asked=6, mine=7), "n2's term 6 is older than its own term 7", "5.1"),
        (Why("peer-says", said="{a newer reason}"), "{a newer reason}", "5.2"),
    ],
)
def test_a_refusal_is_described_alike_by_the_voter_and_the_candidate(why, text, section):
    for event in (narrated("n4", "vote refused", why, to="n2"), narrated("n2", "vote refused", why, by="n4")):
        explanation = explain_event(event, facts([event]))
        assert explanation.answer == [f"n4 refused n2: {text}."]
        assert explanation.rules[0].source == f"Raft paper, section {section}"


def test_split_votes_are_counted_and_unknown_terms_are_reported_as_unknown():
    events = [became("n1", Role.CANDIDATE), became("n2", Role.CANDIDATE), narrated("n3", "vote granted", to="n1")]
    known = facts(events, n1=ReportedRaftState("follower", 8))
    assert explain_term(7, known).answer == [
        "Nobody won term 7: n1 and n2 split the votes. 3 of 5 votes are needed, and n1 got 2, n2 got 1."
    ]
    assert "retained events include no election" in explain_term(5, known).answer[0]
    assert "has not begun" in explain_term(9, known).answer[0]


def test_a_restarted_leader_is_not_said_to_have_stepped_down():
    events = [*election(), became("n5", Role.FOLLOWER, Why("newer-term", seen=8, of="n1"), 8)]
    assert explain_event(attrs.evolve(events[-1]), facts(events)).answer[0].startswith("n5 stepped down")
    events[-1] = attrs.evolve(events[-1], seq=1)
    assert explain_event(events[-1], facts(events)).answer[0].startswith("n5 is a follower in term 8")


def test_the_committed_entry_is_explained_even_if_a_minority_holds_another():
    lost = narrated("n2", "truncated", after=40, last=43)
    lost = attrs.evolve(lost, data={**lost.data, "entries": [[41, 6, "put a = 1"]]})
    known = facts(
        [lost],
        n1=ReportedRaftState("leader", 6, last=43, commit=40),
        n2=ReportedRaftState("follower", 7, last=40, commit=40),
        n5=ReportedRaftState("leader", 7, last=41, commit=41),
    )
    copies = {"n1": Copy(6, "transactions", "put a = 1"), "n5": Copy(7, "transactions", "put a = 2", VOTERS[2:])}
    text = "\n".join(explain_entry(41, copies, known).lines(200))
    for part in (
        "in term 7: put a = 2",
        "on disk at n3, n4 and n5",
        "n2 had a different entry 41 (term 6: put a = 1)",
        "n1    has a different entry from term 6",
        "n2    does not have it: its log ends at 40",
        "n3    not responding",
    ):
        assert part in text
    assert "on 1 of 5 managers" in explain_entry(42, {"n1": copies["n1"]}, known).answer[1]
    assert "the longest log ends at 43" in explain_entry(44, {}, known).answer[0]
    assert (
        describe_truncations([lost, attrs.evolve(lost, node="n1")])
        == "n1 and n2 discarded entries 41 to 43: never committed"
    )


def test_a_leader_knows_the_holders_of_its_own_recent_commits_only():
    history = CommitHistory()
    history.record_commit(4, 6, {"a": 7, "b": 6, "c": 4})
    assert [history.find_commit(index) for index in (4, 5, 6, 7)] == [
        (0, ()),
        (6, ("a", "b")),
        (6, ("a", "b")),
        (0, ()),
    ]
    for index in range(6, 6 + COMMITS_KEPT):
        history.record_commit(index, index + 1, {"a": index + 1})
    assert history.find_commit(6) == (0, ())


@pytest.mark.parametrize("kind", EVENT_KINDS)
def test_an_event_without_data_from_an_older_node_still_has_text_and_a_rule(kind):
    explanation = explain_event(Event(1.0, "n1", 1, kind, "something"), facts())
    assert "something" in explanation.answer[0]
    assert explanation.rules


def test_lines_fit_their_width_and_hold_no_escape_sequence():
    text = "\x1b[2J" + "word " * 40
    lines = Explanation("", [text], [rules.COMMIT], ("NODE", "WHY"), [("n1", text)]).lines(50)
    assert all(len(line) <= 50 and line.isprintable() for line in lines)


def test_repeated_pre_votes_collapse_into_one_row():
    asked = [narrated("n5", "pre-vote asked again", Why("timer", timer_ms=500 + 100 * at)) for at in range(20)]
    *_, (_, before), (_, last) = explain_node("n5", facts([*election(), *asked])).rows
    assert "n5 won" in before
    assert last.endswith("(20 times in a row)")


def test_a_win_after_the_timeout_command_names_the_command():
    win = became("n5", Role.LEADER, Why("timer/asked", timer_ms=0, forced=True))
    assert describe_win([win], 7) == "n5 won: the timeout command expired its timer"


def test_an_entry_lists_the_changes_of_tasks_but_not_the_leaders_reasons():
    reports = {
        "service web updated": RecordChange(name="web"),
        "task web.1 assigned on n2": RecordChange(name="web.1", recorded="assigned"),
        "web.1 assigned to n2 (tasks there: 0)": Assignment(name="web", tasks=["t1"], had=[0, 0]),
    }
    events = [
        Event(1.0, "n1", seq, "task", text, index=41, data=data.as_dict())
        for seq, (text, data) in enumerate(reports.items())
    ]
    known = facts(events, n1=ReportedRaftState("leader", 7, last=41, commit=41))
    answer = explain_entry(41, {"n1": Copy(7, "transactions", "")}, known).answer
    assert "What it changed: service web updated; task web.1 assigned on n2." in answer


def test_the_details_of_a_commit_are_not_called_lost_while_the_leader_is_silent():
    known = facts(n2=ReportedRaftState("follower", 7, last=41, commit=41))
    answer = explain_entry(41, {"n2": Copy(7, "transactions", "")}, known).answer
    assert "No manager has reported the details" in " ".join(answer)

"""Every reason that the core gives is in the table, has its operands and formats as one line."""

import ast
import inspect
import re
import string
from typing import get_type_hints

import pytest

from swarmtui.raft import effects
from swarmtui.raft.candidate import Candidate
from swarmtui.raft.core import RaftCore
from swarmtui.raft.effects import Expelled, Narrate, ReadRefused, Refused, RoleChanged
from swarmtui.raft.inputs import CampaignAsked, Proposed, ReadAsked, Received, TransferAsked
from swarmtui.raft.messages import ReadReply, VoteReply
from swarmtui.raft.reasons import REASONS, Why
from tests.raft.why_calls import PACKAGE, why_calls

LINE_MAX = 200
PLAIN = {"genesis", "only-voter", "malformed/nothing", "malformed/configuration", "transfer/nobody", "no-leader"} | {
    "snapshot",
    "leader-changed",
    "leader-gone",
    "damaged-snapshot",
    "members/nothing",
    "members/joint",
}  # the reasons without operands


def fields(name: str) -> set[str]:
    return {field for _, field, _, _ in string.Formatter().parse(REASONS[name]) if field}


def test_every_reason_that_is_given_is_in_the_table_and_brings_its_operands():
    wrong = [
        f"{where}: {name}"
        for where, name, operands in why_calls()
        if name not in REASONS or not fields(name) <= operands or not (operands or name in PLAIN)
    ]
    assert not wrong


def test_every_reason_of_the_table_is_given_somewhere_and_is_one_line():
    given = {name: operands for _, name, operands in why_calls()}
    assert sorted(set(REASONS) - set(given)) == []
    for name in REASONS:
        why = Why(name, **dict.fromkeys(given[name], 1234567))
        assert re.fullmatch(r"[a-z]+(-[a-z]+)*(/[a-z]+(-[a-z]+)*)?", name)
        assert why.rule == name.split("/")[0]
        assert "\n" not in str(why), name
        assert 0 < len(str(why)) <= LINE_MAX, name


def test_effects_and_steps_take_reasons_and_no_texts():
    for effect in (Refused, ReadRefused, RoleChanged, Expelled):
        assert get_type_hints(effect)["why"] is Why
    for method in (RaftCore.become_follower, RaftCore.emit_role_changed, RaftCore.drop):
        assert inspect.signature(method).parameters["why"].annotation is Why
    for method in (RaftCore.begin_election, RaftCore.become_candidate, RaftCore.become_leader, Candidate.__init__):
        assert inspect.signature(method).parameters["cause"].annotation is Why
    narrated = [
        (path.name, call.lineno)
        for path in sorted(PACKAGE.glob("*.py"))
        for call in ast.walk(ast.parse(path.read_text()))
        if isinstance(call, ast.Call)
        and getattr(call.func, "attr", "") == "narrate"
        and {keyword.arg for keyword in call.keywords} & {"reason", "rule", "cause"}
    ]
    assert not narrated, "a reason is given as a Why"


def test_refusals_and_step_downs_of_a_cluster_name_rule_and_operands(cluster):
    """Each refusal has a rule and operands, and its text is not built until it is read."""
    built = []
    with pytest.MonkeyPatch.context() as patch:
        line = Why.__str__
        patch.setattr(Why, "__str__", lambda why: built.append(why.name) or line(why))
        cluster.feed("n2", Proposed(1, 1, (b"x",)))
        cluster.feed("n2", ReadAsked(2))
        cluster.feed("n1", CampaignAsked())
        cluster.feed("n1", Proposed(3, 7, (b"x",)))
        cluster.feed("n1", TransferAsked(4, "n1"))
        cluster.down.update({"n2", "n3"})
        cluster.run(0.6)
        assert not built
    told = {
        id: [e for e in cluster.effects[id] if isinstance(e, Refused | ReadRefused | RoleChanged)]
        for id in ("n1", "n2")
    }
    assert [effect.why.rule for effect in told["n2"][:2]] == ["not-leader", "no-leader"]
    assert [(e.why.rule, dict(e.why.operands)) for e in told["n1"] if isinstance(e, Refused)] == [
        ("wrong-term", {"asked": 7, "mine": 2}),
        ("transfer", {"node": "n1"}),
    ]
    left = told["n1"][-1]
    assert left.why.name == "contact-lost"
    assert left.why.operands == {"heard": "1 of 3", "needed": "2", "patience_ms": 500, "hears": ["n1"]}
    assert left.cause == "lost contact with a quorum: 1 of 3 voters heard within 500 ms, 2 needed"


def refused_vote(cluster, why):
    """Make n2 refuse n1's pre-vote for this reason, and return the resulting event."""
    cluster.down.update({"n2", "n3"})
    cluster.feed("n1", CampaignAsked())
    term = cluster.cores["n1"].term + 1
    reply = VoteReply(cluster="c", source="n2", target="n1", term=term - 1, granted=False, pre=True, why=why)
    cluster.feed("n1", Received(reply))
    return next(told for told in cluster.emitted("n1", Narrate) if told.what == "pre-vote refused")


def test_a_candidate_reports_why_its_pre_vote_was_refused(cluster):
    told = refused_vote(cluster, Why("voted", vote="n3", mine=4))
    assert (told.operands, told.why) == ({"by": "n2"}, Why("voted", vote="n3", mine=4))


def test_a_follower_passes_on_why_its_read_was_refused(cluster):
    cluster.elect()
    follower = next(id for id in cluster.cores if id != cluster.leader)
    cluster.isolate(follower)
    cluster.feed(follower, ReadAsked(5))
    (ticket,) = cluster.cores[follower].role.forwarded
    head = {"cluster": "c", "source": cluster.leader, "target": follower, "term": cluster.cores[follower].term}
    why = Why("too-many-reads", waiting=9)
    cluster.feed(follower, Received(ReadReply(**head, ticket=ticket, index=0, why=why)))
    assert cluster.emitted(follower, ReadRefused) == [ReadRefused(5, why)]


def test_a_refusal_without_a_reason_is_reported_as_such(cluster):
    told = refused_vote(cluster, None)
    assert str(told) == "pre-vote refused by n2: n2 gave no reason"


def test_a_narration_ends_with_its_reason():
    told = effects.Narrate("election", "vote refused", 3, 9, {"to": "n2"}, Why("voted", vote="n1", mine=3))
    assert str(told) == "vote refused to n2: voted for n1 in term 3"

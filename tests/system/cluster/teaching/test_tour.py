"""`swarmtui demo` on a real cluster: the screen shows what the captions say."""

import pytest

from tests.console.support.real_terminal import on_terminal
from tests.system.cluster.teaching.student import Student

pytestmark = pytest.mark.cluster

PORT_ALARMS = ("NOT ANSWERING", "nothing is listening")  # each running task of the tour listens
CLAIMS = {
    r"(n\d) won the election": ["{0} leads", "leads term|no-op", "KILLED"],
    "n5 still votes": ["drained", r"(?s)\A(?!.*Replicated log)"],
    r"(n\d) still has blue": ["{0}: blue", r"{0} .*!\d+!", "red at {0}: pending", "green at n.: acknowledged"],
    "Red was never": [r"(?s)\A(?!.*!\d+!)", "(n[1-5]: green +){{5}}"],
    "keep serving": ["NO QUORUM", "black at n4: refused", r"200 OK from web\.\d on n[456]"],
    "colour is green": ["5 of 5"],
    "That was the tour.*lesson run why-replicate": ["n1 leads"],
}


@pytest.mark.slow
def test_the_tour_starts_by_itself_and_continues_by_hand(cluster):
    with on_terminal(cluster, "demo", 80, 24) as terminal:
        terminal.forbidden_texts = PORT_ALARMS
        terminal.type("", "take over")
        terminal.type("", "put colour=blue: acknowledged", "AppendEntries", "success, has", "commits entry")
        terminal.type(" ", "─ A tour ", "PgDn")
        student = Student(terminal, heading="─ A tour ")
        student.checks(CLAIMS)
        terminal.type("q", "deleted the tour's cluster")
    assert not list(cluster.directory.glob("state/*/lessons/*"))


@pytest.mark.release
def test_a_looping_tour_plays_twice(cluster):
    with on_terminal(cluster, "demo --loop", 80, 24) as terminal:
        terminal.forbidden_texts = PORT_ALARMS
        for place in [*(f"step {number}/" for number in range(1, 12)), "No acknowledged write was lost"] * 2:
            terminal.type("", place)
        terminal.type("q", "deleted the tour's cluster")


@pytest.mark.slow
def test_the_tour_needs_a_terminal(cluster):
    assert "needs a terminal" in cluster.run("demo", expect=1).stderr

"""What a lesson's text points at is on the screen: each lesson on a real cluster, in a terminal of 80x24."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import TypeVar

import pytest

from swarmtui.commands.teaching.catalogue import packaged
from tests.cluster.conftest import RealCluster, wait_for
from tests.console.real_terminal import RealTerminal, on_terminal

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

T = TypeVar("T")
PAGE_DOWN = "\x1b[6~"
OFF_COURSE = "gone off course"
ANSWER = r"The answer is (\d+)"
LAST_MAJORITY = r"AT RISK.*2 of 3 up"

# For each lesson: a pattern in its text, and patterns that the console above it must show. {0} is the text's first group.
CLAIMS = {
    "first-election": {
        r"until term (\d+)": ["no leader", r"n1 \S+ +{0} ", "n2 KILLED", "n3 KILLED"],
        r"n1 stays in term (\d+)": ["n1 pre-vote +{0} "],
        r"(n\d) started a new term": ["{0} LEADER", "n[12] follower .*▮"],
        ANSWER: ["LEADER +{0} "],
        r"It follows (n\d) in term (\d+)": ["{0} LEADER", "n3 follower +{1} ", "t{1} .*committed 3/3"],
    },
    "kill-leader": {
        "a column for each manager": ["n1 LEADER", "entry +n1 +n2 +n3 +n4 +n5"],
        r"Entry (\d+) is committed": [" {0} t.*colour = blue.*committed"],
        r"(n\d) sent RequestVote": ["{0} LEADER", "n1 KILLED"],
        ANSWER: ["LEADER +{0} ", "new leader for term {0}"],
        r"n1 adopted term (\d+)": ["n1 follower +{0} ", "t{0} .*committed 5/5"],
    },
    "lose-quorum": {
        "committed by n1 and n2": [r"colour = blue +\d+ +\d+ +· +committed 2/3", LAST_MAJORITY],
        "stepped down": ["NO QUORUM", "n1 (follower|pre-vote)"],
        "The answer is 2": ["web.1 +n4 +● running", "web.2 +n4 +● running"],
        r"(n\d) leads term (\d+)": ["{0} LEADER +{1} "],
    },
    "partition": {
        "in n1's column only": [r"colour = red +\d+ +· +· +waiting 1/3", "red at n1: pending"],
        ANSWER: [" {0} t.*colour = red"],
        r"leads term (\d+) .* index (\d+) has two rows": [" {1} t{0} +new leader", " {1} t.*colour = red.*only on n1"],
        "Two copies of three": ["colour = green.*committed 2/3", "colour = red.*only on n1"],
        r"entry (\d+): red is struck out": [
            " {0} t.*colour = red.*overwritten",
            " {0} t.*new leader.*committed 3/3",
            "red at n1: refused",
        ],
    },
    "two-leaders": {
        r"have elected (n\d)": ["{0} LEADER", "n1 PAUSED"],
        r"Two leaders: n1 and (n\d)": ["n1 LEADER", "{0} LEADER"],
        ANSWER: [r"n1 LEADER\?? +{0} "],
        r"red at index (\d+).* stuck at (\d+)": [" {0} t.*red.*only on n1", "n1 LEADER.* {1}/{0} ", "green.*committed"],
        "is struck out": ["n1 follower", "colour = red.*overwritten"],
    },
    "split-vote": {
        "waiting for their timers": ["NO LEADER", "n2 follower .*▮", "n3 follower .*▮"],
        "each refusing the other": ["refused.*voted for n2", "refused.*voted for n3"],
        ANSWER: ["n2 candidate +{0} ", "n3 candidate +{0} "],
        r"(n\d) timed out first and won term (\d+). Term (\d+)": ["{0} LEADER +{1} ", " t{1} ", r"(?s)\A(?!.* t{2} )"],
    },
    "drain": {
        "one each": ["n1 +● running", "n2 +● running", "n3 +● running"],
        "stopped gracefully": ["n3 +○ shutdown", "n3 follower .*drained", "3 of 3 up"],
        "does not replace a healthy task": ["n3 follower .*▮.* – "],
        "n3 has a task again": ["web.4 +n3 +● running"],
        "n3 was gone": ["web.4 +n[12] +● running", LAST_MAJORITY],
        ANSWER: ["(?s)(n1 +● running.*){{{0}}}"],
    },
    "rolling-update": {
        r"their settings: (\w+)": [r"(?s)(running +\w+ +{0}.*){{3}}"],
        r"shown as (\w+)": [r"(?s)(running +\w+ +{0}.*){{3}}"],
        r"rolled back to VERSION=2 \((\w+)\)": ["web: rollback completed, back on version {0}"],
        ANSWER: ["(?s)(✗ failed.*){{{0}}}"],
        "both updates and the rollback": ["web update completed", "web rolling back", "web rollback completed"],
    },
    "catch-up": {
        "matchIndex lagged": ["count = 10 .*committed 3/3"],
        r"ends at (\d+). The others are at (\d+)": ["n3 KILLED.*/{0} ", "n1 LEADER.* {1}/"],
        r"a snapshot at (\d+)": ["n1 .*snapshot at {0}"],
        ANSWER: ["n3 .*snapshot {0} installed"],
    },
    "one-write": {
        "The row colour": ["(n[1-5]: blue +){{5}}", "put colour=blue: acknowledged"],
        r"added entry (\d+)": [" {0} t.*green.*waiting 1/5", "n1: blue ", r"n2: blue\?", "green at n1: pending"],
        "Replicate:": ["green.*waiting 2/5", "n1: blue +n2: blue ", "green at n1: pending"],
        ANSWER: ["n1 LEADER.* {0}/"],
        "Commit:": ["green.*committed 3/5", "n1: green", "green at n1: acknowledged"],
        "even a heartbeat": ["(n[1-5]: green +){{5}}"],
    },
    "reads": {
        "and answered blue": ["get colour at n1: blue"],
        ANSWER: ["n1 LEADER.* {0}/", "n1: blue ", "n[23]: green", "put colour=green: acknowledged"],
        "answered blue at once": ["green: acknowledged.*get --stale colour at n1: blue"],
        "The read is pending": ["get colour at n1: pending"],
        "The result: green": ["n1 follower", "get colour at n1: green"],
    },
    "membership": {
        "That took two entries": ["voters n1 n2 n3 learners n4", "voters n1 n2 n3 n4 .*committed 4/4"],
        "The answer is 3": ["4 of 4 up"],
        "still a voter": ["AT RISK.*3 of 4 up", "colour = blue.*committed 3/4"],
        "The voters are": ["voters n1 n2 n4 .*committed 3/3", "3 of 3 up"],
        "yet green is committed": [LAST_MAJORITY, "n4: green", "put colour=green: acknowledged"],
    },
}


class Student:
    def __init__(self, terminal: RealTerminal, heading: str = "─ Lesson ") -> None:
        self.terminal, self._heading = terminal, heading

    def checks(self, claims: dict[str, list[str]]) -> None:
        for claim, patterns in claims.items():
            groups = self.read_until(claim)
            for pattern in patterns:
                self.sees(pattern.format(*groups))

    def read_until(self, pattern: str) -> tuple[str, ...]:
        """Turn pages until the text matches, and return the pattern's groups."""
        page = self._wait("a page", self._page)
        while not (found := re.search(pattern, page)):
            assert OFF_COURSE not in page, self.terminal.read()
            self.terminal.type(PAGE_DOWN)
            page = self._wait(f"a page with {pattern!r}", lambda old=page: (new := self._page()) != old and new)
        return found.groups()

    def sees(self, pattern: str) -> None:
        self._wait(repr(pattern), lambda: re.search(pattern, self.terminal.read().partition(self._heading)[0]))

    def _page(self) -> str:
        """The lesson's text, or "" while a step runs or the panel is being redrawn."""
        first, second = (self.terminal.read().partition(self._heading)[2] for _ in range(2))
        text = re.split("runs:|type .* here|\n.*pgup", first)[0]
        return " ".join(text.split()) if first == second and "pgup" in first else ""

    def _wait(self, what: str, look: Callable[[], T]) -> T:
        try:
            return wait_for(what, look)
        except BaseException as error:
            error.add_note(self.terminal.read())
            raise


@contextmanager
def student_of(cluster: RealCluster, name: str) -> Iterator[Student]:
    with on_terminal(cluster, f"lesson run {name}", 80, 24) as terminal:
        yield Student(terminal)
        terminal.type("q", "deleted the lesson's cluster")
    assert not list(cluster.directory.glob("state/*/lessons/*"))


@pytest.mark.parametrize("name", packaged())
def test_what_the_text_points_at_is_on_the_screen(cluster, name):
    with student_of(cluster, name) as student:
        student.checks(CLAIMS[name])
        student.read_until("That was the lesson")


def test_healing_too_early_stops_the_lesson_and_it_can_be_restarted(cluster):
    with student_of(cluster, "partition") as student:
        student.read_until("in n1's column only")
        student.terminal.type(":offer n1 colour pink\r", "not acknowledged", "put colour = pink", "pink at n1: pending")
        student.terminal.type("H", "no faults")
        student.terminal.type(PAGE_DOWN, OFF_COURSE, "restart")
        student.terminal.type(PAGE_DOWN, "A partition will separate", "committed 3/3")
        assert "put colour" not in student.terminal.read()

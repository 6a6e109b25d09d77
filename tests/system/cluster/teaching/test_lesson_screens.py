"""The screen shows what each lesson's text describes, on a real cluster and an 80x24 terminal."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from swarmtui.commands.local.teaching.catalogue import find_lesson, packaged_lessons
from swarmtui.lab.script import find_script
from swarmtui.lessons.syllabus import OPENING_SCENES
from tests.console.support.real_terminal import on_terminal
from tests.system.cluster.real_cluster import RealCluster
from tests.system.cluster.teaching.student import PAGE_DOWN, Student

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

ANSWER = r"The answer is (\d+)"
LAST_MAJORITY = r"AT RISK.*2 of 3"
REPAIR = ["▸ │◀─+.*AppendEntries", r"discards entry \d+ \(red\)"]
IN_PRE_VOTE = r"△ pre-vote|△ n\d"
NO_ALARMS = rf"(?s)\A(?!.*(NO QUORUM|no quorum|NO LEADER|LEADER\?|AT RISK|writes stopped|{IN_PRE_VOTE}))"


def logs_end_with(box: str, managers: int) -> str:
    return rf"(?s)(n\d [^\n]*{box} [^][()!·\n]*│.*){{{{{managers}}}}}"


# For each lesson: a pattern in its text, and the patterns that the console must then show. {0} is the first group.
CLAIMS = {
    "why-replicate": {
        "has acknowledged the write": ["n1: blue", "colour=blue: acknowledged", "put colour = blue"],
        "The read failed": ["KILLED", "STALE", "get colour: refused"],
        "all three have blue": ["(n[1-3]: blue +){{3}}", logs_end_with("]", 3)],
        "read blue and wrote green": ["KILLED", "get colour: blue", "n2: green +n3: green"],
    },
    "takeover": {
        "a new task took the slot": ["web.2 +n. +● running", "web.2 +n. +✗ failed"],
        "The answer is 1": ["UPDATING 1/3", "new +n. +● running", "(?s)(old +n. +● running.*){{2}}"],
        "has died with its node": ["NO LEADER", "old +n3 +✗ lost"],
        r"(n\d) was elected": ["{0} leads", "(?s)(n[12] +● running.*){{3}}"],
        r"completed it in term (\d+)": ["web update of env VERSION", "t{0} +service web update completed"],
    },
    "compare-and-swap": {
        "a lost update": ["(n[1-3]: 120 +){{3}}", "A: .*110: acknowledged.*B: .*120: acknowledged"],
        ANSWER: [r"{0} t\d+ +put balance = 100"],
        "Both are in the log": ["no change: put balance = 120", "(n[1-3]: 110 +){{3}}", r"120 if version \d+: refused"],
        "both payments count": ["(n[1-3]: 130 +){{3}}"],
        r"at version (\d+),.* is now (\d+)": [r"{0} t\d+ +create service web", r"{1} t\d+ +service web replicas 1"],
        "their entries in one order": ["put balance = 130", "service web replicas 1", "task web.1 running"],
    },
    "mutual-exclusion": {
        "beta waits": ["alpha.* got the lock", "beta.* waiting for the lock", "(n[1-3]: alpha +){{3}}"],
        ANSWER: ["‖ alpha", "beta.* got the lock at index {0}"],
        "still beta": ["alpha.*LockLost", "(n[1-3]: beta +){{3}}", "get author: beta"],
    },
    "first-election": {
        "restarted as followers": ["(follower.*){{3}}", "( ▮.*){{3}}", "TIMERS STOPPED", NO_ALARMS],
        "This trial is the pre-vote": ["△ n1 pre-vote", "(?s)(PAUSED.*){{2}}", "PreVote ×2"],
        "n1 is a candidate": [
            "▲ n1 candidate .*▮.*1 vote, needs 2",
            "├╌+▷.*RequestVote",
            NO_ALARMS,
        ],
        ANSWER: ["▲ n1 candidate +{0} "],
        r"leader of term (\d+)": [
            "n1 leads term {0}",
            "with 2 of 3 votes",
            "n3 follower +{0} +n1 ",
            "RequestVote reply: granted",
            NO_ALARMS,
        ],
        "resets them with heartbeats": ["( ▮.*){{2}}"],
        r"every \[(\d+)] comes from": [logs_end_with(r"\[{0}]", 3)],
    },
    "kill-leader": {
        "a row for each manager": ["◆ n1 .*leader", logs_end_with("]", 5)],
        r"Entry (\d+) is committed": ["entry {0}", "put colour = blue", "AppendEntries", logs_end_with("]", 5)],
        r"(n\d) sent RequestVote": ["{0} leads", "RequestVote", "with 3 of 5 votes", "KILLED"],
        ANSWER: ["leads term {0}", r"] \[{0}]"],
        r"n1 adopted term (\d+)": [logs_end_with(r"\[{0}]", 5)],
    },
    "lose-quorum": {
        "committed by n1 and n2": ["colour=blue: acknowledged", "n1: blue +n2: blue ", "✗ n3 .* · ", LAST_MAJORITY],
        "stepped down": ["NO QUORUM", "║ △ pre-vote", "△ n1 "],
        "Both failed.*no quorum": ["colour=red: refused · scale web=3: refused", "colour +n1: blue"],
        "The answer is 2": ["web.1 +n4 +● running", "web.2 +n4 +● running"],
        "is not replaced": ["web.1 +n4 +✗ failed", "web.2 +n4 +● running", r"(?s)\A(?!.*web.1 +n4 +● running)"],
        r"(n\d) leads term (\d+)": ["{0} leads term {1}", "web.1 +n4 +● running"],
    },
    "partition": {
        "in n1's row only": [r"n1 .*] \(\d+ red\)", "n2 .*] +· ", "n3 .*] +· ", "red at n1: pending", NO_ALARMS],
        ANSWER: ["{0} put colour = red"],
        r"leads term (\d+) .* marked with !": [r"n1 .*!\d+!", r"n2 .*\[{0}]", r"n3 .*\[{0}]", "conflict: .* = red"],
        "Two copies of three": ["colour=green: acknowledged", "n1: unset +n2: green +n3: green"],
        "red is gone": [logs_end_with("]", 3), r"(?s)\A(?!.*!\d+!)", "red at n1: refused"],
        "This is the repair": REPAIR,
    },
    "two-leaders": {
        r"have elected (n\d)": ["{0} leads", "‖ n1 .*paused"],
        r"Two leaders: n1 and (n\d)": ["◆ n1 ", "◆ {0} ", "(◆ LEADER .*){{2}}"],
        ANSWER: ["━ term {0} ━"],
        "The ! marks": [r"n1 .*!\d+!", "red at n1: pending", "green at n.: acknowledged"],
        "Red was overwritten": [logs_end_with("]", 5), "(n[1-5]: green +){{5}}"],
        "This is the repair": REPAIR,
    },
    "split-vote": {
        "waiting for their timers": ["NO LEADER", "(follower.*){{2}}", "( ▮.*){{2}}", "TIMERS STOPPED"],
        "each refusing the other": ["(?s)(RequestVote reply: refused.*){{2}}", "split vote"],
        ANSWER: ["(?s)(▲ n. candidate +{0} .*){{2}}"],
        r"Term (\d+) is split too": ["(?s)(▲ n. candidate +{0} [^\n]*▮[^\n]*1 vote, needs 2.*){{2}}"],
        r"(n\d) timed out first and won term (\d+)": ["{0} leads term {1}", "with 2 of 3 votes"],
        r"Terms (\d+) and (\d+) had no leader": ["Replicated log", r"(?s)\A(?!.*\[({0}|{1})])"],
    },
    "drain": {
        "one each": ["n1 +● running", "n2 +● running", "n3 +● running"],
        "stopped gracefully": ["n3 +○ shutdown", "(follower.*){{2}}", "drained", "3 of 3"],
        "does not replace a healthy task": [
            r"web.3 +n[12] +● running",
            r"[│┃] ● web\.3",
            r"(?s)\A(?!.*(drained|n3 +● running))",
        ],
        "n3 has a task again": ["web.4 +n3 +● running"],
        "n3 was gone": ["web.4 +n[12] +● running", LAST_MAJORITY],
        ANSWER: ["(?s)(n1 +● running.*){{{0}}}"],
    },
    "rolling-update": {
        "Every slot has a new task": ["(?s)(● running.*){{3}}"],
        "paused the update": ["(?s)(old +n. +● running.*){{2}}", "new +n. +✗ .*exit 1"],
        ANSWER: ["(?s)(old +n. +● running.*){{{0}}}"],
        "keeps the task that failed": ["(?s)(● running.*){{3}}", "✗ failed"],
        "which end with the rollback": ["web update completed", "web rolling back", "web rollback completed"],
    },
    "catch-up": {
        "behind for a moment": ["count = 10", logs_end_with("]", 3)],
        r"ends at (\d+). The others are at (\d+)": ["✗ n3 .*] +· .*killed", "index .* {0} ", "newest: {1} ", NO_ALARMS],
        r"marked ▤, so its log now begins at (\d+)": [r"n1 .*▤.*\[2]", "index .* {0} ", "▤ in a snapshot"],
        ANSWER: ["InstallSnapshot: up to {0}"],
    },
    "one-write": {
        "Each card shows": ["(n[1-5]: blue +){{5}}", "put colour=blue: acknowledged"],
        r"added entry (\d+)": [
            "entry {0}",
            "AppendEntries {0} +green +not arrived",
            r"n1 .*] \(",
            r"n2: blue\?",
            "at n1: pending",
            NO_ALARMS,
        ],
        "Replicate:": [
            "AppendEntries reply: success",
            r"n2 .*] \(",
            "n1: blue +n2: blue ",
            "green at n1: pending",
            "n1 leads",
            NO_ALARMS,
        ],
        ANSWER: [r"term voted .* {0} +\d+ +colour", NO_ALARMS],
        "Commit:": ["with 3 of 5 copies", "n1: green", "green at n1: acknowledged", NO_ALARMS],
        "even a heartbeat": ["(n[1-5]: green +){{5}}"],
    },
    "reads": {
        "and answered blue": ["get colour at n1: blue"],
        ANSWER: ["◆ n1 .*] +· ", "n1: blue ", "n[23]: green", "put colour=green: acknowledged", NO_ALARMS],
        "answered blue at once": ["green: acknowledged.*get --stale colour at n1: blue, stale"],
        "The read is pending": ["get colour at n1: pending"],
        "The result: green": ["(follower.*){{2}}", "get colour at n1: green"],
    },
    "membership": {
        "That took two entries": ["voters n1 n2 n3 learners n4", "voters n1 n2 n3 n4 .*committed 4/4"],
        "The answer is 3": ["4 of 4"],
        "still a voter": ["AT RISK.*3 of 4", "✗ n3 .*killed", "colour=blue: acknowledged"],
        "The voters are": ["voters n1 n2 n4 .*committed 3/3", "3 of 3"],
        "yet green is committed": [LAST_MAJORITY, "n4: green", "put colour=green: acknowledged"],
    },
}


@contextmanager
def student_of(cluster: RealCluster, name: str) -> Iterator[Student]:
    with on_terminal(cluster, f"lesson run {name}", 80, 24) as terminal:
        if name in OPENING_SCENES:
            terminal.type("", "SIMULATED")
            pages = sum(bool(step.caption) for step in find_script(OPENING_SCENES[name], Path()).steps)
            terminal.type(PAGE_DOWN * pages, "goes on with real managers")
            terminal.type(PAGE_DOWN, "starting a cluster")
        yield Student(terminal)
        terminal.type("q", "deleted the lesson's cluster")
    assert not list(cluster.directory.glob("state/*/lessons/*"))


@pytest.mark.parametrize(
    "name",
    [
        pytest.param(name, marks=() if name in ("kill-leader", "partition") else pytest.mark.release)
        for name in packaged_lessons()
        if not find_lesson(name, Path()).is_exercise
    ],
)
def test_the_screen_shows_what_the_lesson_describes(cluster, name):
    with student_of(cluster, name) as student:
        student.checks(CLAIMS[name])
        student.read_until("That was the lesson")


def test_healing_too_early_stops_the_lesson_and_it_can_be_restarted(cluster):
    with student_of(cluster, "partition") as student:
        student.read_until("in n1's row only")
        student.terminal.type(":offer n1 colour pink\r", "not acknowledged", "pink at n1: pending")
        student.sees(r"n1 .*\(\d+ red\) \(\d+ pink\)")
        student.terminal.type("H", "the timers are stopped: + starts them")
        student.terminal.type(PAGE_DOWN, "The cluster has changed", "partition n1", "waiting for you")
        student.terminal.type(PAGE_DOWN, "starting a cluster")
        student.terminal.type("", "in n1's row only", "red at n1: pending")
        assert "pink" not in student.terminal.read()


@pytest.mark.release
def test_no_goal_says_that_writes_work_while_the_hints_keep_the_leader_cut_off(cluster):
    with student_of(cluster, "lose-write") as student:
        student.read_until("Get a write into")
        student.terminal.type(":pace stop\r", "TIMERS STOPPED")
        student.terminal.type(":partition n1\r", "writes stopped")
        assert "Writes work" not in student.terminal.read()


@pytest.mark.release
def test_a_student_recovers_a_lost_majority_in_the_console_and_goes_on_to_the_next_exercise(cluster):
    with student_of(cluster, "lost-majority") as student:
        terminal = student.terminal
        student.read_until("Get a working cluster")
        terminal.type(":swarm init --force-new-cluster\r", "may be lost", "nothing was changed")
        terminal.type(":swarm init --force-new-cluster --yes\r", "n1 is now the only manager")
        terminal.type("q", "✓ Writes work")
        for _ in range(2):
            cluster.run("--cluster", "lesson", "swarm", "join", "--role", "manager")
        terminal.type("", "Solved.")
        terminal.type(PAGE_DOWN, "$ docker swarm init")
        terminal.type(PAGE_DOWN, "A zone is a group")
    assert "lost-majority true" in cluster.run("lesson", "ls", "--format", "{{.Name}} {{.Done}}").stdout


@pytest.mark.release
def test_a_real_request_fails_if_the_only_task_loses_its_power(cluster):
    with student_of(cluster, "power-cuts") as student:
        student.read_until("Prepare the cluster")
        student.terminal.type(":kill n1\r", 'This rule was broken: "No request fails"')

"""A lesson says in plain words, and with a command, what it needs of a cluster that the student has changed."""

from pathlib import Path

import pytest

from swarmtui.commands.local.teaching.catalogue import find_lesson
from swarmtui.lessons.needs import describe_needs
from swarmtui.lessons.variables import LessonCondition
from swarmtui.wire.host_calls import FaultReport


def fault(text: str, *nodes: str) -> FaultReport:
    return FaultReport(id=1, kind=text.split()[0], text=text, since=0.0, until=None, nodes=nodes)


def needs(*, present: list[FaultReport], own: list[FaultReport]) -> list[str]:
    condition = LessonCondition("faults", "==", str(len(own)))
    return describe_needs([condition], {"faults": str(len(present))}, present, own)


def test_the_students_faults_must_end():
    present = [fault("kill n2", "n2"), fault("pause n3", "n3"), fault("kill n4", "n4"), fault("cut n1 n5", "n1", "n5")]
    assert needs(present=present, own=[]) == [
        "n2 n4 running again (:start n2 n4)",
        "n3 running again (:resume n3)",
        'an end to "cut n1 n5" (:undo)',
    ]


def test_the_lessons_own_faults_must_return():
    own = [fault("pace stop"), fault("pause n2", "n2"), fault("pause n3", "n3"), fault("partition n1 / n2", "n1", "n2")]
    assert needs(present=[], own=own) == [
        "the timers as before (:pace stop)",
        "n2 n3 paused again (:pause n2 n3)",
        "the network as before (:partition n1 / n2)",
    ]


def test_as_many_other_faults_do_not_replace_the_lessons_own():
    own = [fault("kill n3", "n3"), fault("kill n4", "n4")]
    assert needs(present=[fault("kill n4", "n4"), fault("kill n2", "n2")], own=own) == [
        "n2 running again (:start n2)",
        "n3 killed again (:kill n3)",
    ]
    assert needs(present=own[::-1], own=own) == []


def test_any_fault_counts_if_the_lesson_has_left_it_to_the_student():
    condition = LessonCondition("faults", "==", "1")
    assert describe_needs([condition], {"faults": "1"}, [fault("kill n2", "n2")], []) == []


@pytest.mark.parametrize(
    ("name", "step", "healed", "need"),
    [
        ("one-write", 2, {"n1.last": "7", "n1.commit": "7"}, "an uncommitted entry in n1's log"),
        ("partition", 5, {"n1.last": "9", "n1.commit": "9"}, "an uncommitted entry in n1's log"),
        ("takeover", 5, {"web.update": "completed"}, "web's update to be updating (it is completed)"),
        ("catch-up", 3, {"n3.match": "58", "had": "16"}, "n3's last index to be at most 16 (it is 58)"),
    ],
)
def test_the_same_faults_do_not_suffice_if_the_cluster_has_recovered_meanwhile(name, step, healed, need):
    requires = find_lesson(name, Path()).steps[step - 1].requires
    assert need in describe_needs(requires, healed, [], [])

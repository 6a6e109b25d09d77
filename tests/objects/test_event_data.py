"""Events are read and written through their declarations. These tests check the spellings that mypy cannot."""

import re
import string
from pathlib import Path

import pytest

import swarmtui
from swarmtui.explain.elections import REASON_TEXTS
from swarmtui.objects.events import Event, EventKind
from swarmtui.objects.events import data as event_data
from swarmtui.objects.events.data import (
    EventData,
    EventName,
    FaultAction,
    Milestone,
    Named,
    Operands,
    RaftRole,
    Reason,
    ReasonCode,
    RecordChange,
    RoleChange,
    TaskReport,
    Truncation,
)
from swarmtui.objects.faults.fault_kinds import FaultKind
from swarmtui.raft import effects
from swarmtui.raft.notes import Note, NoteOperands, Topic
from swarmtui.raft.reasons import REASONS, Why
from tests.raft.why_calls import why_calls

PACKAGE = Path(swarmtui.__file__).parent
RELEASED_NOTES = {
    *("no pre-vote asked", "pre-vote asked again", "pre-vote granted", "pre-vote refused"),
    *("vote granted", "vote refused", "hears no majority", "hears a majority again"),
    *("append refused", "truncated", "acknowledged entries are gone", "gap", "dropped"),
    *("snapshot begun", "snapshot received", "snapshot refused", "transfer begun", "transfer given up"),
    *("members", "promoted", "promotion waits", "catching up given up"),
}
OTHER_RELEASED_NAMES = {"snapshot taken", "snapshot installed", "leading", "write", "read", "transfer", "shutdown"}
UNTYPED_USE = re.compile(
    r"""
    \.data(\[["']|\.(get|keys|items)\()
    | ["']\ (not\ )?in\ \w+\.data\b
    | (\ =\ |\*\*|dict\()event\.data\b
    | \bdata=(\{|dict\()
    | (event\.kind|\.what|(event_name|event_subtype|election_step|new_role|reason_code)\(\w+\))
      \ (==|!=|in|not\ in)\ \(?"\w
    """,
    re.VERBOSE,
)


def event_with(data: dict, kind: str = "election") -> Event:
    return Event(0.0, "n1", 1, kind, "text", data=data)


def test_only_the_declarations_spell_out_names_and_fields():
    found = [
        f"{path.relative_to(PACKAGE)}: {line.strip()}"
        for path in PACKAGE.rglob("*.py")
        if path != PACKAGE / "objects/events/data.py" and "event" in (source := path.read_text())
        for line in source.splitlines()
        if ("data" in line or ' "' in line or ' ("' in line) and UNTYPED_USE.search(line)
    ]
    assert found == []


def test_names_keep_their_released_spelling():
    assert set(Note) == RELEASED_NOTES
    assert set(EventName) - set(Note) == OTHER_RELEASED_NAMES
    for member in (*EventKind, *FaultAction, *FaultKind, *Topic):
        assert member.value == member.name.lower()
    assert {note for note in Note if note.topic is Topic.ELECTION} == {note for note in Note if "vote" in note}


def test_readers_use_the_names_of_the_raft_core():
    assert set(RaftRole) == set(effects.Role)
    assert set(ReasonCode) <= {Why(name).rule for name in REASONS}
    assert set(effects._OPERAND_TEXTS) <= set(NoteOperands.__annotations__)


def test_each_reason_brings_the_operands_that_are_read():
    read = {
        "timer": {"timer_ms"},
        "timer/asked": {"forced"},
        "dial-refused": {"leader"},
        "newer-term": {"of"},
        "old-term/vote": {"asked"},
        "conflict/missing": {"here"},
        "voted": {"vote"},
        "log-behind": {"my_term", "its_term"},
    }
    assert set().union(*read.values()) == set(Operands.__struct_fields__)
    for where, name, operands in why_calls():
        text = REASON_TEXTS.get(name) or REASON_TEXTS.get(Why(name).rule, "")
        placeholders = {field for _, field, _, _ in string.Formatter().parse(text) if field}
        assert placeholders - {"other"} <= {operand.removesuffix("_ms") for operand in operands}, where
        assert read.get(name, set()) <= operands, where


def test_each_class_is_recognized_by_one_of_its_fields():
    for declared in vars(event_data).values():
        if isinstance(declared, type) and hasattr(declared, "KEY"):
            assert declared.KEY in declared.__struct_fields__


@pytest.mark.parametrize(
    ("read", "data", "value"),
    [
        (event_data.event_name, Named(what=EventName.SHUTDOWN), "shutdown"),
        (event_data.event_name, Milestone(milestone=EventName.LEADING), "leading"),
        (event_data.new_role, RoleChange(role=RaftRole.LEADER), "leader"),
        (event_data.reason_code, Reason(rule=ReasonCode.TIMER), "timer"),
        (event_data.reported_state, TaskReport(state="failed"), "failed"),
        (event_data.recorded_state, RecordChange(name="web.1", recorded="failed"), "failed"),
        (event_data.recorded_brief, RecordChange(name="web.1", brief="exit 1"), "exit 1"),
        (event_data.is_derived, EventData(derived=True), True),
    ],
)
def test_a_single_field_is_read_as_it_is_declared(read, data, value):
    assert read(event_with(data.as_dict())) == value
    assert not read(event_with({}))


def test_empty_values_are_written_and_absent_fields_are_not():
    report = TaskReport(state="failed", pid=0, exit_code=None, detail="", by_user=False)
    assert report.as_dict() == {"state": "failed", "pid": 0, "exit_code": None, "detail": "", "by_user": False}
    assert TaskReport.from_event(event_with(report.as_dict(), "task")) == report


def test_a_newer_event_is_read_and_a_malformed_one_is_not():
    assert RoleChange.from_event(event_with({"role": "witness", "zone": 3})) == RoleChange(role="witness")
    assert RoleChange.from_event(event_with({"role": "manager"}, "host")) is None
    assert Truncation.from_event(event_with({"what": "truncated", "after": "seven"})) is None

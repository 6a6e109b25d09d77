"""Checks that no service starts before a dependency that the same step starts, replaces or runs again."""

from tests.system.sequences.driver import Entry, Finding
from tests.system.sequences.model import Project
from tests.system.sequences.projects import Condition

BEGINNINGS = ("start", "job")
EVENT_THAT_MEETS = {Condition.STARTED: "start", Condition.HEALTHY: "ready", Condition.COMPLETED: "done"}
FIRST_LINE_DELAY_S = 0.3  # a program counts as started before it can write to the journal


def check_order(before: Project, after: Project, entries: list[Entry]) -> None:
    """Raise Finding if a service started early. `entries` is the journal of the step between the two states."""
    own = [entry for entry in entries if entry.project == after.files.directory]
    first_starts = {entry.service: entry for entry in reversed(own) if entry.event in BEGINNINGS}
    for name in before.servers():
        if before.wanted(name) and before.services[name].spec.bad:
            first_starts.pop(name, None)  # It keeps crashing, so it starts whatever the step does.
    crashing = {name for name, start in first_starts.items() if "bad" in start.version}
    for name, start in first_starts.items():
        for need in after.waits_of(name):
            if need.condition is Condition.STARTED and need.service in crashing and before.lost_power:
                continue  # A crash from before the power cut meets this condition too.
            event = EVENT_THAT_MEETS[need.condition]
            limit_s = float(start.time)
            if need.condition is Condition.STARTED:
                limit_s += FIRST_LINE_DELAY_S
            happened = {(entry.service, entry.event) for entry in own if float(entry.time) <= limit_s}
            if need.service in first_starts and (need.service, event) not in happened:
                raise Finding(f"{name} started before {need.service} met the condition {need.condition.value}")

"""Defines the variables that a lesson can show or test, such as `leader` and `n2.term`."""

from __future__ import annotations

import operator
import re
from collections.abc import Iterable, Mapping, Sequence

import attrs

from swarmtui.objects.membership import majority
from swarmtui.objects.records import AnyRecord, KeyValue, Node, Service, Task
from swarmtui.objects.states import TaskState
from swarmtui.objects.versions import version_label
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.wire.host_calls import FaultReport
from swarmtui.wire.node_calls import NodeReport

NONE = "none"  # a variable's value if it is missing or its node is not responding
KEYS = "kv."
OUTCOME = "client.outcome"
CLUSTER_VARIABLES = ("leader", "leaders", "term", "commit", "faults", "raft.voters", "raft.quorum", OUTCOME)
LOG_VARIABLES = ("term", "first", "last", "commit", "snapshot")
NODE_VARIABLES = ("role", *LOG_VARIABLES, "status", "tasks")
SERVICE_VARIABLES = ("running", "failed", "update", "version")
PLACEHOLDER = re.compile(r"(?<![${])\{([A-Za-z][\w./-]*)\}")  # excludes ${VARIABLE} and {{.Template}}
_COMPARISONS = {"<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}
_SIGN_WORDS = {"==": "", "!=": "other than ", "<": "below ", "<=": "at most ", ">": "above ", ">=": "at least "}

Variables = Mapping[str, str]


def variable_names(cluster: ClusterFile) -> list[str]:
    """Return the names of all variables that a lesson can use, except those under `kv.`."""
    return [
        *CLUSTER_VARIABLES,
        *(f"{node.name}.{what}" for node in cluster.nodes for what in NODE_VARIABLES),
        *(f"{service}.{what}" for service in cluster.services for what in SERVICE_VARIABLES),
    ]


def collect_variables(
    reports: Sequence[NodeReport], records: Sequence[AnyRecord], faults: Sequence[FaultReport]
) -> Variables:
    found: dict[str, object] = {"leaders": sum(report.raft_role == "leader" for report in reports)}
    found["faults"] = sum(fault.kind != "pace" for fault in faults)
    for report in sorted(reports, key=lambda report: report.term):
        found |= {f"{report.name}.{what}": getattr(report, what) for what in LOG_VARIABLES}
        found |= {f"{report.name}.role": report.raft_role, "term": report.term}
        if report.holds_quorum:
            found |= {"leader": report.name, "commit": report.commit}
            found |= {"raft.voters": len(report.voters), "raft.quorum": majority(len(report.voters))}
    tasks = [record for record in records if isinstance(record, Task)]
    for record in records:
        if isinstance(record, KeyValue):
            found[KEYS + record.id] = record.value.decode(errors="replace")
        elif isinstance(record, Node):
            found[f"{record.name}.status"] = record.status.state
            found[f"{record.name}.tasks"] = _count_running(task for task in tasks if task.node_id == record.id)
        elif isinstance(record, Service):
            own = [task for task in tasks if task.service_id == record.id]
            found[f"{record.name}.running"] = _count_running(own)
            found[f"{record.name}.failed"] = sum(task.status.state is TaskState.FAILED for task in own)
            found[f"{record.name}.version"] = version_label(record.spec.task_template)
            found[f"{record.name}.update"] = record.update_status.state if record.update_status else NONE
    return {name: str(value) for name, value in found.items()}


def _count_running(tasks: Iterable[Task]) -> int:
    return sum(task.status.state is task.desired_state is TaskState.RUNNING for task in tasks)


def fill_placeholders(text: str, variables: Variables) -> str:
    return PLACEHOLDER.sub(lambda found: variables.get(found[1], NONE), text)


@attrs.frozen
class LessonCondition:
    variable: str
    sign: str
    value: str

    @classmethod
    def parse(cls, text: str) -> LessonCondition:
        """Parse a condition such as `term > 2`. Raises ValueError."""
        words = text.split(maxsplit=2)
        if len(words) != 3 or words[1] not in ("==", "!=", *_COMPARISONS):
            raise ValueError(
                f'invalid condition {text!r}: expected a variable, one of == != < <= > >=, and a value: "term > 2"'
            )
        if words[1] in _COMPARISONS and not PLACEHOLDER.sub("0", words[2]).isdecimal():
            raise ValueError(f"{words[1]} compares numbers; for a variable write {{{words[2]}}}")
        return cls(*words)

    def holds(self, variables: Variables) -> bool:
        """Whether the condition is true. With no leader, `leader == none` is true, but `leader != n1` is false."""
        found, wanted = variables.get(self.variable, NONE), fill_placeholders(self.value, variables)
        if NONE in (found, wanted) and self.value != NONE:
            return False
        if self.sign in _COMPARISONS:
            return found.isdecimal() and wanted.isdecimal() and _COMPARISONS[self.sign](float(found), float(wanted))
        return (found == wanted) == (self.sign == "==")

    def describe(self, variables: Variables) -> str:
        """Describe the condition as a phrase that can follow "waiting for" or "expected"."""
        found, wanted = variables.get(self.variable, NONE), fill_placeholders(self.value, variables)
        if (self.variable, self.sign) == ("leader", "!="):
            return "a leader" if wanted == NONE else f"a leader other than {wanted}"
        if (self.variable, self.sign) == ("faults", "=="):
            return f"{wanted} active {'fault' if wanted == '1' else 'faults'} (found {found})"
        subject, _, attribute = self.variable.rpartition(".")
        if attribute in ("running", "tasks"):
            place = "of" if attribute == "running" else "on"
            noun = "task" if wanted == "1" else "tasks"
            return f"{_SIGN_WORDS[self.sign]}{wanted} running {noun} {place} {subject} (found {found})"
        return f"{self.variable} to be {_SIGN_WORDS[self.sign]}{wanted} (it is {found})"

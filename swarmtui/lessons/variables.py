"""Defines the variables that a lesson can show or test, such as `leader` and `n2.term`."""

import operator
import re
from collections.abc import Iterable, Mapping, Sequence

import attrs

from swarmtui.objects.constraints import ZONE_LABEL
from swarmtui.objects.faults.fault_kinds import traits_of
from swarmtui.objects.matching import matches_spec
from swarmtui.objects.membership import majority
from swarmtui.objects.records import AnyRecord, KeyValue, Node, Service, Task
from swarmtui.objects.specs import ReplicatedMode
from swarmtui.objects.states import TaskState
from swarmtui.objects.versions import version_label
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.wire.host_calls import FaultReport
from swarmtui.wire.node_calls import NodeReport

NONE = "none"  # a variable's value if it is missing or its node is not responding
KV_PREFIX = "kv."
KV_VERSION_PREFIX = "kv-version."
OUTCOME = "client.outcome"
ERROR = "client.error"
FAILED_VISITS = "visits.failed"
DISCARDED = "raft.discarded"
ALIVE = "raft.alive"
CHANGED_ZONES = "zones.changed"
RAFT_VARIABLES = ("raft.voters", "raft.quorum", "raft.up", "raft.follower", "raft.zones", ALIVE, DISCARDED)
CLUSTER_VARIABLES = (
    "leader",
    "leaders",
    "term",
    "commit",
    "faults",
    "faults.network",
    *RAFT_VARIABLES,
    OUTCOME,
    ERROR,
    FAILED_VISITS,
    CHANGED_ZONES,
)
LOG_VARIABLES = ("term", "first", "last", "commit", "snapshot")
NODE_VARIABLES = ("role", "heard", "match", *LOG_VARIABLES, "status", "tasks", "transfers")
SERVICE_VARIABLES = ("running", "updated", "failed", "update", "version", "replicas", "index", "nodes", "constraints")
_TEXT_VARIABLES = ("leader", "raft.follower", "raft.zones", OUTCOME, ERROR)
_TEXT_ATTRIBUTES = (".role", ".status", ".update", ".version", ".constraints")
_CONJUNCTION = re.compile(r"(?: and | or | ?&& ?| ?\|\| ?|, )(?=[\w./-]+ ?(?:==|!=|<|>))", re.IGNORECASE)
PLACEHOLDER = re.compile(r"(?<![${])\{([A-Za-z][\w./-]*)\}")  # excludes ${VARIABLE} and {{.Template}}
_COMPARISONS = {"<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}
_SIGN_WORDS = {"==": "", "!=": "other than ", "<": "below ", "<=": "at most ", ">": "above ", ">=": "at least "}
_ATTRIBUTE_WORDS = {
    "role": "role",
    "term": "term",
    "status": "status",
    "first": "first index",
    "last": "last index",
    "match": "last index",
    "commit": "last committed index",
    "snapshot": "snapshot index",
    "update": "update",
    "updated": "number of new tasks",
    "nodes": "number of nodes",
    "failed": "number of failed tasks",
}

Variables = Mapping[str, str]


def variable_names(cluster: ClusterFile) -> list[str]:
    """Return the names of all variables that a lesson can use, except those of keys."""
    return [
        *CLUSTER_VARIABLES,
        *(f"zone.{node.labels[ZONE_LABEL]}" for node in cluster.nodes if ZONE_LABEL in node.labels),
        *(f"{node.name}.{variable}" for node in cluster.nodes for variable in NODE_VARIABLES),
        *(f"{service}.{variable}" for service in cluster.services for variable in SERVICE_VARIABLES),
    ]


def is_number(variable: str) -> bool:
    """Whether a variable's value is a whole number whenever it has one."""
    if variable.startswith((KV_PREFIX, "zone.")):
        return False
    return variable not in _TEXT_VARIABLES and not variable.endswith(_TEXT_ATTRIBUTES)


def collect_variables(
    reports: Sequence[NodeReport], records: Sequence[AnyRecord], faults: Sequence[FaultReport]
) -> Variables:
    """Return the variables' current values, from the nodes' reports, the cluster's records and the active faults."""
    variables: dict[str, object] = {"leaders": sum(report.raft_role == "leader" for report in reports)}
    variables["faults"] = sum(traits_of(fault.kind).is_harmful for fault in faults)
    variables["faults.network"] = sum(traits_of(fault.kind).is_network for fault in faults)
    nodes = {record.id: record for record in records if isinstance(record, Node)}
    zones = {node.name: zone_of(node) for node in nodes.values()}
    for zone in set(zones.values()):
        variables[f"zone.{zone}"] = " ".join(sorted(name for name in zones if zones[name] == zone))
    # The report with the highest term comes last, so it decides `term`, and `leader` if several nodes claim that.
    for report in sorted(reports, key=lambda report: report.term):
        variables |= {f"{report.name}.{variable}": getattr(report, variable) for variable in LOG_VARIABLES}
        variables |= {f"{report.name}.role": report.raft_role, "term": report.term}
        variables[f"{report.name}.heard"] = len(report.heard)
        if report.holds_quorum:
            variables |= _leader_variables(report, reports, zones)
    tasks = [record for record in records if isinstance(record, Task)]
    for record in records:
        if isinstance(record, KeyValue):
            variables[KV_PREFIX + record.id] = record.value.decode(errors="replace")
            variables[KV_VERSION_PREFIX + record.id] = record.version
        elif isinstance(record, Node):
            variables[f"{record.name}.status"] = record.status.state
            variables[f"{record.name}.tasks"] = _count_running(task for task in tasks if task.node_id == record.id)
        elif isinstance(record, Service):
            service_tasks = [task for task in tasks if task.service_id == record.id]
            variables[f"{record.name}.running"] = _count_running(service_tasks)
            updated = (task for task in service_tasks if matches_spec(task, record, nodes.get(task.node_id)))
            variables[f"{record.name}.updated"] = _count_running(updated)
            variables[f"{record.name}.failed"] = sum(task.status.state is TaskState.FAILED for task in service_tasks)
            variables[f"{record.name}.version"] = version_label(record.spec.task_template)
            variables[f"{record.name}.update"] = record.update_status.state if record.update_status else NONE
            variables[f"{record.name}.index"] = record.version
            variables[f"{record.name}.nodes"] = len({task.node_id for task in service_tasks if _is_running(task)})
            variables[f"{record.name}.constraints"] = _constraints_text(record)
            if isinstance(record.mode, ReplicatedMode):
                variables[f"{record.name}.replicas"] = record.mode.replicas
    return {name: str(value) for name, value in variables.items()}


def zone_of(node: Node) -> str:
    return node.spec.labels.get(ZONE_LABEL, NONE)


def _leader_variables(leader: NodeReport, reports: Sequence[NodeReport], zones: Mapping[str, str]) -> dict[str, object]:
    voters = {name for _, name in leader.voters}
    followers = {report.name for report in reports if report.name in voters and report.leader_id == leader.node_id}
    followers.discard(leader.name)
    return {
        "leader": leader.name,
        "commit": leader.commit,
        **{f"{peer.name}.match": peer.match for peer in leader.peers},
        "raft.voters": len(voters),
        "raft.quorum": majority(len(voters)),
        "raft.up": len(followers) + 1,
        "raft.follower": max(followers, default=NONE),
        "raft.zones": " ".join(sorted({zones.get(name, NONE) for name in voters})),
    }


def _count_running(tasks: Iterable[Task]) -> int:
    return sum(map(_is_running, tasks))


def _is_running(task: Task) -> bool:
    return task.status.state is task.desired_state is TaskState.RUNNING


def _constraints_text(service: Service) -> str:
    """Return the constraints in a form that does not depend on their order or spacing."""
    constraints = {constraint.replace(" ", "") for constraint in service.spec.task_template.placement.constraints}
    return " ".join(sorted(constraints)) or NONE


def fill_placeholders(text: str, variables: Variables) -> str:
    return PLACEHOLDER.sub(lambda match: variables.get(match[1], NONE), text)


def advice_on_joined_conditions(text: str) -> str:
    """If the text joins comparisons with a word such as `and`, say what to write instead. Otherwise return ""."""
    conjunctions = [word.strip().lower() for word in _CONJUNCTION.findall(text)]
    if not conjunctions:
        return ""
    if "or" in conjunctions or "||" in conjunctions:
        return 'a condition has no "or"; write one comparison that covers both cases, as with != or >='
    listed = ", ".join(f'"{part}"' for part in _CONJUNCTION.split(text))
    return f'a condition has no "{conjunctions[0]}"; write a list: [{listed}]'


@attrs.frozen
class LessonCondition:
    """A comparison of a variable with a value, such as `term > 2`. The value may contain placeholders."""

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
            advice = advice_on_joined_conditions(text)
            raise ValueError(advice or f"{words[1]} compares numbers; for a variable write {{{words[2]}}}")
        return cls(*words)

    def __str__(self) -> str:
        return f"{self.variable} {self.sign} {self.value}"

    def holds(self, variables: Variables) -> bool:
        """Whether the condition is true. With no leader, `leader == none` is true, but `leader != n1` is false."""
        actual = variables.get(self.variable, NONE)
        expected = fill_placeholders(self.value, variables)
        if NONE in (actual, expected) and self.value != NONE:
            return False
        if self.sign in _COMPARISONS:
            return (
                actual.isdecimal() and expected.isdecimal() and _COMPARISONS[self.sign](float(actual), float(expected))
            )
        return (actual == expected) == (self.sign == "==")

    def is_disproved(self, variables: Variables) -> bool:
        """Whether the condition is known to be false. A value that could not be read proves nothing."""
        names = (self.variable, *PLACEHOLDER.findall(self.value))
        return all(name in variables for name in names) and not self.holds(variables)

    def describe(self, variables: Variables) -> str:
        """Describe the condition as a phrase that can follow "waiting for" or "expected"."""
        actual = variables.get(self.variable, NONE)
        expected = fill_placeholders(self.value, variables)
        if (self.variable, self.sign) == ("leader", "!="):
            return "a leader" if expected == NONE else f"a leader other than {expected}"
        if (self.variable, self.sign) == ("faults", "=="):
            noun = "fault" if expected == "1" else "faults"
            return f"{expected} active {noun} (found {actual})"
        subject, _, attribute = self.variable.rpartition(".")
        wanted = _SIGN_WORDS[self.sign] + expected
        if (self.variable, self.sign) == ("leader", "=="):
            return "no leader" if expected == NONE else f"{expected} as the leader"
        if self.variable == "leaders":
            return "no leader" if wanted == "0" else f"{wanted} managers in the role of leader (found {actual})"
        if self.variable == "raft.voters":
            return "a leader" if actual == NONE else f"{wanted} managers that vote (found {actual})"
        if (attribute, self.sign, self.value) == ("last", ">", f"{{{subject}.commit}}"):
            return f"an uncommitted entry in {subject}'s log"
        if self.variable.startswith(KV_PREFIX):
            return f"the key {self.variable.removeprefix(KV_PREFIX)} to be {wanted} (it is {actual})"
        if subject and attribute in _ATTRIBUTE_WORDS:
            return f"{subject}'s {_ATTRIBUTE_WORDS[attribute]} to be {wanted} (it is {actual})"
        if attribute in ("running", "tasks"):
            place = "of" if attribute == "running" else "on"
            noun = "task" if expected == "1" else "tasks"
            return f"{wanted} running {noun} {place} {subject} (found {actual})"
        return f"{self.variable} to be {wanted} (it is {actual})"

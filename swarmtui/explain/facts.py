"""The input to every explanation: what is known about a cluster at one moment."""

from collections.abc import Collection, Mapping, Sequence
from functools import cached_property

import attrs

from swarmtui.objects.events import Event
from swarmtui.objects.membership import majority
from swarmtui.objects.records import Cluster, Node, Record, Service, Task
from swarmtui.objects.reported_ends import ReportedEnds
from swarmtui.util.durations import clock_text
from swarmtui.util.natural_order import natural_sort_key


@attrs.frozen
class ReportedRaftState:
    """A node's self-reported Raft state. `role` is "" on a worker; `vote` and `follows` are node names."""

    role: str = ""
    term: int = 0
    vote: str = ""
    follows: str = ""
    first: int = 0  # the index of its log's first entry, as `last` is of the last
    last: int = 0
    commit: int = 0


@attrs.frozen(slots=False)
class Facts:
    """A cluster at one moment.

    `events` are oldest first. `raft_states` holds each responding node's Raft state, by name. `leader` is "" unless a
    leader has a quorum.
    """

    now: float
    records: Sequence[Record] = ()
    events: Sequence[Event] = ()
    raft_states: Mapping[str, ReportedRaftState] = frozendict()
    voters: Sequence[str] = ()  # the names of the voting managers
    leader: str = ""
    pace: float = 1.0  # factor by which slow motion stretches every timer
    utc: bool = False  # whether times are shown in UTC instead of local time
    halted: Collection[str] = ()  # the names of the nodes that are known to be dead or paused
    shows_days: bool = True  # whether a time on another day than `now` is shown with that day

    @cached_property
    def nodes(self) -> Mapping[str, Node]:
        """The nodes by ID, sorted by name."""
        nodes = (record for record in self.records if isinstance(record, Node))
        return {node.id: node for node in sorted(nodes, key=lambda node: natural_sort_key(node.name))}

    @cached_property
    def services(self) -> Mapping[str, Service]:
        return {record.id: record for record in self.records if isinstance(record, Service)}

    @cached_property
    def tasks(self) -> Mapping[str, Task]:
        """The tasks by ID, oldest first, with the ends that their nodes have reported but no leader has recorded."""
        ends = ReportedEnds()
        for event in self.events:
            ends.apply_event(event)
        tasks = (ends.with_end(record) for record in self.records if isinstance(record, Task))
        return {task.id: task for task in sorted(tasks, key=lambda task: (task.spec_version, task.slot, task.id))}

    @cached_property
    def settings(self) -> Cluster:
        """The Cluster record, or one with the default settings if it is not known."""
        return next((record for record in self.records if isinstance(record, Cluster)), Cluster(id="", name=""))

    @property
    def quorum_size(self) -> int:
        return majority(len(self.voters))

    @property
    def term(self) -> int:
        """The highest term that any responding node reports."""
        return max((raft_state.term for raft_state in self.raft_states.values()), default=0)

    def node_name(self, node_id: str) -> str:
        return self.nodes[node_id].name if node_id in self.nodes else node_id[:12]

    def task_name(self, task: Task) -> str:
        return task.name_on(self.node_name(task.node_id))

    def format_time(self, moment: float) -> str:
        today = self.now if self.shows_days else moment
        return clock_text(moment, today, milliseconds=True, utc=self.utc)

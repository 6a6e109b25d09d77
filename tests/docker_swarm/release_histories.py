"""Short histories of deploys, and a model of what Docker does with them, as the records that swarmtui reads.

`advice/test_histories.py` runs the same histories on a real swarm.
"""

import itertools

import attrs

from swarmtui.objects.records import Node, NodeStatus, Service, Task, TaskStatus, UpdateStatus
from swarmtui.objects.specs import ContainerSpec, NodeSpec, ReplicatedMode, Runtime, ServiceSpec, TaskSpec
from swarmtui.objects.states import NodeState, TaskState, UpdateState

FAILURES = ("crashing", "unhealthy", "missing")
DEPLOYS = ("good", "same", *FAILURES)
NODES = [Node(id="n1", spec=NodeSpec(name="n1"), status=NodeStatus(NodeState.READY))]
HISTORY_LIMIT = 5


def releases_of(history):
    """Return the name of each deploy's release, such as `crashing2`."""
    releases = []
    for number, deploy in enumerate(history, start=1):
        releases.append(releases[-1] if deploy == "same" else f"{deploy}{number}")
    return releases


def short_histories():
    """Return every sequence of up to three deploys."""
    sequences = (sequence for length in (1, 2, 3) for sequence in itertools.product(DEPLOYS, repeat=length))
    return [sequence for sequence in sequences if sequence[0] != "same"]


def is_good(release):
    return release.startswith("good")


def template_of(release):
    return TaskSpec(ContainerSpec(image=f"web:{release}"), runtime=Runtime.CONTAINER)


def release_of(template):
    return template.container_spec.image.removeprefix("web:")


class ModelService:
    """A service with Docker's defaults: one slot at a time, stop first, and a pause at the first failure.

    Docker updates the slots in no fixed order, so `takes_healthy_first` chooses one. A failing slot is restarted
    `restarts` times after each change, which pushes older tasks out of its history.
    """

    def __init__(self, replicas, *, takes_healthy_first, restarts):
        self.service = None
        self.now = 1000.0
        self._slots = {number: [] for number in range(1, replicas + 1)}
        self._takes_healthy_first = takes_healthy_first
        self._restarts = restarts

    @property
    def tasks(self):
        return [task for tasks in self._slots.values() for task in tasks]

    @property
    def healthy_count(self):
        return sum(map(self._is_healthy, self._slots))

    def deploy(self, release):
        spec = ServiceSpec(name="web", mode=ReplicatedMode(len(self._slots)), task_template=template_of(release))
        if self.service is None:
            self._write(spec, None)
            for slot in self._slots:
                self._start(slot)
            self._restart_failing_slots()
        else:
            self._write(spec, self.service.spec)
            self._update(UpdateState.PAUSED, UpdateState.COMPLETED)

    def roll_back(self):
        self._write(self.service.previous_spec, self.service.spec)
        self._update(UpdateState.ROLLBACK_PAUSED, UpdateState.ROLLBACK_COMPLETED)

    def _write(self, spec, previous_spec):
        self.now += 1
        version = int.from_bytes(release_of(spec.task_template).encode())
        self.service = Service(
            id="s", spec=spec, previous_spec=previous_spec, spec_version=version, updated_at=self.now
        )

    def _update(self, paused, completed):
        template = self.service.spec.task_template
        outdated = [slot for slot, tasks in self._slots.items() if tasks[-1].spec != template]
        outdated.sort(key=self._is_healthy, reverse=self._takes_healthy_first)
        if outdated:
            works = is_good(release_of(template))
            status = UpdateStatus(completed if works else paused, started_at=self.now, message="a task has failed")
            self.service = attrs.evolve(self.service, update_status=status)
            for slot in outdated if works else outdated[:1]:
                self._end(slot, TaskState.SHUTDOWN)
                self._start(slot)
        self._restart_failing_slots()

    def _restart_failing_slots(self):
        """Docker restarts a slot with the current spec, whichever one has failed in it."""
        for slot in itertools.chain.from_iterable([self._slots] * self._restarts):
            if not self._is_healthy(slot):
                is_missing = release_of(self._slots[slot][-1].spec).startswith("missing")
                self._end(slot, TaskState.REJECTED if is_missing else TaskState.FAILED)
                self._start(slot)

    def _is_healthy(self, slot):
        return is_good(release_of(self._slots[slot][-1].spec))

    def _start(self, slot):
        """Add a task. One that will crash is `running` too, which is what makes it hard to tell from a good one."""
        self.now += 0.1
        template = self.service.spec.task_template
        is_running = release_of(template).startswith(("good", "crashing"))
        task = Task(
            id=f"t{self.now:.1f}",
            service_id="s",
            service_name="web",
            slot=slot,
            node_id="n1",
            spec=template,
            spec_version=round(self.now * 10),
            service_spec_version=self.service.spec_version,
            created_at=self.now,
            updated_at=self.now,
            status=TaskStatus(state=TaskState.RUNNING if is_running else TaskState.STARTING, timestamp=self.now),
        )
        self._slots[slot] = [*self._slots[slot], task][-HISTORY_LIMIT:]

    def _end(self, slot, state):
        task = self._slots[slot][-1]
        error = "" if state is TaskState.SHUTDOWN else "it has failed"
        status = TaskStatus(state=state, timestamp=self.now, error=error, healthy_s=self.now - task.created_at)
        self._slots[slot][-1] = attrs.evolve(task, status=status, desired_state=TaskState.SHUTDOWN, updated_at=self.now)

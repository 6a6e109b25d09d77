"""Says in an event why a slot's task is replaced, given up or stopped."""

from collections.abc import Sequence

from msgspec import Struct

from swarmtui.manager.reconciler import Narration
from swarmtui.manager.tasks import task_name, why_ended
from swarmtui.objects.causes import has_failed_step
from swarmtui.objects.events import EventKind
from swarmtui.objects.events.data import Replacement
from swarmtui.objects.node_states import is_down
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.slots.restart_rule import ReplacementCause, count_restart_attempts


class EndedTask(Struct, frozen=True):
    """A task that cannot go on. `history` has all tasks of its slot, and `node` is None if it has none."""

    task: Task
    cause: ReplacementCause
    node: Node | None
    history: Sequence[Task]
    service: Service

    def restarted(self, delay_s: float) -> Narration:
        name = self._name
        node_name = self._node_name
        match self.cause:
            case ReplacementCause.ENDED:
                limit = self.service.spec.task_template.restart_policy.max_attempts
                attempt = f"restart {self._attempts_before + 1} of {limit}" if limit else "restart"
                text = f"{name}: {attempt} after {why_ended(self.task)} on {node_name}, in {delay_s:g} s"
            case ReplacementCause.STOPPED:
                text = f"{name}: restart, {why_ended(self.task)}"
            case ReplacementCause.LOST if is_down(self.node):
                text = f"{name} is being replaced: {node_name} is down"
            case ReplacementCause.LOST:
                text = f"{name} is being replaced: {node_name} was restarted"
            case ReplacementCause.DRAINED:
                text = f"{name} is being replaced: {node_name} is drained"
            case ReplacementCause.EVICTED:
                text = f"{name} is being replaced: it does not fit {node_name} any more"
        return self._narration(text)

    def vacated(self) -> Narration:
        if self.cause is ReplacementCause.DRAINED:
            return self._narration(f"{self._name} is stopping: {self._node_name} is drained")
        if is_down(self.node):
            return self._narration(f"{self._name} is lost: {self._node_name} is down")
        return self._narration(f"{self._name} is lost: {self._node_name} was restarted")

    def finished(self) -> Narration:
        policy = self.service.spec.task_template.restart_policy
        why = f"restart condition {policy.condition.value}"
        if policy.max_attempts and self._attempts_before >= policy.max_attempts:
            why = f"all {policy.max_attempts} restart attempts used"
        if has_failed_step(self.task.status):
            why = "a failed step waits for up or start"
        return self._narration(f"{self._name} is not restarted ({why}): {why_ended(self.task)}")

    @property
    def _attempts_before(self) -> int:
        return count_restart_attempts(self.task, self.history, self.service)

    @property
    def _name(self) -> str:
        return task_name(self.task, self.node)

    @property
    def _node_name(self) -> str:
        if self.node is not None:
            return self.node.name
        return self.task.node_id or "its node"

    def _narration(self, text: str) -> Narration:
        task = self.task
        data = Replacement(name=task.name, service=task.service_id, node=task.node_id, cause=self.cause.value)
        return Narration(EventKind.TASK, text, object=task.id, data=data)

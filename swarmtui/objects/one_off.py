"""Marks the service that `run` creates on a Docker swarm. Its result belongs to that command, and is no problem."""

from swarmtui.objects.records import Service, TaskStatus
from swarmtui.objects.states import TaskState

ONE_OFF_LABEL = "swarmtui.run"  # its value is the name of the service that was copied
# That service's stack. With Docker's own label, `stack deploy --prune` would end the command.
ONE_OFF_STACK_LABEL = "swarmtui.run.stack"
LOST_CONTAINER_CODE = 255  # Docker reports this for a container that ran when its engine or machine stopped


def is_one_off(service: Service) -> bool:
    return ONE_OFF_LABEL in service.spec.labels


def own_exit_code(status: TaskStatus) -> int | None:
    """Return the code with which the command ended by itself, or None. One that Docker stops may also exit with 0."""
    if status.state is TaskState.COMPLETE:
        return 0
    if status.state is TaskState.FAILED and status.exit_code is not None and status.exit_code > 0:
        return status.exit_code
    return None


def leftover_advice(name: str) -> str:
    return f"see: swarmtui logs {name}; remove it with: swarmtui service rm {name}"

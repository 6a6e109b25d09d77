"""Says what to do about a taken port, and about the processes that wait because of one."""

from collections.abc import Iterable, Sequence

from swarmtui.objects.addresses import as_variable_name
from swarmtui.objects.dependencies import waits_for_port
from swarmtui.objects.file_labels import is_from_project
from swarmtui.objects.moved_ports.address_text import POSTGRES_PORT
from swarmtui.objects.records import Service, Task
from swarmtui.objects.slots.account import SlotAccount
from swarmtui.objects.states import TaskCause
from swarmtui.util.prose import join_names

# An address that does not follow the new port leads to the program that holds the old one.
PUBLISH_ANOTHER = "publish another port, and change every address that has the old one"
USE_FREE_PORTS = "run: swarmtui down && swarmtui up --free-ports"


def other_port_choices(*, can_move: bool, first_step: str = "") -> str:
    """Name the ways out that leave the port to its holder.

    `can_move` says whether --free-ports would replace it, and `first_step` comes from `variable_step`.
    """
    if not can_move:
        return f"or {PUBLISH_ANOTHER}"
    if first_step:
        return f"or {first_step}, and then {USE_FREE_PORTS}; or {PUBLISH_ANOTHER}"
    return f"or, if the address is in a variable or a command, {USE_FREE_PORTS}; or {PUBLISH_ANOTHER}"


def variable_step(service: str, port: int, callers: Sequence[str]) -> str:
    """Say what must precede a move of the port, given its `callers_without_address`. Return "" if there are none."""
    if not callers:
        return ""
    example = _port_variable(service, port)
    verb = "shows" if len(callers) == 1 else "show"
    reason = f"{join_names(callers)} {verb} no address that would follow it"
    return f"put the port of {service} into a variable first, such as {example}, because {reason}"


def add_variable_advice(service: str, port: int, callers: Sequence[str]) -> str:
    """Give the line of `.env` with which the callers follow a move of the service's port."""
    variable = _port_variable(service, port)
    return f"have {join_names(callers)} take the port from ${variable}, and add to .env: {variable}={port}"


def _port_variable(service: str, port: int) -> str:
    return "PGPORT" if port == POSTGRES_PORT else f"{as_variable_name(service)}_PORT"


def find_waiting_task(slots: Iterable[SlotAccount]) -> Task | None:
    """Return a task of the current version that waits for a port, or for the command that follows such a wait."""
    return next((task for slot in slots for task in slot.attempts if waits_for_port(task)), None)


def waiting_advice(service: Service, task: Task) -> str:
    start = f"swarmtui start {service.name}"
    if task.status.cause == TaskCause.AWAITS_COMMAND:
        # `start` would keep the stored spec, which may have the address of a dependency that has moved.
        return "run: swarmtui up" if is_from_project(service) else f"run: {start}"
    dependency = task.status.detail
    if is_from_project(service):
        return taken_port_choices(dependency, [service.name])
    on_purpose = f"swarmtui service scale {dependency}=0 && {start}"
    return f"free the port and run: {start}; or, to use that server on purpose, run: {on_purpose}"


def taken_port_choices(dependency: str, names: Sequence[str]) -> str:
    """Say how to start the project's services with these names, on their dependency or on the holder of its port."""
    on_purpose = f"swarmtui up --no-deps {' '.join(names)}, or: swarmtui up --scale {dependency}=0"
    return f"free the port and run: swarmtui up; or, to use that server on purpose, run: {on_purpose}"

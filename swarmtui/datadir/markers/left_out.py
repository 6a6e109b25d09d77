"""Records which services must not start when a stopped cluster comes back up.

A service must not start if `up` did not select it, or if it was deleted from the project's files. `up` cannot read a
stopped cluster's state, so it writes down which services the files define. The host compares that list with the store
and stops the unwanted services before any task starts. They are then *left out*: stopped until an `up` selects them.

The host also *holds* all other services: they start no task until `up` has applied the file and the nodes have reported
which tasks they lost. An old version therefore never starts on data that a newer one has opened meanwhile, and a
dependency is never met by a task of the previous run.

The nodes register only once the host has done so. Otherwise, after a shutdown that the log does not record, they would
report their tasks as lost, and the leader would replace those at once.
"""

from collections.abc import Collection, Iterable
from contextlib import suppress
from pathlib import Path

import attrs

from swarmtui.datadir.markers.marker import lines_marker
from swarmtui.objects.failed_updates import needs_rollback
from swarmtui.objects.file_labels import is_from_project
from swarmtui.objects.operations import Transaction, Update
from swarmtui.objects.records import Service, Task
from swarmtui.objects.run_state import RunState
from swarmtui.objects.updates import apply_rollback, apply_stop, with_hold

# These files are in the cluster's directory and have one item per line.
LEFT_OUT_NAME = "left-out"
IN_PROJECT_NAME = "in-project"
HOLD_NAME = "hold-services"  # empty


def record_left_out(directory: Path, names: Collection[str], in_project: Collection[str] | None = None) -> None:
    """Record which services must not start. `names` are those that `up` did not select.

    `in_project` names all services in the project's files, or is None if they are not known. A stored service of the
    project that it lacks was deleted from the files, and must not start either.
    """
    _write(directory / LEFT_OUT_NAME, names or None)
    _write(directory / IN_PROJECT_NAME, in_project)


def spare_running_services(directory: Path, services: Collection[Service]) -> None:
    """Let the services that are not stopped now come back at the next start, even if `up` did not select them."""
    running_names = {service.name for service in services if not service.stopped}
    left_out = lines_marker(directory / LEFT_OUT_NAME).read() or ()
    remaining_names = [name for name in left_out if name not in running_names]
    _write(directory / LEFT_OUT_NAME, remaining_names or None)


def transactions_to_stop(directory: Path, services: Collection[Service]) -> list[Transaction]:
    """Return the writes that mark each unwanted service as left out, unless it is stopped already."""
    running = (service for service in _unwanted_services(directory, services) if not service.stopped)
    return [Transaction((Update(mark_left_out(service), version=service.version),)) for service in running]


def set_holds_pending(directory: Path, is_pending: bool) -> None:
    """Ask the starting host to hold the services or, if `is_pending` is False, withdraw that request.

    The host withdraws it once it has held them. Only `up` may ask, because nothing else would release the services.
    """
    _write(directory / HOLD_NAME, () if is_pending else None)


def are_holds_pending(directory: Path) -> bool:
    """Whether `up` has asked the starting host to hold the services, and the host has not done so yet."""
    return (directory / HOLD_NAME).exists()


def transactions_to_hold(directory: Path, services: Collection[Service]) -> list[Transaction]:
    """Return the writes after which no service starts a task: the unwanted ones are stopped, and the others held."""
    if not are_holds_pending(directory):
        return []
    unwanted_ids = {service.id for service in _unwanted_services(directory, services)}
    services_to_hold = (
        service for service in services if service.run_state is RunState.RUNNING and service.id not in unwanted_ids
    )
    holds = (Transaction((Update(with_hold(service), version=service.version),)) for service in services_to_hold)
    # Hold first, because a stopped service no longer keeps its dependents from starting.
    return [*holds, *transactions_to_stop(directory, services)]


def transactions_to_roll_back(
    directory: Path, services: Collection[Service], tasks: Collection[Task], wall: float
) -> list[Transaction]:
    """Return the rollbacks that the unwanted services need before they stop. `up` makes those of the held ones."""
    unwanted = _unwanted_services(directory, services)
    failed = (service for service in unwanted if needs_rollback(service, services, tasks))
    return [Transaction((Update(apply_rollback(service, wall), version=service.version),)) for service in failed]


def _unwanted_services(directory: Path, services: Collection[Service]) -> list[Service]:
    """Return the services that must stay stopped: those that `up` did not select or that left the project's files."""
    left_out = lines_marker(directory / LEFT_OUT_NAME).read() or ()
    names = {*left_out, *(service.name for service in removed_services(directory, services))}
    return [service for service in services if service.name in names]


def removed_services(directory: Path, services: Iterable[Service]) -> list[Service]:
    """Return the project's services that were no longer in its files when `up` started the cluster."""
    names = lines_marker(directory / IN_PROJECT_NAME).read()
    if names is None:
        return []
    return [service for service in services if is_from_project(service) and service.name not in names]


def mark_left_out(service: Service) -> Service:
    return attrs.evolve(apply_stop(service), run_state=RunState.LEFT_OUT)


def _write(path: Path, names: Collection[str] | None) -> None:
    with suppress(OSError):  # `up` reports a directory that is not writable
        lines_marker(path).write(names, durable=False)

"""Lists the notes that stand beside the verdict: facts about ports and tasks that may or may not be a failure.

A dead server and a finished breakpoint both leave a closed port, and only the user can tell which it is. So a note
changes no headline, exit code or wait. A fact that a problem already states gets no note.
"""

from collections.abc import Iterator

from msgspec import Struct

from swarmtui.health.convergence import Convergence
from swarmtui.health.ports.troubles import troubled_port
from swarmtui.health.ports.wrong_server import describe_wrong_connection
from swarmtui.health.troubles import exited_server_trouble
from swarmtui.objects.records import Service
from swarmtui.objects.slots.account import SlotAccount
from swarmtui.objects.slots.crash_loops import EXITS_MIN, QUIET_S, failure_hint, find_crash_loop
from swarmtui.objects.slots.exits import TaskExit, unrequested_exit
from swarmtui.objects.slots.lifecycle import has_ended
from swarmtui.objects.states import TaskState
from swarmtui.wire.host_calls import HostReport, PortNote, WrongConnection

MINUTE_S = 60
HOUR_S = 3600
RECOVERY_FACTOR = 2  # a task has recovered once it has run this many times as long as those that failed


class HealthNote(Struct, frozen=True):
    """A note, with the fields of the JSON output. `text` names the subject, as in `api: port 80 closed 9 s ago`."""

    subject: str  # the name of a service or node, or "" for the whole swarm
    port: int  # 0 for a note on an update or on tasks
    text: str


class WrongServerNote(HealthNote, frozen=True):
    """A note whose `port` is not one of its subject's own, but one to which that has connected."""


def find_notes(host: HostReport | None, now: float) -> tuple[HealthNote, ...]:
    """Return the notes on ports, newest first. `now` is in seconds since the epoch."""
    if host is None or host.is_shutting_down:
        return ()
    dated_notes = [*_wrong_server_notes(host), *_own_port_notes(host, now)]
    return tuple(note for _, note in sorted(dated_notes, key=lambda dated: -dated[0]))


def _wrong_server_notes(host: HostReport) -> Iterator[tuple[float, HealthNote]]:
    """Yield one note for each service and port, with the time at which it began."""
    of_replicas: dict[tuple[str, int], list[WrongConnection]] = {}
    for connection in sorted(host.wrong_connections, key=lambda connection: (connection.since, connection.task)):
        of_replicas.setdefault((connection.service, connection.port), []).append(connection)
    for first, *others in of_replicas.values():
        text = f"{first.service}: {describe_wrong_connection(first, len(others))}"
        yield first.since, WrongServerNote(first.service, first.port, text)


def _own_port_notes(host: HostReport, now: float) -> Iterator[tuple[float, HealthNote]]:
    """Yield a note for each port of a service that no problem names, with the time at which it began."""
    of_replicas: dict[tuple[str, int, str], list[PortNote]] = {}
    for note in sorted(host.port_notes, key=lambda note: (-note.since, note.service, note.port)):
        if note.port != troubled_port(host, note.service):
            of_replicas.setdefault((note.service, note.port, note.unreachable_address), []).append(note)
    for notes in of_replicas.values():
        yield notes[0].since, _sum_up(notes, now)


def _sum_up(notes: list[PortNote], now: float) -> HealthNote:
    newest = notes[0]
    if newest.unreachable_address == "::":
        fact = "listens only on IPv6"
    elif newest.unreachable_address:
        fact = f"listens only on {newest.unreachable_address}"
    else:
        connections = sum(note.connections for note in notes)
        fact = f"closed {_format_age(now - newest.since)} ago{_describe_connections(connections)}"
    return HealthNote(newest.service, newest.port, f"{newest.service}: port {newest.port} {fact}")


def find_task_notes(service: Service, convergence: Convergence, now: float) -> list[HealthNote]:
    """Return the notes on the tasks of a Docker swarm's service. `now` is by the manager's clock."""
    facts = (
        _describe_ended_replicas(service, convergence),
        _describe_failed_runs(service, convergence, now),
        describe_new_tasks(convergence),
    )
    texts = [f"{service.name}: {fact}" for fact in facts if fact]
    if convergence.no_node_note:
        texts.append(f"{convergence.no_node_note}; see: swarmtui node ls")
    return [HealthNote(service.name, port=0, text=text) for text in texts]


def describe_new_tasks(convergence: Convergence) -> str:
    """Say why tasks on a Docker swarm stay `New`, or return "". They get their `advice` once that has lasted."""
    runnable = (task for slot in convergence.accounts for task in slot.runnable)
    tasks = [task for task in runnable if task.status.state is TaskState.NEW and task.status.advice]
    if not tasks:
        return ""
    whom = "1 new task its" if len(tasks) == 1 else f"{len(tasks)} new tasks their"
    return f"Docker has not given {whom} addresses; {tasks[-1].status.advice}"


def _describe_ended_replicas(service: Service, convergence: Convergence) -> str:
    """Say that only some replicas still run. A worker that has quit looks like one that has done its share."""
    if service.is_job or not convergence.running or not convergence.is_over:
        return ""
    if convergence.failures or exited_server_trouble(service, convergence):
        return ""
    others = "the other has" if convergence.ended == 1 else "the others have"
    counts = f"{convergence.running}/{convergence.wanted} running"
    return f"{counts}; {others} exited with code 0 and will not be restarted; see: swarmtui service ps {service.name}"


def _describe_failed_runs(service: Service, convergence: Convergence, now: float) -> str:
    """Say that slots keep failing, although too slowly for a crash loop."""
    failures = {slot.name: failure for slot in convergence.accounts if (failure := _repeated_failure(slot, now))}
    if not failures or find_crash_loop(convergence.accounts, now):
        return ""
    slots = f"{service.name}.{next(iter(failures))}" if len(failures) == 1 else f"{len(failures)} slots"
    last = max(failures.values(), key=lambda task_exit: task_exit.at)
    latest = f"the latest {_format_age(now - last.at)} ago: {last.why}"
    return f"the last {EXITS_MIN} runs of {slots} have failed, {latest}; {failure_hint(service, convergence.accounts)}"


def _repeated_failure(slot: SlotAccount, now: float) -> TaskExit | None:
    """Return the slot's last exit if its last runs have all failed, unless it has ended for good or has recovered."""
    if len(slot.exits) < EXITS_MIN or slot.final is not None or not slot.is_wanted:
        return None
    exits = [unrequested_exit(task) for task in slot.attempts if has_ended(task)][-EXITS_MIN:]
    failures = [task_exit for task_exit in exits if task_exit is not None and task_exit.failed]
    if len(failures) < EXITS_MIN:
        return None
    recovery_s = max(QUIET_S, RECOVERY_FACTOR * max(failure.healthy_s for failure in failures))
    if slot.serving is not None and slot.is_updated and now - slot.serving.status.timestamp >= recovery_s:
        return None
    return failures[-1]


def _format_age(age_s: float) -> str:
    if age_s >= 2 * HOUR_S:
        return f"{age_s // HOUR_S:.0f} h"
    if age_s >= 2 * MINUTE_S:
        return f"{age_s // MINUTE_S:.0f} min"
    return f"{max(0, int(age_s))} s"


def _describe_connections(count: int) -> str:
    if count == 0:
        return ""
    return "; 1 connection is still open" if count == 1 else f"; {count} connections are still open"

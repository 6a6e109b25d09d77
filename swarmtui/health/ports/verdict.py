"""Decides whether a task answers on its ports, as of the last poll of them (`history`).

   a needed port has not opened after LISTEN_TIMEOUT_S                not answering
   the main port has been closed for RELOAD_S                         not answering
   the main port listens only where its callers cannot reach it       the same as if it were closed
   a caller of the main port has waited for ACCEPT_TIMEOUT_S          not answering
   any closed port has turned a caller away within TURNED_AWAY_S      not answering
   a main port that opened early is closed, and has turned one away   not answering

`must_listen` says whether the file shows that a port is needed. Without that, only the last three rules apply to a
container. Unknown facts raise no alarm, and a passing health check overrules nothing. A port that has lost its listener
is open while it has a connection, as a debugger's has during a session. But a needed port in that state does not answer
once it turns a caller away. A wait for a working project asks for more than the absence of an alarm (`closed`).

A restart does not clear an alarm. If an early main port did not answer, the next task with the same settings does not
answer either, until it opens that port (`memory`). A port is early if it opened within LISTEN_TIMEOUT_S.

Add no rule for an ambiguous case: a dead server and a finished breakpoint leave the same facts. Such a case gets a note
(`outages`), and a row in tests/health/ports/port_cases.txt.
"""

import math
from collections.abc import Iterator

import attrs
from msgspec import Struct

from swarmtui.health.ports.history import PortHistory, TaskHistory
from swarmtui.health.ports.troubles import (
    ACCEPT_TIMEOUT_S,
    RELOAD_S,
    can_use_nat,
    closed_port,
    is_published,
    must_listen,
    must_listen_somewhere,
    needs_taken_port,
)
from swarmtui.objects.slots.lifecycle import is_running
from swarmtui.wire.host_calls import Listener, SilentPort, TaskPorts

TURNED_AWAY_S = 30.0
STALLED_S = 0.5  # a port that accepts none of its callers for this long may be about to fail


class PortVerdict(Struct, frozen=True):
    silent: SilentPort | None = None  # why the task does not answer
    is_undecided: bool = False  # whether a time limit is about to settle that
    turning_away: tuple[SilentPort, ...] = ()  # the closed ports that have turned callers away


NO_ALARM = PortVerdict()
_UNDECIDED = PortVerdict(is_undecided=True)


def evaluate_ports(history: TaskHistory) -> PortVerdict:
    if history.is_unknown or not is_running(history.task):
        return NO_ALARM
    verdicts = list(_check_turned_away(history))
    if not history.task.job_iteration:
        verdicts += [_check_holders(history), _check_listeners(history), *_check_waiting_callers(history)]
    return PortVerdict(
        silent=next((verdict.silent for verdict in verdicts if verdict.silent), None),
        is_undecided=any(verdict.is_undecided for verdict in verdicts),
        turning_away=tuple(port for verdict in verdicts for port in verdict.turning_away),
    )


def summarize_ports(history: TaskHistory, verdict: PortVerdict, *, has_listened: bool) -> TaskPorts:
    """Return what the host tells its clients about the task. `has_listened` is about its program, in any task."""
    if history.is_unknown:
        return TaskPorts(history.task.id, is_known=False)
    ports = (*history.declared, *history.own_ports)
    listeners = tuple(Listener(port.facts.address, port.number) for port in ports if port.facts.address)
    is_in_use = any(port.is_open or port.facts.holder for port in history.declared)
    is_expected = _is_expected_to_listen(history) or (has_listened and not history.has_open_port)
    taken = tuple(_describe(history, port) for port in history.declared if port.facts.holder)
    # A reloader's Unix socket does not show that its program can do without a taken port.
    has_started = history.has_open_port or history.has_other_listener or (history.may_listen_unseen and not taken)
    return TaskPorts(
        history.task.id,
        listeners,
        closed=None if is_in_use else _describe_unopened(history),
        is_awaited=history.is_new and not is_in_use,
        is_optional=not is_in_use and not is_expected,
        taken=taken,
        is_starting=history.is_new and not has_started,
        has_listened=has_listened,
        is_failing=bool(verdict.silent or verdict.turning_away),
        missing=_find_missing_port(history),
    )


def _find_missing_port(history: TaskHistory) -> SilentPort | None:
    """Return the port that the task lacks if it is a server: its main port, or else the first that it should open."""
    if main_ports := history.main_ports:
        return None if any(port.is_open for port in main_ports) else _describe(history, main_ports[0])
    serves_elsewhere = must_listen_somewhere(history.task) and history.may_listen_unseen
    may_forward_by_nat = can_use_nat(history.task) and history.has_other_listener
    return None if serves_elsewhere or may_forward_by_nat else _describe_unopened(history)


def _check_holders(history: TaskHistory) -> PortVerdict:
    task = history.task
    for port in history.declared:
        if not port.facts.holder or not needs_taken_port(task, port.number, listens_elsewhere=history.has_open_port):
            continue
        if is_published(task, port.number) or not history.is_new:
            return PortVerdict(_describe(history, port))
    return NO_ALARM


def _check_listeners(history: TaskHistory) -> PortVerdict:
    task = history.task
    main_ports = history.main_ports
    if any(port.is_open for port in main_ports) or (task.spec.is_container and not must_listen(task)):
        return NO_ALARM
    if closed_ports := [port for port in main_ports if port.was_reachable]:
        last_closed = max(closed_ports, key=lambda port: port.closed_at)
        if _may_be_reloading(history, last_closed.closed_at):
            return _UNDECIDED
        return PortVerdict(_describe(history, last_closed))
    if not _is_expected_to_listen(history) or (history.is_new and history.inherited_alarm is None):
        return NO_ALARM
    return PortVerdict(_describe_unopened(history), is_undecided=history.is_new)


def _is_expected_to_listen(history: TaskHistory) -> bool:
    task = history.task
    if must_listen(task) or history.inherited_port or history.inherited_own_port:
        return True
    if history.has_open_port:
        return False
    return history.has_opened_before or (must_listen_somewhere(task) and not history.may_listen_unseen)


def _check_waiting_callers(history: TaskHistory) -> Iterator[PortVerdict]:
    for port in history.main_ports:
        longest_wait_s = history.polled_at - min(port.waiting_since.values(), default=math.inf)
        if longest_wait_s >= ACCEPT_TIMEOUT_S:
            yield PortVerdict(attrs.evolve(_describe(history, port), has_waiting_callers=True))
        elif history.polled_at >= port.stalled_at + STALLED_S:
            yield _UNDECIDED


def _check_turned_away(history: TaskHistory) -> Iterator[PortVerdict]:
    for port in history.declared:
        if port.is_listening or port.facts.holder or not _has_turned_away(history, port):
            continue
        if port.is_open and not history.needs_listener(port):
            continue
        closed_at = port.listener_lost_at if history.needs_listener(port) else port.closed_at
        if _may_be_reloading(history, closed_at):
            yield _UNDECIDED
        else:
            yield PortVerdict(turning_away=(_describe(history, port),))


def _has_turned_away(history: TaskHistory, port: PortHistory) -> bool:
    """Whether the port has turned away a caller that still counts."""
    if port.was_reachable and not port.is_open and port in history.early_main_ports:
        return port.turned_away_at > -math.inf
    return history.polled_at < port.turned_away_at + TURNED_AWAY_S


def _may_be_reloading(history: TaskHistory, closed_at: float) -> bool:
    return closed_at <= history.polled_at < closed_at + RELOAD_S


def _describe_unopened(history: TaskHistory) -> SilentPort:
    for port in history.declared:
        if port.facts.address or (port.number == history.inherited_port and history.has_open_port):
            return _describe(history, port)
    if history.inherited_own_port:
        return _describe(history, PortHistory(history.inherited_own_port))
    return closed_port(history.task)


def _describe(history: TaskHistory, port: PortHistory) -> SilentPort:
    task = history.task
    address = "" if port.is_listening else port.facts.address
    return SilentPort(task.service_name, task.name, port.number, holder=port.facts.holder, unreachable_address=address)

"""The leader's end of every agent session. The caller feeds it messages, drains its effects and honours its deadline.

    message         response
    Register        Registered; all the node's tasks once a quorum has confirmed this leader; then each change
    Beat            Beat
    StatusReport    ReportReceived, once `reports` has written it to the store
    SessionEnded,   none; `node_health` probes the node, and marks it Down if the connection is refused
    SessionBroken

A node's new session replaces its previous one. A message from an unknown session, such as one with an earlier leader,
is answered with SessionEnded, and the agent then opens a new session.
"""

from __future__ import annotations

from collections.abc import Iterable

import attrs

from swarmtui.manager.dispatcher.node_health import Health
from swarmtui.manager.dispatcher.reports import Reports
from swarmtui.manager.dispatcher.sessions import RegistrationLimit, Session, manager_address
from swarmtui.manager.leadership import SessionBroken, SessionKey
from swarmtui.manager.reconciler import Moment, Narration, cluster_of
from swarmtui.manager.tasks import is_runnable
from swarmtui.objects.dispatch import (
    Beat,
    DispatchMessage,
    Register,
    Registered,
    ReportReceived,
    SessionEnded,
    StatusReport,
)
from swarmtui.objects.records import Node, Record, Task
from swarmtui.objects.states import TaskState
from swarmtui.store import Change, Store

ORDERS_A_SECOND = 150
ORDERS_AHEAD_S = 3.0
ORDERS_WAIT_S = 0.05
"""A token bucket for Assignment messages. Above this rate, changes accumulate into larger messages: one more task per
message costs far less than another message, report and acknowledgement.
"""

STOPPING = "stopping"
"""The prefix of `SessionEnded.reason` when the agent's node is shutting down gracefully."""


@attrs.frozen
class Send:
    key: SessionKey
    message: DispatchMessage


@attrs.frozen
class Confirm:
    """Asks the caller to confirm this leadership with a quorum, and then to call `Dispatcher.confirmed`."""

    keys: tuple[SessionKey, ...]


@attrs.frozen
class Probe:
    """Asks the caller to connect to a node, and to pass the result to `Health.probed`."""

    node_id: str
    address: str


Effect = Send | Confirm | Probe


class Dispatcher:
    """Exchanges messages with agents. It leaves all writes to the store to `Health` and `Reports`."""

    tables = frozenset({Task.TABLE, Node.TABLE})

    def __init__(self, store: Store, term: int, health: Health, reports: Reports) -> None:
        self._store = store
        self._term = term
        self._health = health
        self._reports = reports
        self._sessions: dict[str, Session] = {}
        self._limit = RegistrationLimit()
        self._effects: list[Effect] = []
        self._unconfirmed: list[SessionKey] = []
        self._stirred: dict[str, None] = {}  # nodes that may have assignments to send, oldest first
        self._orders_paid_at = float("-inf")  # token bucket: when it is full again
        self._are_orders_held = False
        self.says: list[Narration] = []

    # ---- feed

    def feed(self, key: SessionKey, message: DispatchMessage | SessionBroken, moment: Moment) -> bool:
        """Handle a session's message. Return whether the control loops must run; a heartbeat only needs `drain`."""
        if isinstance(message, Register):
            self._register(key, message, moment)
            return True
        session = self._sessions.get(key.node_id)
        if session is None or session.key != key:
            if isinstance(message, Beat | StatusReport):
                self._send(key, SessionEnded(message.session, "the session is unknown to this leader"))
            return False
        self._health.silence.heard(key.node_id, moment.now)
        match message:
            case Beat():
                self._send(key, Beat(key.session))
                return False
            case StatusReport():
                self._note_stopping(session, message)
                self._reports.take_in(key, message)
            case SessionEnded(reason=reason):
                self._end(session, f"closed by the agent: {reason}", moment)
                if reason.startswith(STOPPING):
                    self._health.stopping(key.node_id)
            case SessionBroken(reason=reason):
                self._end(session, reason or "connection lost", moment)
            case _:
                return False
        return True

    def confirmed(self, keys: Iterable[SessionKey]) -> None:
        """Allow these sessions their first assignment: a quorum has confirmed this leader since they were opened."""
        for key in keys:
            session = self._sessions.get(key.node_id)
            if session is not None and session.key == key:
                session.confirmed = True
                self._stirred[key.node_id] = None

    def notice(self, change: Change) -> None:
        """Queue a changed task for its node, or changed manager addresses for all nodes. End a removed node's
        session.
        """
        if isinstance(change.before, Node) and change.after is None:
            self._dismiss(change.before.id, "the node was removed from the cluster")
            return
        if isinstance(change.after, Node):
            if _session_address(change.before) != _session_address(change.after):
                for node_id, told in self._sessions.items():
                    told.managers_due = True
                    self._stirred[node_id] = None
            return
        before = change.before if isinstance(change.before, Task) else None
        after = change.after if isinstance(change.after, Task) else None
        for task in (before, after):
            if task is not None and (session := self._sessions.get(task.node_id)) is not None:
                session.note(before, after)
                self._stirred[task.node_id] = None
                return

    def look_at_everything(self) -> None:
        """Resend every session its complete set of tasks, because store changes were missed."""
        for node_id, session in self._sessions.items():
            session.complete_due = True
            self._stirred[node_id] = None

    # ---- drain

    def drain(self, moment: Moment) -> list[Effect]:
        """Return the messages, leadership confirmations and probes that are due."""
        for node_id in self._health.dismissed:
            self._dismiss(node_id, "the node's heartbeat timed out")
        self._health.dismissed.clear()
        self._send_orders(moment.now)
        for key, serial in self._reports.received:
            self._send(key, ReportReceived(key.session, serial))
        self._reports.received.clear()
        if self._unconfirmed:
            self._effects.append(Confirm(tuple(self._unconfirmed)))
            self._unconfirmed.clear()
        self._effects += [Probe(node_id, address) for node_id, address in self._health.probes(moment.now)]
        effects, self._effects = self._effects, []
        return effects

    @property
    def deadline(self) -> float | None:
        """When the rate limit allows delayed assignments to be sent."""
        return self._orders_paid_at - ORDERS_AHEAD_S + ORDERS_WAIT_S if self._are_orders_held else None

    # ---- internals

    def _send_orders(self, now: float) -> None:
        """Send pending assignments within the rate limit, starting with the node that has waited longest."""
        self._orders_paid_at = max(self._orders_paid_at, now)
        while self._stirred and self._orders_paid_at < now + ORDERS_AHEAD_S:
            node_id = next(iter(self._stirred))
            del self._stirred[node_id]
            session = self._sessions.get(node_id)
            orders = None if session is None else session.orders(self._store, self._term)
            if session is not None and orders is not None:
                self._send(session.key, orders)
                self._orders_paid_at += 1 / ORDERS_A_SECOND
        self._are_orders_held = bool(self._stirred)

    def _send(self, key: SessionKey, message: DispatchMessage) -> None:
        self._effects.append(Send(key, message))

    def _register(self, key: SessionKey, message: Register, moment: Moment) -> None:
        node = self._store.get(Node, message.node_id)
        refusal = ""
        if message.node_id != key.node_id or message.session != key.session:
            refusal = "a node can only register under its own ID"
        elif node is None:
            refusal = "this cluster has no such node"
        elif not self._limit.allows(key.node_id, moment.now):
            refusal = "too many registrations from this node, try again later"
        if refusal:
            self._send(key, SessionEnded(message.session, refusal))
            text = f"registration of {node.name if node is not None else key.node_id} refused: {refusal}"
            self.says.append(Narration("refused", text, key.node_id, {"via": key.via}))
            return
        earlier = self._sessions.get(key.node_id)
        if earlier is not None and earlier.key != key:
            self._send(earlier.key, SessionEnded(earlier.key.session, "the node opened a newer session"))
        cluster = cluster_of(self._store)
        self._sessions[key.node_id] = Session(key, message)
        self._health.registered(message, moment)
        self._send(key, Registered(key.session, self._term, cluster.agent_heartbeat_s, cluster.node_timeout_s))
        self._unconfirmed.append(key)

    def _end(self, session: Session, reason: str, moment: Moment) -> None:
        del self._sessions[session.key.node_id]
        self._health.broken(session.key.node_id, reason, moment)

    def _dismiss(self, node_id: str, reason: str) -> None:
        session = self._sessions.pop(node_id, None)
        if session is not None:
            self._send(session.key, SessionEnded(session.key.session, reason))

    def _note_stopping(self, session: Session, report: StatusReport) -> None:
        """Detect that a node is being stopped: it reports SHUTDOWN for a task that should be running.

        Only tasks that were alive during this session count. An earlier SHUTDOWN comes from a node that has since
        restarted.
        """
        node_id = session.key.node_id
        for task_id, status in report.statuses:
            if not status.state.is_terminal:
                session.going_on.add(task_id)
            elif task_id in session.going_on:
                session.going_on.remove(task_id)
                if status.state is TaskState.SHUTDOWN and self._is_wanted(task_id, node_id):
                    self._health.stopping(node_id)

    def _is_wanted(self, task_id: str, node_id: str) -> bool:
        task = self._store.get(Task, task_id)
        if task is None or task.node_id != node_id:
            return False
        return is_runnable(task) and not task.status.state.is_terminal


def _session_address(node: Record | None) -> str:
    """Return the address at which this node accepts sessions, or "" if it accepts none."""
    return manager_address(node) if isinstance(node, Node) else ""

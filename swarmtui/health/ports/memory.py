"""Carries what is known about ports from each task of a service to the next.

   what is remembered                                  until
   for the verdict: an alarm, and that a port opened   the task's settings change, other than its restarts or placement
   for waiting commands: that the program listened     the service is removed; kept for each command and its ports
   for the notes: which ports have had a listener      see `outages`

Each `now` is in monotonic seconds, and each `wall` is the same moment in seconds since the epoch.
"""

import attrs
from msgspec import Struct

from swarmtui.health.ports.history import InheritedAlarm, TaskFacts, TaskHistory
from swarmtui.health.ports.outages import PortOutages
from swarmtui.health.ports.troubles import LISTEN_TIMEOUT_S, can_use_nat, must_listen_somewhere
from swarmtui.health.ports.verdict import NO_ALARM, evaluate_ports, summarize_ports
from swarmtui.objects.image_label import without_image_label
from swarmtui.objects.records import Task
from swarmtui.objects.slots.lifecycle import is_running
from swarmtui.objects.specs import Placement, RestartPolicy
from swarmtui.wire.host_calls import PortNote, TaskPorts


class _Version(Struct):
    """What the successive tasks with the same settings share."""

    settings: tuple[object, ...] = ()
    has_opened: bool = False
    alarm: InheritedAlarm | None = None


class _Program(Struct):
    """What the tasks with the same command and ports share."""

    has_listened: bool = False


def _listener_settings(task: Task) -> tuple[object, ...]:
    """Return the settings that could turn a listener off. When and where a task is started cannot."""
    spec = without_image_label(task.spec)  # a process's default label is a digest of all its settings
    spec = attrs.evolve(spec, force_update=0, restart_policy=RestartPolicy(), placement=Placement())
    return spec, task.ports


class PortEvaluator:
    """Turns each poll of one task into its `verdict`, `summary` and `notes`."""

    def __init__(self, task: Task, now: float, version: _Version, program: _Program) -> None:
        self.history = TaskHistory(task, now)
        self.history.inherited_alarm = version.alarm
        self.outages = PortOutages(self.history)
        self.verdict = NO_ALARM
        self.summary: TaskPorts | None = None  # None until the first poll
        self.notes: tuple[PortNote, ...] = ()
        self._began_at = now
        self._version = version
        self._program = program

    def observe(self, facts: TaskFacts | None, now: float, wall: float, *, is_active: bool = True) -> bool:
        """Record a poll, and return whether a result has changed. A paused or dead task is not active."""
        history = self.history
        before = (self.verdict, self.summary, self.notes)
        history.observe(facts, now)
        if facts is not None:
            self.outages.update(wall)
        self._remember_listeners()
        self.verdict = evaluate_ports(history) if is_active else NO_ALARM
        self.notes = tuple(self.outages.notes()) if is_active else ()
        self.summary = summarize_ports(history, self.verdict, has_listened=self._program.has_listened)
        if self.verdict.silent and not self.verdict.silent.holder:
            self._version.alarm = history.alarm_for_successor
        elif is_active and is_running(history.task):
            self._version.alarm = None
        return before != (self.verdict, self.summary, self.notes)

    def _remember_listeners(self) -> None:
        history = self.history
        if any(port.is_open for port in history.declared):
            self._version.has_opened = True
            self._program.has_listened = True
        elif must_listen_somewhere(history.task) and (history.has_open_port or history.may_listen_unseen):
            self._program.has_listened = True
        history.has_opened_before = self._version.has_opened

    @property
    def may_forward_by_nat(self) -> bool:
        """Whether the container has had time to start, and may lead its published ports to another of its own."""
        history = self.history
        has_started = history.polled_at >= self._began_at + LISTEN_TIMEOUT_S
        return has_started and history.has_other_listener and can_use_nat(history.task)


class PortMemory:
    """What is remembered of one service."""

    def __init__(self) -> None:
        self._version = _Version()
        self._programs: dict[tuple[object, ...], _Program] = {}
        self._outages: dict[str, PortOutages] = {}  # of each slot's newest task, by its name

    def begin_task(self, task: Task, now: float, wall: float) -> PortEvaluator:
        settings = _listener_settings(task)
        if settings != self._version.settings:
            self._version = _Version(settings)
        program = self._programs.setdefault((task.spec.container_spec.args, task.ports), _Program())
        evaluator = PortEvaluator(task, now, self._version, program)
        of_first_slot = next(iter(self._outages.values()), None)
        if earlier := self._outages.get(task.name, of_first_slot):
            evaluator.outages.inherit(earlier, now, wall)
        self._outages[task.name] = evaluator.outages
        return evaluator

    def has_listened_on(self, port: int) -> bool:
        return any(outages.has_listened_on(port) for outages in self._outages.values())

    def note_stopped(self) -> None:
        """End the alarm about a port that a line chose itself, as no setting says that the line still needs one."""
        if self._version.alarm and self._version.alarm.own_port:
            self._version.alarm = InheritedAlarm()

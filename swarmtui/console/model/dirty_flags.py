"""Detects the observations that change something. In an idle cluster, nearly all of them repeat the last one."""

from operator import attrgetter

import attrs

from swarmtui.console.model.observations import (
    ConnectionsSeen,
    HostSeen,
    LogSeen,
    MarkSeen,
    Observation,
    StepsSeen,
    SwarmSeen,
    UsageSeen,
)
from swarmtui.wire.node_calls import Mark

_TIME_FIELDS = ("time", "timer_left_s", "timer_total_s")
_LOG_FIELDS = ("first", "last", "commit", "applied")
_log_position = attrgetter(*_LOG_FIELDS)
_OTHER_FIELDS = [field.name for field in attrs.fields(Mark) if field.name not in _TIME_FIELDS + _LOG_FIELDS]
_other_fields = attrgetter(*_OTHER_FIELDS)


class DirtyFlags:
    """Records what has changed since the last `clear`, apart from the time and the election timers."""

    def __init__(self) -> None:
        self.log_positions = False  # a log has grown, or more of it is committed
        self.log_entries = False  # requested entries have arrived
        self.steps = False
        self.anything_else = False
        self._marks: dict[str, Mark] = {}  # the last of each node
        self._polled: dict[type, Observation] = {}  # the last of each kind

    def add(self, observation: Observation, now: float) -> None:
        match observation:
            case MarkSeen(node, mark):
                self._add_mark(node, mark)
            case ConnectionsSeen():
                pass  # these arrive just before the repaint that happens every second anyway
            case StepsSeen():
                self.steps = True
            case LogSeen():
                self.log_entries = True
            case HostSeen() | UsageSeen():
                self._add_poll(observation)
            case SwarmSeen():
                self._add_poll(attrs.evolve(observation, read_at=None))
            case _:
                self.anything_else = True

    def clear(self) -> None:
        self.log_positions = False
        self.log_entries = False
        self.steps = False
        self.anything_else = False

    def _add_mark(self, node: str, mark: Mark) -> None:
        before = self._marks.get(node)
        self._marks[node] = mark
        if before is None or _other_fields(before) != _other_fields(mark):
            self.anything_else = True
        elif _log_position(before) != _log_position(mark):
            self.log_positions = True

    def _add_poll(self, observation: Observation) -> None:
        if observation != self._polled.get(type(observation)):
            self._polled[type(observation)] = observation
            self.anything_else = True

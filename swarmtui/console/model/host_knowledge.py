"""Keeps what the console knows about the host: its latest report, or why there is none."""

from swarmtui.console.model.observations import HostSeen
from swarmtui.wire.host_calls import FaultReport, HostReport


class HostKnowledge:
    """Everything observed about the host. A Docker swarm has none, so its `report` stays None."""

    def __init__(self) -> None:
        self.report: HostReport | None = None  # None unless the host responds
        self.reason = ""  # why it does not respond
        self.gone_reason = ""  # why the cluster is permanently gone
        self._shut_down_pid = 0  # the PID of the host that received `swarmtui down`

    def apply(self, seen: HostSeen) -> None:
        self.report = seen.report
        self.reason = seen.reason
        self.gone_reason = seen.reason if seen.final else ""

    def record_shutdown(self) -> None:
        if self.report is not None:
            self._shut_down_pid = self.report.pid

    @property
    def is_shut_down(self) -> bool:
        """Whether the host has received `swarmtui down`, and no new host has reported since."""
        if not self._shut_down_pid:
            return False
        return self.report is None or self.report.pid == self._shut_down_pid

    @property
    def is_silent(self) -> bool:
        """Whether the host has been asked for its report, and has failed to respond."""
        return self.report is None and bool(self.reason)

    @property
    def faults(self) -> tuple[FaultReport, ...]:
        return () if self.report is None else self.report.faults

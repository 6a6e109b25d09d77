"""Fails a test on evidence that its tasks use an old port, and otherwise warns.

The evidence is a task that the development cluster has refused, or a task's open connection to another listener.
"""

from collections.abc import Collection, Sequence
from pathlib import Path

from swarmtui.client import OldPortWarning
from swarmtui.client.allowed_uses import connected_ports
from swarmtui.client.start_protocol import StartWarning
from swarmtui.client.temporary import warn_without_failing
from swarmtui.datadir.old_port_uses import OldPortUse


class OldPortCheck:
    """The old ports of one cluster. Those in `accepted` are left to `client.allowed_uses`."""

    def __init__(self, accepted: Collection[int]) -> None:
        self._accepted = accepted
        self._unguarded_ports: set[int] = set()  # ports at which another program may serve the test's tasks

    def warn(self, warning: StartWarning) -> None:
        """Issue a warning of the start, and remember the old ports that it says another program serves."""
        self._unguarded_ports.update(warning.served_ports)
        warn_without_failing(warning.as_warning())

    def why_test_fails(self, port_uses: Sequence[OldPortUse], directory: Path) -> str:
        """Return why a test of the cluster in `directory` must fail, or ""."""
        problems = {}
        for use in port_uses:
            if use.port in self._accepted:
                continue
            if use.is_task:
                problems[use.port] = str(use)
            else:  # It may have been any program.
                self._unguarded_ports.add(use.port)
                text = f"{use}; if no service uses that port, {_how_to_accept(use.port)}"
                warn_without_failing(OldPortWarning(text, use.port))
        if self._unguarded_ports:
            for port in sorted(self._unguarded_ports & connected_ports(directory)):
                problems[port] = (
                    f"a task of the test is connected to the old port {port} and can change the data there, "
                    "so take the address from a variable"
                )
        return "\n".join(f"{text}; if that is intended, {_how_to_accept(port)}" for port, text in problems.items())


def _how_to_accept(port: int) -> str:
    return f"add {port} to swarmtui_accept_ports in pytest's settings"

"""Starts the cluster that the tests of one pytest process share, and replaces it when a test cannot use it."""

import os
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import attrs

from swarmtui.client import BlockingCluster, StartFailed, start
from swarmtui.client.allowed_uses import AllowedUses
from swarmtui.client.temporary import TemporaryConnection, warn_of_allowed_uses
from swarmtui.datadir.old_port_uses import OldPortReader
from swarmtui.pytest_plugin.old_port_check import OldPortCheck
from swarmtui.pytest_plugin.reset import Resetter


@attrs.frozen(kw_only=True)
class Settings:
    """The plugin's settings, from pytest's configuration."""

    directory: Path  # pytest's root directory, because a test may change the current one
    files: Sequence[str] = ()
    accepted_ports: frozenset[int] = frozenset()
    is_strict: bool = True
    timeout_s: float | None = None  # for a start and for a reset
    file_name: str = ""  # of the file that has these settings, if any
    is_xdist_worker: bool = False  # whether other processes run tests of the same project


@attrs.frozen
class RunningCluster:
    """A running cluster, with what the plugin needs to check and reset it."""

    cluster: BlockingCluster
    resetter: Resetter
    is_shared: bool  # whether later tests may use it
    port_uses: OldPortReader
    old_port_check: OldPortCheck
    allowed_uses: AllowedUses
    notes: Sequence[str]  # what `up` would have printed to standard error


class Clusters:
    """Runs at most one cluster at a time, because two might need the same fixed port or data directory."""

    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._variables = dict(os.environ)
        self._stack = ExitStack()
        self._running: RunningCluster | None = None
        self._start_error = ""
        self._allowed_uses: set[str] = set()  # of all clusters so far

    def shared(self) -> RunningCluster:
        """Return the shared cluster, and start it if necessary. Raises StartFailed."""
        if self._start_error:  # each further attempt could take as long as the start's timeout
            raise StartFailed(self._start_error)
        if self._running is not None and self._running.resetter.try_reset():
            return self._running
        try:
            return self._start((), {}, is_shared=True)
        except StartFailed as error:
            self._start_error = str(error)
            raise

    def fresh(self, files: Sequence[Path | str], options: Mapping[str, Any]) -> RunningCluster:
        """Start a cluster for one test. Raises StartFailed, or TypeError for an option that `start` lacks."""
        return self._start(files, options, is_shared=False)

    def remove(self) -> None:
        self._running = None
        self._stack.close()

    def close(self) -> None:
        """Remove the last cluster, and say once what the clusters have used despite an exception."""
        try:
            self.remove()
        finally:
            warn_of_allowed_uses(self._allowed_uses)

    def _start(self, files: Sequence[Path | str], options: Mapping[str, Any], *, is_shared: bool) -> RunningCluster:
        defaults = {"build": True, "strict": self._settings.is_strict, "timeout_s": self._settings.timeout_s}
        connection = start(*(files or self._settings.files), **{**defaults, **options})
        assert isinstance(connection, TemporaryConnection)
        accepted_ports = (*self._settings.accepted_ports, *connection.request.accept_ports)
        connection.request = attrs.evolve(
            connection.request, accept_ports=accepted_ports, is_for_fixture=True, settings_file=self._settings.file_name
        )
        connection.directory = self._settings.directory
        connection.inherited = self._variables
        old_port_check = OldPortCheck(accepted_ports)
        connection.warn = old_port_check.warn
        connection.report_allowed_uses = self._allowed_uses.update
        self.remove()
        cluster = self._stack.enter_context(connection)
        # A service may use an old port only while it starts. No test would then see that use, and all would pass
        # without the service's connection. So fail the start instead.
        if problem := old_port_check.why_test_fails(connection.port_uses.take(), cluster.directory):
            self.remove()
            raise StartFailed(problem)
        # A fixed port can serve only one cluster at a time, so under pytest-xdist it must be released after each test.
        blocks_other_workers = self._settings.is_xdist_worker and bool(connection.fixed_ports)
        self._running = RunningCluster(
            cluster,
            Resetter(cluster, connection.request.timeout_s),
            is_shared and not blocks_other_workers,
            connection.port_uses,
            old_port_check,
            connection.allowed_uses,
            connection.notes,
        )
        return self._running

"""Keeps the reports of the network faults that one client has injected, and warns of what they miss.

A *miss* is traffic that a fault should have affected but did not, so that a test may pass without meeting the fault.
"""

import time
import warnings
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager, suppress

import attrs

from swarmtui.client.errors import ClientError, FaultMissedWarning
from swarmtui.wire.host_calls import FaultReport, GetFaults


class InjectedFaults:
    """The network faults that one client has injected. `fetch_reports` asks the host about them.

    No warning is issued until `warns` is set, because the commands print their own notes.
    """

    def __init__(self, fetch_reports: Callable[[GetFaults], Awaitable[Sequence[FaultReport]]]) -> None:
        self._fetch_reports = fetch_reports
        self._reports: dict[int, FaultReport | None] = {}  # by ID; None until the host has been asked
        self._argument_warnings: dict[int, tuple[str, ...]] = {}  # by ID
        self._warned: set[tuple[int, str]] = set()
        self.warns = False

    @property
    def reports(self) -> list[FaultReport]:
        reports = (report for report in self._reports.values() if report is not None)
        return [attrs.evolve(report, gaps=(*report.gaps, *self._argument_warnings[report.id])) for report in reports]

    async def add(self, id: int, argument_warnings: tuple[str, ...]) -> None:
        """Track a new fault, with any warnings about the arguments that it was injected with."""
        self._reports[id] = None
        self._argument_warnings[id] = argument_warnings
        await self.warn_of_misses()

    async def refresh(self, *, scan: bool = False) -> None:
        """Update the reports of the faults that were active. Raises ClientError.

        With `scan`, the host first searches for connections that bypass the faults.
        """
        active = {id: report for id, report in self._reports.items() if report is None or report.ended is None}
        if not active:
            return
        answer = await self._fetch_reports(GetFaults(tuple(active), scan))
        latest = {report.id: report for report in answer}
        for id, previous in active.items():
            if id in latest:
                self._reports[id] = latest[id]
            elif previous is not None:  # it ended, and the host was restarted
                self._reports[id] = attrs.evolve(previous, ended=time.time(), connections=None, idle=0)

    @asynccontextmanager
    async def ending_all(self) -> AsyncIterator[None]:
        """Wrap the host's shutdown, and mark all faults as ended after it.

        The final reports are fetched first, because a stopped host cannot tell what the faults have affected.
        """
        with suppress(ClientError):
            await self.refresh(scan=True)
        yield
        for id, report in self._reports.items():
            if report is not None and report.ended is None:
                self._reports[id] = attrs.evolve(report, ended=time.time(), held=0)
        await self.warn_of_misses()

    async def warn_of_misses(self, *, scan: bool = False, as_if_ended: bool = False) -> None:
        """Warn once of each miss. For `scan`, see `refresh`.

        A fault that has affected nothing counts as a miss only once it has ended. `as_if_ended` treats the active
        faults as ended too, for a cluster that is about to be removed.
        """
        if not self.warns:
            return
        with suppress(ClientError):  # the call that this follows has succeeded, and must not seem to have failed
            await self.refresh(scan=scan)
        reports = self.reports
        if as_if_ended:
            reports = [attrs.evolve(report, ended=time.time()) for report in reports]
        misses = [(report, text) for report in reports for text in report.warnings]
        new_misses = [(report, text) for report, text in misses if (report.id, text) not in self._warned]
        self._warned.update((report.id, text) for report, text in new_misses)
        for report, text in new_misses:
            self.warn(f"{report.text}: {text}")

    def warn(self, text: str) -> None:
        if self.warns:
            warnings.warn(FaultMissedWarning(text), stacklevel=1)

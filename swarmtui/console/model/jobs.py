"""Builds the row for a job. A scheduled or completed job counts as healthy."""

from __future__ import annotations

import attrs

from swarmtui.console.model.services import ServiceRow, ServiceState
from swarmtui.objects.jobs import Run, job_words
from swarmtui.objects.records import Service


def job_row(row: ServiceRow, service: Service, run: Run) -> ServiceRow:
    """Return the row with the state and text of the job's current run."""
    state, text = (row.state, row.text) if row.state is ServiceState.STOPPED else _progress(row, service, run)
    return attrs.evolve(row, state=state, text=text)


def _progress(row: ServiceRow, service: Service, run: Run) -> tuple[ServiceState, str]:
    words = job_words(service, run)
    if run.is_over:
        return ServiceState.SCHEDULED if service.schedule else ServiceState.COMPLETE, words
    if not row.running and row.state in (ServiceState.STARTING, ServiceState.RESTARTING):
        is_retry = any(task.restarts for task in run.active)  # otherwise the row's text is about an earlier run
        if is_retry or row.state is ServiceState.STARTING:
            return row.state, f"{words}, {row.text}"
    return ServiceState.RUNNING, words

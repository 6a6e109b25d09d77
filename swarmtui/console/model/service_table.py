"""Builds all service rows, with the same counts and problems that `status` reports."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence

import attrs

from swarmtui.commands.query.headline import Replicas
from swarmtui.commands.query.service_health import Kind, Trouble, crash_loop_of, standings_of, troubles_of
from swarmtui.console.model.jobs import job_row
from swarmtui.console.model.record_book import RecordBook
from swarmtui.console.model.service_book import Mark
from swarmtui.console.model.services import Outages, ServiceRow, ServiceState, TaskRow, brief, service_row
from swarmtui.objects.counting import completed_count, down_nodes, replica_counts
from swarmtui.objects.jobs import job_words, run_of
from swarmtui.objects.records import Node, Service, Task
from swarmtui.wire.host_calls import HostReport


class ServiceTable:
    """Built when records or outages change, and read at every frame: a crash loop ends by time alone."""

    def __init__(
        self, records: RecordBook, tasks: Iterable[TaskRow], marks: Mapping[str, Mark], outages: Outages
    ) -> None:
        self._is_down = outages.is_down
        nodes, services = records.stored(Node), sorted(records.stored(Service), key=lambda service: service.name)
        self._standings = standings_of(services, records.stored(Task), nodes)
        self._rows: list[ServiceRow] = []
        task_rows: dict[str, list[TaskRow]] = defaultdict(list)
        for task in tasks:
            task_rows[task.service].append(task)
        down = down_nodes(nodes)
        halted = down | {node.id for node in nodes if node.name in outages.died or node.name in outages.paused}
        for service, own, _ in self._standings:
            running, _wanted = replica_counts(service, own, halted)  # the managers learn of a dead node later
            _running, wanted = replica_counts(service, own, down)
            completed = 0 if service.is_job else completed_count(own)
            replicas = Replicas(service.name, running, wanted, completed, service.is_job)
            row = service_row(service, replicas, task_rows[service.name], *marks[service.id])
            self._rows.append(job_row(row, service, run_of(service, own)) if service.is_job else row)

    def rows(self, host: HostReport | None, now: float) -> tuple[ServiceRow, ...]:
        if self._is_down:
            text = "stopped with swarmtui down"
            return tuple(attrs.evolve(row, state=ServiceState.STOPPED, text=text) for row in self._rows)
        worst = {trouble.service: trouble for trouble in reversed(troubles_of(self._standings, host, now))}
        return tuple(
            _with_trouble(row, service, own, worst.get(row.name), now)
            for row, (service, own, _) in zip(self._rows, self._standings, strict=True)
        )


def _with_trouble(
    row: ServiceRow, service: Service, own: Sequence[Task], trouble: Trouble | None, now: float
) -> ServiceRow:
    if trouble is not None:
        text = trouble.reason
        if service.is_job and trouble.kind is Kind.FAILED:
            run = run_of(service, own)
            text = f"{run.error} ({job_words(service, run)})"
        return attrs.evolve(row, state=ServiceState.IN_TROUBLE, text=brief(text), trouble=trouble)
    if row.wanted and (loop := crash_loop_of(service, own, now)):  # it exits with 0 each time
        return attrs.evolve(row, state=ServiceState.RESTARTING, text=loop.text(now))
    return row

"""Fails a wait for services if another command ends their `pre_start` steps."""

import math
from collections.abc import Iterable

from swarmtui.commands.cluster.query.views import TableSnapshot
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.health.stopped_steps import StoppedSteps
from swarmtui.objects.records import Service


class AwaitedSteps:
    """The steps of a command's services. It waits for one service after another, but their steps run together."""

    def __init__(self, services: Iterable[Service]) -> None:
        with_steps = (service for service in services if service.spec.task_template.container_spec.pre_start)
        self._written_versions = {service.id: service.version for service in with_steps}
        self._stopped_steps = StoppedSteps()

    def needs_more_than(self, service_id: str) -> bool:
        """Whether a poll must also fetch the tasks of other services than this one."""
        return bool(self._written_versions.keys() - {service_id})

    def fail_if_ended(self, tables: TableSnapshot) -> None:
        """Record a poll. Raises CommandFailed."""
        versions = self._written_versions
        # A read from before the command's own write may have the steps that it has replaced.
        ids = {service.id for service in tables.services if service.version >= versions.get(service.id, math.inf)}
        tasks = (task for task in tables.tasks if task.service_id in ids)
        for trouble in self._stopped_steps.observe(tables.services, tasks):
            raise CommandFailed(trouble.text, advice=trouble.see)

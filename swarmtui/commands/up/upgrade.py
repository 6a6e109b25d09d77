"""Restarts a cluster that runs an older version of swarmtui, and first says what the restart will cost."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import attrs

from swarmtui.commands.framework.command import Context
from swarmtui.commands.framework.output import Line, Note
from swarmtui.commands.machine.shutdown import shut_down
from swarmtui.commands.query.views import fetch
from swarmtui.commands.up.plan import version_refusal
from swarmtui.datadir.markers.left_out import spare_running_services
from swarmtui.objects.records import Service
from swarmtui.objects.updates import Phase, phase_of
from swarmtui.util.errors import ExpectedError
from swarmtui.version import __version__, rank


async def upgrade_if_older(context: Context, directory: Path, name: str, timeout_s: float) -> None:
    """Restart a cluster that runs an older version, unless the user declines. Raises CommandFailed if it is newer."""
    async with context.machine.connect(directory) as cluster:
        host_version = (await cluster.host.report()).version
        if rank(host_version) == rank(__version__):
            return
        if refusal := version_refusal(name, host_version):  # the host had not answered when the plan was made
            raise refusal.error
        services = await _read_services(attrs.evolve(context, connected_cluster=cluster))
    for warning in restart_warnings(services):
        context.out.show(Note(warning))
    runs = f"{name} runs swarmtui {host_version}" if host_version else f"{name} runs an older swarmtui"
    question = f"{runs}, and this is {__version__}. Restart it with its data? Its tasks stop for about 3 s."
    if context.confirm is not None and not context.confirm(question):
        context.out.show(Note(f"{runs} and was not upgraded"))
        return
    context.out.show(Line(f"{runs}, and this is {__version__}: restarting it with its data"))
    spare_running_services(directory, services)  # `up db` must not stop the other services
    await shut_down(context, directory, name)
    await context.machine.ensure_host(directory, timeout_s)


async def _read_services(context: Context) -> Sequence[Service]:
    try:
        return (await fetch(context, "service")).services
    except ExpectedError:
        return ()  # No manager answers. The restart may be what repairs the cluster, so it goes ahead.


def restart_warnings(services: Sequence[Service]) -> list[str]:
    """Return what these services lose when every task is replaced by a new one with its service's current spec."""
    services = sorted(services, key=lambda service: service.name)
    warnings = []
    containers = [service.name for service in services if service.spec.task_template.is_container]
    if containers:
        warnings.append(
            f"an upgrade replaces the containers of {', '.join(containers)}, and deletes their files outside volumes"
        )
    for service in services:
        phase = phase_of(service)
        if phase is Phase.PAUSED:
            warnings.append(
                f"the update of {service.name} is paused, and an upgrade gives all its replicas the failing version; "
                f"to return to the working one, run: swarmtui service rollback {service.name}"
            )
        elif phase is Phase.ROLLBACK_PAUSED:
            warnings.append(
                f"the rollback of {service.name} is paused, and an upgrade gives all its replicas the failing version"
            )
    return warnings

"""Restarts a cluster that runs an older version of swarmtui, and first says what the restart will cost."""

from collections.abc import Sequence
from pathlib import Path

import attrs

from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Line, Note
from swarmtui.commands.local.up.plan import version_refusal
from swarmtui.commands.machine.shutdown import shut_down
from swarmtui.datadir.markers.left_out import set_holds_pending, spare_running_services
from swarmtui.objects.compose_containers import is_compose_container
from swarmtui.objects.records import Service
from swarmtui.util.errors import ExpectedError
from swarmtui.version import OLDER, SAME, __version__, compare_versions

FIRST_TO_KEEP_CONTAINERS = "0.20.0"


async def upgrade_if_older(context: Context, directory: Path, name: str, timeout_s: float) -> None:
    """Restart a cluster that runs an older version. Raises CommandFailed if it is newer, or if the user declines."""
    async with context.machine.connect(directory) as cluster:
        host_version = (await cluster.host.report()).version
        if compare_versions(host_version, __version__) == SAME:
            return
        if refusal := version_refusal(name, host_version):  # the host had not answered when the plan was made
            raise refusal.error
        services = await _read_services(attrs.evolve(context, connected_cluster=cluster))
    if warning := describe_lost_containers(services, host_version):
        context.out.show(Note(warning))
    runs = f"{name} runs swarmtui {host_version}" if host_version else f"{name} runs an older swarmtui"
    question = f"{runs}, and this is {__version__}. Restart it with its data? Its tasks stop for about 3 s."
    if context.confirm is not None and not context.confirm(question):
        raise CommandFailed(f"{runs} and was not upgraded, so nothing was changed")
    context.out.show(Line(f"{runs}, and this is {__version__}: restarting it with its data"))
    spare_running_services(directory, services)  # `up db` must not stop the other services
    await shut_down(context, directory, name)
    set_holds_pending(directory, True)  # No old version may start before the file is applied.
    await context.machine.ensure_host(directory, timeout_s)


async def _read_services(context: Context) -> Sequence[Service]:
    try:
        return (await fetch(context, "service")).services
    except ExpectedError:
        return ()  # No manager answers. The restart may be what repairs the cluster, so it goes ahead.


def describe_lost_containers(services: Sequence[Service], host_version: str) -> str:
    """Name the services whose containers do not outlast the restart, or return ""."""
    keeps_compose_containers = compare_versions(host_version, FIRST_TO_KEEP_CONTAINERS) != OLDER
    names = []
    for service in services:
        template = service.spec.task_template
        if template.is_container and not (keeps_compose_containers and is_compose_container(template)):
            names.append(service.name)
    if not names:
        return ""
    return f"an upgrade replaces the containers of {', '.join(sorted(names))}, and deletes their files outside volumes"

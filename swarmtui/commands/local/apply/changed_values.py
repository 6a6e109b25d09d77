"""Finds the secrets and configs whose value in the project's files is no longer the stored one."""

import os
from collections.abc import Collection

from swarmtui.commands.cluster.resources.secrets import non_external_sources, plan_value
from swarmtui.commands.framework.context import Context
from swarmtui.commands.local.apply.facts import read_snapshot
from swarmtui.commands.local.apply.readings import STAND_IN, live_variables
from swarmtui.datadir.markers.given.record import Reading
from swarmtui.project.cluster_file import ClusterFile
from swarmtui.project.compose.secrets import ValueSource


async def find_changed_values(
    context: Context, reading: Reading, file: ClusterFile, service_names: Collection[str]
) -> list[str]:
    """Return subjects such as "secret token", for the values that these services use."""
    specs = (spec for spec in file.services.values() if spec.name in service_names)
    sources = [source for source in non_external_sources(specs, file.sources) if _can_compare(context, reading, source)]
    if not sources:
        return []
    tables = await read_snapshot(context, file)
    return [f"{source.kind} {source.name}" for source in sources if plan_value(context.cluster, source, tables)]


def _can_compare(context: Context, reading: Reading, source: ValueSource) -> bool:
    """Whether the value comes from the project's files alone. One from a shell may be another in each terminal."""
    if source.file:
        return os.path.isfile(source.file)  # a pipe cannot be read again
    if source.content is None:
        return False
    is_from_shell = source.variable in live_variables(context.place, context.cluster.directory)
    includes_secret_variable = bool(reading.secret_variables) and STAND_IN in source.content
    return not is_from_shell and not includes_secret_variable

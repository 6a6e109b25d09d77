"""The facts with which a deploy begins."""

from collections.abc import Mapping
from typing import Any

import attrs

from swarmtui.commands.docker_swarm.deploy.images import (
    Registries,
)
from swarmtui.commands.docker_swarm.deploy.naming import NodeNamer
from swarmtui.commands.docker_swarm.deploy.translation import Translated
from swarmtui.commands.framework.context import Context


@attrs.frozen(repr=False)  # it holds credentials
class DeployInputs:
    """What all steps of a deploy read."""

    context: Context
    project: Translated
    services: Mapping[str, Any]  # the unredacted JSON of all the swarm's services, by name
    registries: Registries
    namer: NodeNamer

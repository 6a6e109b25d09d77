"""Refuses a change to a service whose new tasks could never run, before it stops a task that works.

`changes` calls these checks, so they hold for the commands, the Python client and the Engine API alike, as those of
swarmkit's `controlapi` do. They run in the client, so that neither an automatic rollback nor a restore can be refused.
"""

from collections.abc import Mapping
from contextlib import aclosing, suppress
from pathlib import Path

import trio

from swarmtui.client.errors import Refused
from swarmtui.objects.image_pins import describe_lost_image
from swarmtui.objects.records import Service
from swarmtui.objects.spec_mistakes import new_mistakes
from swarmtui.objects.specs import ServiceSpec
lazy from swarmtui.engine.api import Engine, EngineAway, EngineRefused
lazy from swarmtui.engine.leftovers import cluster_engines

ENGINE_TIMEOUT_S = 5.0


def refuse_new_mistakes(spec: ServiceSpec, before: ServiceSpec | None = None) -> None:
    """Raise Refused if `spec` has a mistake that the service's stored spec, `before`, does not have."""
    if mistakes := new_mistakes(spec.task_template, before.task_template if before else None):
        raise Refused("invalid", f"{spec.name}: {mistakes[0]}")


async def refuse_lost_image(rolled_back: Service, directory: Path, environment: Mapping[str, str]) -> None:
    """Raise Refused if the engine of the cluster in `directory` says that the image of a rollback is gone."""
    if not rolled_back.image_id:
        return
    for address in cluster_engines(directory, environment):
        with trio.move_on_after(ENGINE_TIMEOUT_S), suppress(EngineAway, EngineRefused):  # the tasks report these
            async with aclosing(Engine(address)) as engine:
                if await engine.image(rolled_back.image_id) is None:
                    image = rolled_back.spec.task_template.container_spec.image
                    problem = describe_lost_image(image, rolled_back.image_id)
                    raise Refused("invalid", f"cannot roll back {rolled_back.name}: {problem}")

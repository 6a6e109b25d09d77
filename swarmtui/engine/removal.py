"""Removes the containers with the given labels. This also runs as a program, if `swarmtui run` is killed:

python -m swarmtui.engine.removal ENGINE LABEL=VALUE…
"""

import sys
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from functools import partial

import trio

from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.engine.labels import CLUSTER, SETTINGS, TASK
from swarmtui.engine.responses import Json
from swarmtui.engine.stopped_names import give_up_name


async def remove_containers(
    address: str,
    labels: Mapping[str, str],
    *,
    with_networks: bool = False,
    keep_stopped: bool = False,
    keep_reusable: bool = False,
    where: Callable[[Json], bool] = lambda container: True,
) -> int:
    """Remove the matching containers and return their count. Try all of them before raising any error.

    `with_networks` also removes the networks with these labels, and `keep_stopped` spares the containers that have
    exited. `keep_reusable` only kills those that a later task can reuse, and makes them give up their names.
    """
    if not labels.get(CLUSTER):
        raise ValueError("the cluster label is required")
    engine = Engine(address)
    errors: list[Exception] = []

    async def remove[T](action: Callable[[T], Awaitable[None]], target: T) -> None:
        try:
            await action(target)
        except (EngineAway, EngineRefused) as error:
            errors.append(error)

    async def keep(container: Json) -> None:
        if container["State"] != "exited":
            with suppress(EngineRefused):  # It has just exited.
                await engine.signal(container["Id"], "SIGKILL")
                await engine.wait(container["Id"])
        await give_up_name(engine, container)

    try:
        # A TASK label means that the container is from `swarmtui run`, so its anonymous volumes are removed too.
        remove_container = partial(engine.remove, with_volumes=TASK in labels)
        containers = list(filter(where, await engine.list_containers(labels)))
        kept = [container for container in containers if keep_reusable and is_reusable(container)]
        if keep_stopped:
            containers = [container for container in containers if container["State"] != "exited"]
        container_ids = [container["Id"] for container in containers if container not in kept]
        async with trio.open_nursery() as nursery:
            for container in kept:
                nursery.start_soon(remove, keep, container)
            for id in container_ids:
                nursery.start_soon(remove, remove_container, id)
        networks = []
        if with_networks:
            networks = await engine.networks(labels)
        async with trio.open_nursery() as nursery:
            for id in networks:
                nursery.start_soon(remove, engine.remove_network, id)
    finally:
        await engine.aclose()
    if errors:
        raise errors[0]
    return len(container_ids)


def is_reusable(container: Json) -> bool:
    return SETTINGS in container["Labels"] and container["State"] not in ("created", "dead", "removing")


def main() -> int:
    address, *words = sys.argv[1:]
    try:
        trio.run(remove_containers, address, dict(word.split("=", 1) for word in words))
    except (EngineAway, EngineRefused) as error:
        print(f"containers were left at {address}: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())

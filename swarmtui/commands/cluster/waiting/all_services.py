"""Runs `stop`, `start` or `restart` for several services, in dependency order."""

from collections.abc import Awaitable, Callable, Collection, Sequence
from contextlib import suppress

import trio

from swarmtui.client.errors import Refused
from swarmtui.client.targets import Names, ServiceTarget, resolve
from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import SomeFailed
from swarmtui.commands.framework.output import Failure
from swarmtui.objects.dependencies import starting_order
from swarmtui.objects.records import Service
from swarmtui.objects.run_state import RunState
from swarmtui.util.errors import ExpectedError


def in_dependency_order(words: Sequence[str], action: str, view: Names) -> list[str]:
    """Reorder the services in `words` so that dependencies start first and stop last. Others keep their place."""
    services_by_word = {}
    for word in words:
        with suppress(Refused):  # reported when its turn comes
            if isinstance(target := resolve(word, view), ServiceTarget):
                services_by_word[word] = target.service
    groups = starting_order(services_by_word.values(), view.services)
    rank = {}
    for number, group in enumerate(groups):
        for service in group:
            rank[service.id] = -number if action == "stop" else number
    service_words = [word for word in words if word in services_by_word]
    ordered = iter(sorted(service_words, key=lambda word: rank[services_by_word[word].id]))
    return [next(ordered) if word in services_by_word else word for word in words]


async def for_all_services(
    context: Context,
    action: str,
    handler: Callable[[str], Awaitable[None]],
    *,
    skipped: Collection[str] = (),
    afterwards: Callable[[], Awaitable[None]] | None = None,
) -> None:
    """Call `handler` with each service's ID, in dependency order. Independent services are handled concurrently.

    Services that `up` did not select are skipped, as are those named in `skipped`. `afterwards` is called after the
    last service and before any failure is raised.
    """
    all_services = (await fetch(context, "service")).services
    services = []
    for service in all_services:
        if service.run_state is RunState.LEFT_OUT or service.name in skipped:
            continue
        # To start or restart a job that is waiting for its schedule would run it early.
        would_run_early = action != "stop" and not service.stopped and bool(service.schedule)
        if not would_run_early:
            services.append(service)
    errors = []

    async def attempt(service: Service) -> None:
        try:
            await handler(service.id)
        except ExpectedError as error:
            errors.append(error)
            context.out.show(Failure(str(error) or f"cannot {action} {service.name}"))

    groups = starting_order(services, all_services)
    if action == "stop":
        groups.reverse()
    for group in groups:
        async with trio.open_nursery() as nursery:
            for service in group:
                nursery.start_soon(attempt, service)
    if afterwards is not None:
        await afterwards()
    if errors:
        raise SomeFailed.of(errors)

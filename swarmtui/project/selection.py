"""Selects the named services of a project and their dependencies."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from swarmtui.objects.dependencies import dependency_graph
from swarmtui.objects.specs import ServiceSpec


def select_services(
    services: Mapping[str, ServiceSpec], names: Collection[str], no_deps: bool = False
) -> dict[str, ServiceSpec]:
    """Return the named services and their dependencies. With `no_deps`, return only the named ones."""
    if no_deps:
        return {name: spec for name, spec in services.items() if name in names}
    depends_on = dependency_graph(services.values())
    selected: set[str] = set()
    pending = list(names)
    while pending:
        name = pending.pop()
        if name in services and name not in selected:
            selected.add(name)
            pending += depends_on[name]
    return {name: spec for name, spec in services.items() if name in selected}

"""Leaves out the services that only a Compose provider would create, such as a database in a cloud."""

from collections.abc import Collection

from swarmtui.parsing.located import Located
from swarmtui.parsing.merging import as_table

_PROGRAM_KEYS = ("image", "build", "command", "entrypoint")


def is_only_provided(service: Located) -> bool:
    """Whether the service has a provider, and nothing that could run in its place."""
    keys = service.table()
    return "provider" in keys and not any(key in keys for key in _PROGRAM_KEYS)


def without_dependencies_on(service: Located, names: Collection[str]) -> Located:
    depends_on = service.get("depends_on")
    if depends_on is None:
        return service
    dependencies = as_table(depends_on, "depends_on")
    if dependencies.table().keys().isdisjoint(names):
        return service
    return service.with_entries(depends_on=dependencies.without(*names))

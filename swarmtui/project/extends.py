"""Resolves `extends`: a service is merged over its base, which is in the same file or in another one."""

from collections.abc import Callable, Mapping
from functools import partial

from msgspec import Struct

from swarmtui.parsing.located import Located
from swarmtui.parsing.merging import SERVICE, merged, without_overridden
from swarmtui.parsing.tables import InvalidClusterFile, error_at, typo_hint

EXTENDS_MAX = 100  # longest chain of services


class ChainTooLong(InvalidClusterFile):
    """More than EXTENDS_MAX services extend each other."""


class ExtendsScope(Struct, frozen=True):
    """The services that a file can extend. `tagged` holds its own, still with their `!reset` and `!override` tags."""

    services: Mapping[str, Located]
    tagged: Mapping[str, Located]


OpenScope = Callable[[Located, str], ExtendsScope]
"""Loads the scope of the file that `extends` names. The key is used in errors. Raises InvalidClusterFile."""


def resolve_extends(
    name: str, scope: ExtendsScope, open_scope: OpenScope, chain: tuple[tuple[str, str], ...] = ()
) -> Located:
    """Return the service merged over all its bases. Raises InvalidClusterFile.

    `chain` holds the file and name of each service that has led to this one, in order to detect a cycle.
    """
    service = scope.services[name]
    reference = service.get("extends")
    if reference is None or reference.value is None:
        return service
    key = f"services.{name}.extends"
    place = (reference.source.name, name)
    fields = {"service": reference.value} if isinstance(reference.value, str) else reference.plain()
    if len(chain) >= EXTENDS_MAX:
        message = f"forms a chain of more than {EXTENDS_MAX} services"
        raise ChainTooLong(key, message, line=reference.line, file=reference.source.name)
    if place in chain:
        raise error_at(reference, key, "circular reference")
    if not isinstance(fields, dict) or not isinstance(fields.get("service"), str) or set(fields) - {"service", "file"}:
        raise error_at(reference, key, "must be {service: NAME}, plus file: FILE if the service is in another file")
    base_name = fields["service"]
    base_scope = open_scope(reference.table()["file"], key) if fields.get("file") else scope
    base = base_scope.services.get(base_name)
    if base is None:
        raise error_at(
            reference, key, f"no such service: {base_name}", partial(typo_hint, base_name, base_scope.services)
        )
    if not isinstance(base.value, dict | None):
        raise error_at(reference, key, f"{base_name} must be a table")
    base = resolve_extends(base_name, base_scope, open_scope, (*chain, place))
    build = base.get("build")
    if build and build.table():  # the default context is the extending project's directory
        base = base.with_entries(build=reference.with_value(build.value))
    base = without_overridden(base, scope.tagged.get(name, service))
    return service.with_value(merged(base, service.without("extends"), SERVICE).value)

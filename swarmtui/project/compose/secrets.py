"""Parses `secrets` and `configs`: the source of each value, and the services that receive it.

Source files are not read here. They are read when `up` or `stack deploy` stores the values.
"""

from collections.abc import Iterable, Mapping, Sequence
from functools import partial

import attrs

from swarmtui.objects.secret_references import (
    CONFIG,
    KINDS,
    OWNER_MAX,
    SECRET,
    check_secret_or_config_name,
    parse_mode,
    service_references,
    with_references,
)
from swarmtui.objects.specs import FileReference, ServiceSpec
from swarmtui.parsing.tables import FileTable, as_integer, as_scalar_text, typo_hint
from swarmtui.project.cluster_nodes import named_tables

REFERENCE_KEYS = ("source", "target", "uid", "gid", "mode")
_UNSUPPORTED_KEYS = dict.fromkeys(("driver", "driver_opts", "template_driver"), "use file or environment")


@attrs.frozen
class ValueSource:
    """The source of one secret or config, called `key` in the file and `name` in the cluster.

    The value comes from `file`, `variable` or `content`; an `external` one already exists in the cluster. `is_named` is
    true if the file sets `name` explicitly.
    """

    kind: str
    key: str
    name: str
    file: str = ""
    variable: str = ""
    content: str | None = attrs.field(default=None, repr=False)  # inline content, or the variable's value if set
    external: bool = False
    is_named: bool = False
    labels: Mapping[str, str] = frozendict()


def read_sources(top: FileTable, environment: Mapping[str, str]) -> tuple[ValueSource, ...]:
    """Read the top-level `secrets` and `configs`. Errors are added to `top.problems`."""
    sources: list[ValueSource] = []
    for kind in KINDS:
        origins = ["file", "environment", "external"]
        if kind == CONFIG:
            origins.append("content")
        for key, value in named_tables(top, f"{kind}s"):
            if not isinstance(value, dict):  # the value may be the secret itself, so no error may quote it
                value = {}
            table = FileTable(value, f"{kind}s.{key}", (*origins, "name", "labels"), top.problems, _UNSUPPORTED_KEYS)
            source = read_source(kind, key, table, environment)
            origin_count = sum(map(bool, (source.file, source.variable, source.external, "content" in table)))
            if origin_count != 1:
                top.problems.add(table.path, f"needs exactly one of {', '.join(origins)}")
            if any((other.kind, other.name.lower()) == (kind, source.name.lower()) for other in sources):
                top.problems.add(table.path, f"another {kind} is already named {source.name}")
            sources.append(source)
    return tuple(sources)


def read_source(kind: str, key: str, table: FileTable, environment: Mapping[str, str]) -> ValueSource:
    is_old_form = isinstance(table.raw("external"), dict)  # the older `external: {name: NAME}`
    table_with_name = table.table("external", ("name",)) if is_old_form else table
    name = table_with_name.text("name", "")
    try:
        check_secret_or_config_name(name or key)
    except ValueError as error:
        table.problems.add(table.path, str(error))
    variable = table.text("environment", "")
    return ValueSource(
        kind,
        key,
        name or key,
        file=table.text("file", ""),
        variable=variable,
        content=environment.get(variable) if variable else table.read("content", as_scalar_text, None),
        external=is_old_form or table.flag("external", False),
        is_named=bool(name),
        labels=table.pairs("labels"),
    )


def read_references(service: FileTable, kind: str, sources: Sequence[ValueSource]) -> tuple[FileReference, ...]:
    """Read a service's secrets or configs, each a name or `{source, target}`. Raises InvalidClusterFile."""
    names = {source.key: source.name for source in sources if source.kind == kind}
    items = service.raw(f"{kind}s") or []
    references: dict[tuple[str, str], FileReference] = {}  # a later duplicate wins, for example to change the mode
    if not isinstance(items, list):
        items = [items]
    for item in items:
        long_syntax = item if isinstance(item, dict) else {"source": item}
        reference = read_reference(FileTable(long_syntax, service.at(f"{kind}s"), REFERENCE_KEYS, service.problems))
        if reference.name in names:
            references[reference.name, reference.target] = _rename_reference(reference, names[reference.name])
        else:
            hint = partial(typo_hint, reference.name, names) if names else f"declare it under the top-level {kind}s key"
            service.refuse(f"{kind}s", f"undefined {kind} {reference.name!r}", hint)
    return tuple(references.values())


def _rename_reference(reference: FileReference, name: str) -> FileReference:
    """Return the reference with the name that its secret or config has in the cluster, keeping the file's as `key`."""
    if name == reference.name:
        return reference
    return attrs.evolve(reference, name=name, key=reference.key or reference.name)


def read_reference(table: FileTable) -> FileReference:
    """Read one reference in the long syntax. Raises InvalidClusterFile."""
    name = table.text("source")
    uid, gid = (table.read(key, lambda value: as_integer(value, 0, OWNER_MAX), None) for key in ("uid", "gid"))
    target = table.text("target", "") or name
    return FileReference(name, target, uid=uid, gid=gid, mode=table.read("mode", parse_mode, None))


def secret_variables(sources: Iterable[ValueSource]) -> set[str]:
    """Return the names of the variables from which secrets take their values."""
    return {source.variable for source in sources if source.variable and source.kind == SECRET}


def sources_used_by(services: Iterable[ServiceSpec], sources: Iterable[ValueSource]) -> list[ValueSource]:
    used = {(kind, reference.name) for spec in services for kind, reference in service_references(spec)}
    return [source for source in sources if (source.kind, source.name) in used]


def with_stack_prefix(
    services: Mapping[str, ServiceSpec], sources: Iterable[ValueSource], prefix: str, labels: Mapping[str, str]
) -> tuple[dict[str, ServiceSpec], tuple[ValueSource, ...]]:
    """Add a stack's labels and name prefix to the secrets and configs. External or named ones get no prefix.

    The services' references are renamed to match, and the files keep their paths inside the tasks.
    """
    renamed = {
        (source.kind, source.name): attrs.evolve(
            source,
            name=source.name if source.external or source.is_named else prefix + source.name,
            labels={**source.labels, **labels},
        )
        for source in sources
    }

    def rename_reference(kind: str, reference: FileReference) -> FileReference:
        return _rename_reference(reference, renamed[kind, reference.name].name)

    return {key: with_references(spec, rename_reference) for key, spec in services.items()}, tuple(renamed.values())

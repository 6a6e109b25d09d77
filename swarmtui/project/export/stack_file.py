"""Writes a project as one file for `docker stack deploy`: merged, interpolated and restricted to `stack_schema`.

It is made from what the files say, not from the specs that run here: what means nothing here (networks, logging) does there.
"""

from __future__ import annotations

import io
import re
import shlex
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any

import attrs

from swarmtui.objects.states import Runtime
from swarmtui.parsing.located import Source, Written
from swarmtui.parsing.merging import OWN_KEY
from swarmtui.parsing.tables import InvalidClusterFile, Problems, Table, is_false, refusal_at, shown
from swarmtui.project.cluster_file import all_of
from swarmtui.project.compose.build import default_image
from swarmtui.project.compose.secrets import ValueSource, read_source
from swarmtui.project.compose.service import Surroundings
from swarmtui.project.compose.volumes import is_path
from swarmtui.project.export.cluster_toml import escaped
from swarmtui.project.export.conversions import Conversion
from swarmtui.project.export.stack_schema import (
    DECLARED,
    LATER_VERSIONS,
    SERVICE,
    SHORT_FORMS,
    VERSION,
    Shape,
)
from swarmtui.project.export.stack_service import Translation, swarm_service
from swarmtui.project.loader import FileText, ProjectReader, is_cluster_file
from swarmtui.project.normalize.containers import items_of
from swarmtui.project.normalize.services import is_active

_PLAIN = re.compile(r"(?!(?:y|n|yes|no|on|off|true|false|null)$)[a-z/][\w./:-]*", re.IGNORECASE)


@attrs.frozen
class SwarmFile:
    """`notes` name all that was left out or means something else there, each a sentence. In `tables`, `$` is escaped.

    `left_out` are the services that are not in `tables`, and `built` those whose image the project builds."""

    tables: Mapping[str, Any]
    notes: tuple[str, ...]
    project: str
    left_out: frozenset[str]
    built: frozenset[str]
    sources: tuple[ValueSource, ...]
    conversions: tuple[Conversion, ...] = ()


def swarm_file(
    files: Sequence[FileText],
    surroundings: Surroundings,
    *,
    name: str,
    directory: str,
    profiles: Collection[str] = (),
    to_deploy: bool = False,
) -> SwarmFile:
    """`name` is the project's where the files give none. Raises InvalidClusterFile.

    With `to_deploy`, the caller stores the secrets and configs in `sources`, checks the images, and reports on both."""
    problems = Problems()
    reader = ProjectReader(surroundings.environment, surroundings.read_file, problems)
    root, made = Written({}, Source("")), None
    with problems.collecting():
        root = reader.read(files)
        variables = [one.value for secret in _part(root, "secrets").values() if (one := secret.get("environment"))]
        how = Translation(
            reader, problems, surroundings, directory, set(_awaited(root)), set(map(str, variables)), to_deploy
        )
        own_name = root.place_of("cluster.name").value
        project, services = own_name if isinstance(own_name, str) else name, _part(root, "services")
        tables = _tables(root, project, profiles, how)
        made = SwarmFile(
            escaped(tables),
            (*reader.notes, *surroundings.notes, *how.notes),
            project,
            left_out=frozenset(services.keys() - tables["services"].keys()),
            built=frozenset(key for key, service in services.items() if service.get("build")),
            sources=tuple(how.sources),
        )
    if made is None or problems.found:
        raise all_of(problems.once_each(), root, len(reader.names) > 1)
    return made


def _part(root: Written, key: str) -> dict[str, Written]:
    return (root.get(key) or root.with_value({})).table()


def _awaited(root: Written) -> Iterator[str]:
    for service in _part(root, "services").values():
        for name, how in _part(service, "depends_on").items():
            if (condition := how.get("condition")) and "completed_successfully" in str(condition.value):
                yield name


def _tables(root: Written, project: str, profiles: Collection[str], how: Translation) -> dict[str, Any]:
    services: dict[str, Any] = {}
    for name, service in _part(root, "services").items():
        if not is_active(service, profiles):
            how.notes.append(f"{name} is left out: its profile is not active")
        elif (container := _as_container(service, default_image(project, name))) is None:
            how.notes.append(f"{name} is left out: it is a process, and Docker needs an image")
        else:
            _note_refused_name(name, how)
            with how.problems.collecting():
                services[name] = _cut(swarm_service(name, container, how), SERVICE, f"services.{name}", how)
    if not services and not how.problems.found:
        raise InvalidClusterFile("", "none of its services is a container, and Docker needs an image for each")
    if any(_part(root, key).keys() - {"name"} for key in ("cluster", "raft", "nodes")):
        how.notes.append("cluster and node settings are left out: see docker swarm init")
    keys = {key for one in services.values() for key in (*one, *one.get("healthcheck", ()))}
    version = next((later for key, later in LATER_VERSIONS.items() if key in keys), VERSION)
    tables = {"version": version, "services": services}
    for kind, shape in DECLARED.items():
        declared = {
            name: _cut(_declared(kind, name, root, how), shape, f"{kind}.{name}", how)
            for name in dict.fromkeys(_used(kind, services, _part(root, kind)))
        }
        tables |= {kind: declared} if declared else {}
    return tables


def is_refused_name(name: str) -> bool:
    return "." in name or not name[-1:].isalnum()


def _note_refused_name(name: str, how: Translation) -> None:
    if is_refused_name(name):
        how.notes.append(f"{name}: rename it; Docker Swarm rejects names that contain a dot or end in - or _")


def _as_container(service: Written, built_image: str) -> Written | None:
    """None if it is only a process. One that `x-swarmtui` makes a process here is the container that it is without."""
    service = service.with_value({key.lower(): item for key, item in service.table().items()}).without("profiles")
    if is_cluster_file(service.source.name):
        return service.without("runtime") if service.plain().get("runtime") == Runtime.CONTAINER else None
    if service.plain().get("image"):
        return service
    return service.with_keys(image=built_image) if service.get("build") else None


def _used(kind: str, services: Mapping[str, Any], declared: Collection[str]) -> Iterator[str]:
    """The names of the networks, volumes, secrets or configs that these services need."""
    if kind == "networks" and "default" in declared:
        yield "default"
    for item in (item for service in services.values() for item in service.get(kind, ())):
        if isinstance(item, dict):
            name = item.get("source", "")
        else:
            name = item.partition(":")[0] if kind == "volumes" else item
        if name and not is_path(name):
            yield name


def _declared(kind: str, name: str, root: Written, how: Translation) -> Written:
    one = _part(root, kind).get(name) or root.with_value({})
    if kind == "networks" and (driver := one.get("driver")) and driver.value == "bridge":
        how.notes.append(f"networks.{name}: changed from bridge to overlay, because a bridge network cannot span nodes")
        return one.without("driver_opts").with_keys(driver="overlay")
    if kind in ("networks", "volumes") or _is_external(one) or one.get("driver"):
        return one
    path, variable = one.get("file"), one.get("environment")
    if path is None and variable is None and one.get("content") is None:
        raise refusal_at(one, f"{kind}.{name}", "needs one of file, environment, external")
    if path:
        one = one.with_keys(file=how.path(str(path.value), path))
    if how.to_deploy:
        table = Table(one.plain(), f"{kind}.{name}", tuple(one.table()), how.problems)
        how.sources.append(read_source(kind.removesuffix("s"), name, table, (variable or one).source.environment))
        return one.without("environment", "content")
    if path:
        return one
    create = f"docker {kind.removesuffix('s')} create {shlex.quote(str(one.plain().get('name', name)))}"
    way = f'printf %s "${variable.value}" | {create} -' if variable else f"{create} FILE"
    how.notes.append(f"{kind}.{name} is marked external, because Docker Swarm reads only files; create it first: {way}")
    return one.without("environment", "content", "labels").with_keys(external=True)


def _is_external(one: Written) -> bool:
    external = one.get("external")
    return external is not None and not is_false(external.value)


def _cut(one: Written, shape: Shape, key: str, how: Translation) -> Any:
    """What fits the shape; the rest is named in one note."""
    left_out: list[str] = []
    value = _fitted(one, shape, key, left_out)
    if left_out:
        keys = ", ".join(dict.fromkeys(path.removeprefix(f"{key}.") for path in left_out))
        how.notes.append(f"{key.removeprefix('services.')}: left out keys that Docker Swarm does not support: {keys}")
    return value


def _fitted(one: Written, shape: Shape, key: str, left_out: list[str]) -> Any:
    """Raises InvalidClusterFile for a value of the wrong kind."""
    if isinstance(shape, list):
        takes_text = key.endswith(SHORT_FORMS)
        return [
            item.value if takes_text and isinstance(item.value, str) else _fitted(item, shape[0], key, left_out)
            for item in items_of(one)
        ]
    if not isinstance(shape, dict):
        try:
            return shape(one.plain())
        except (ValueError, TypeError) as error:
            raise refusal_at(one, key, str(error)) from None
    if one.value is not None and not isinstance(one.value, dict):
        raise refusal_at(one, key, f"must be a table, not {shown(one.plain())}")
    fitted = {}
    for name, item in one.table().items():
        if "*" in shape:
            fitted[name] = _fitted(item, shape["*"], f"{key}.{name}", left_out)
        elif name == OWN_KEY:
            left_out += [f"{key}.{name}.{own}" for own in item.table()]
        elif name not in shape:
            left_out += [] if name.startswith("x-") else [f"{key}.{name}"]
        elif item.value is not None:
            value = _fitted(item, shape[name], f"{key}.{name}", left_out)
            fitted |= {name: value} if value not in ({}, []) else {}
    return fitted


def as_yaml(tables: Mapping[str, Any]) -> str:
    """Docker reads YAML 1.1, in which `no` and `22:22` are no texts: all but plain words are quoted."""
    from ruamel.yaml import YAML
    from ruamel.yaml.scalarstring import DoubleQuotedScalarString

    def quoted(value: Any) -> Any:
        if isinstance(value, Mapping):
            return {quoted(key): quoted(item) for key, item in value.items()}
        if isinstance(value, list):
            return [quoted(item) for item in value]
        return DoubleQuotedScalarString(value) if isinstance(value, str) and not _PLAIN.fullmatch(value) else value

    yaml, text = YAML(), io.StringIO()
    yaml.width = 2**20  # no line is folded
    yaml.indent(mapping=2, sequence=4, offset=2)
    yaml.dump(quoted(tables), text)
    return text.getvalue()

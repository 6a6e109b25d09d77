"""Finds the values that Docker would read differently, because swarmtui loads the files by Compose's rules."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

import attrs

from swarmtui.parsing.located import Located
from swarmtui.parsing.tables import InvalidClusterFile, Problems
from swarmtui.project.export.conversions import Conversion, ConversionReason
from swarmtui.project.export.docker_merge import changed_keys, in_dockers_order, merge_services
from swarmtui.project.export.stack_schema import DECLARED, SERVICE
from swarmtui.project.export.stack_service import translate_service
from swarmtui.project.export.supported_keys import drop_unsupported
from swarmtui.project.export.translation import Translation
from swarmtui.project.file_text import is_yaml
from swarmtui.project.loader import ProjectReader

_SENT_KEYS = (*SERVICE, "env_file", "restart", "tmpfs")  # the service keys whose values reach Docker


def interpolation_differences(
    unlike_docker: Sequence[tuple[str, Located]], root: Located, tables: Mapping[str, Any]
) -> Iterator[Conversion]:
    """Yield a conversion for each value that Docker would interpolate differently. Skip unused or overridden ones.

    `unlike_docker` holds the keys and values that `ComparingReader` found in the separate files. `root` is the merged
    project, and `tables` is its translation.
    """
    for key, value in unlike_docker:
        kind, name, rest = [*key.split(".", 2), "", ""][:3]  # missing parts are ""
        final = root.lookup(key)
        is_replaced = isinstance(final.value, str) and final.source is not value.source
        if is_replaced or kind not in ("services", *DECLARED) or name not in tables.get(kind, ()):
            continue
        if kind != "services":
            yield Conversion("", key, ConversionReason.VARIABLES)
        elif rest.partition(".")[0] in _SENT_KEYS:
            yield Conversion(name, rest, ConversionReason.VARIABLES)


def with_docker_merge_order(tables: dict[str, Any], root: Located, translation: Translation) -> dict[str, Any]:
    """Return `tables` with lists ordered as Docker merges them. Record any other difference as a conversion."""
    documents = translation.reader.documents
    if len(documents) < 2 or not all(map(_docker_can_load, documents)):
        return tables
    problems = Problems()  # ignored, because a service may be incomplete until the files are merged
    # A copy of the translation with empty lists, so that translating again records no notes or conversions twice.
    scratch = attrs.evolve(
        translation, problems=problems, reader=ProjectReader(translation.reader.environment, None, problems)
    )
    services = dict(tables["services"])
    for name, our_service in tables["services"].items():
        definitions = _definitions_per_file(documents, "services", name)
        if len(definitions) <= 1:
            continue
        with suppress(InvalidClusterFile):
            translated = [
                drop_unsupported(translate_service(name, definition, scratch), SERVICE, "", scratch)
                for definition in definitions
            ]
            docker_service = merge_services(translated)
            for key in changed_keys(docker_service, our_service):
                translation.conversions.append(Conversion(name, key, ConversionReason.MERGE))
            services[name] = in_dockers_order(docker_service, our_service)
    for kind, shape in DECLARED.items():
        for name in tables.get(kind, ()):
            definitions = _definitions_per_file(documents, kind, name)
            if len(definitions) <= 1:
                continue
            merged_definition = root.table()[kind].table()[name]
            with suppress(InvalidClusterFile):
                docker_result = drop_unsupported(definitions[-1], shape, "", scratch)  # Docker uses only the last one
                our_result = drop_unsupported(merged_definition, shape, "", scratch)
                for key in changed_keys(docker_result, our_result):
                    translation.conversions.append(Conversion("", f"{kind}.{name}.{key}", ConversionReason.MERGE))
    return tables | {"services": services}


def _docker_can_load(document: Located) -> bool:
    """Whether `docker stack deploy` could load this file: it is YAML, without `include` or `extends`."""
    services = (document.get("services") or document.with_value({})).table().values()
    uses_extends = any(service.get("extends") for service in services)
    return is_yaml(document.source.name) and not document.get("include") and not uses_extends


def _definitions_per_file(documents: Sequence[Located], kind: str, name: str) -> list[Located]:
    sections = filter(None, (document.get(kind) for document in documents))
    return [section.table()[name] for section in sections if name in section.table()]

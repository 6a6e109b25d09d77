"""Compares a stored service with the project's file.

Each service stores the spec that the file last gave it (`Service.file_spec`). Where its own spec differs from that, the
user has changed it by hand.
"""

import hashlib
import json
from collections.abc import Iterable
from typing import TYPE_CHECKING

import attrs

from swarmtui.objects.comparing.spec_merging import differing_keys, merge_specs
from swarmtui.objects.file_labels import FILE_LABEL, is_from, outside_file_of
from swarmtui.objects.records import Service
from swarmtui.objects.sealed_specs import has_lost_manual_changes, with_lost_parts_from
from swarmtui.objects.secret_references import without_record_ids
from swarmtui.objects.specs import ReplicatedMode, ServiceSpec, fields_for_digest

if TYPE_CHECKING:
    from swarmtui.project.cluster_file import ClusterFile

COUNT_LABEL = "swarmtui.file.replicas"  # holds the file's replica count if a service has no `file_spec`
DIGEST_LENGTH = 12
LOST_PROGRAM = "the program and its variables, whose key is lost"  # among the keys of overridden changes


def merge_with_file(service: Service, file: ServiceSpec) -> tuple[ServiceSpec, tuple[str, ...]]:
    """Apply only what has changed in the file. Return the spec, and the keys of the manual changes that this ends."""
    base = with_lost_parts_from(file, _last_applied_spec(service, file))
    current = with_lost_parts_from(file, without_file_labels(service.spec))
    merged, overridden = merge_specs(base, file, current)
    return merged, (*overridden, LOST_PROGRAM) if has_lost_manual_changes(service) else overridden


def reset_to_file(service: Service, file: ServiceSpec) -> tuple[ServiceSpec, tuple[str, ...]]:
    """Like `merge_with_file`, but end all manual changes. The `force_update` counter stays, as no file sets it."""
    current = without_file_labels(service.spec)
    template = attrs.evolve(file.task_template, force_update=current.task_template.force_update)
    changed_by_hand = differing_keys(current, _last_applied_spec(service, file))
    overridden = tuple(key for key in differing_keys(current, file) if key in changed_by_hand)
    return attrs.evolve(file, task_template=template), overridden


def find_orphans(services: Iterable[Service], file: ClusterFile, stack: str = "") -> list[Service]:
    """Return the services that came from this file or stack, which no longer has them."""
    outside_file = outside_file_of(file.services.values())
    # A stored service that has become a manual job would otherwise keep its schedule, or its tasks, unnoticed.
    manual_jobs = {name for name, job in file.jobs.items() if job.is_manual}
    declared = {*file.services, *(name for name in file.inactive_services if name not in manual_jobs)}
    return [service for service in services if is_from(service, stack, outside_file) and service.name not in declared]


def is_written_from_file(file: ServiceSpec, stored: ServiceSpec) -> bool:
    """Whether the stored spec was written from this version of the file. It may have been changed by hand since."""
    return stored == with_file_digest(file, stored)


def with_file_digest(file: ServiceSpec, spec: ServiceSpec) -> ServiceSpec:
    """Label `spec` with a digest of the service's entry in the file, by which a later change of that is noticed."""
    return attrs.evolve(spec, labels={**spec.labels, FILE_LABEL: file_digest(file)})


def file_digest(file: ServiceSpec) -> str:
    text = json.dumps(fields_for_digest(without_record_ids(file)), sort_keys=True)
    return hashlib.sha256(text.encode()).hexdigest()[:DIGEST_LENGTH]


def without_file_labels(spec: ServiceSpec) -> ServiceSpec:
    labels = {key: value for key, value in spec.labels.items() if key not in (FILE_LABEL, COUNT_LABEL)}
    return attrs.evolve(spec, labels=labels)


def _last_applied_spec(service: Service, file: ServiceSpec) -> ServiceSpec:
    """Return the spec that the project file last gave this service. Reconstruct it if `file_spec` is missing."""
    if service.file_spec is not None:
        return service.file_spec
    if is_written_from_file(file, service.spec):
        return file
    count = service.spec.labels.get(COUNT_LABEL)
    template = attrs.evolve(service.spec.task_template, force_update=0)
    spec = attrs.evolve(without_file_labels(service.spec), task_template=template)
    return spec if count is None else attrs.evolve(spec, mode=ReplicatedMode(int(count)))

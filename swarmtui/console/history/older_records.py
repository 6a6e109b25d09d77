"""Converts the records in older recordings of a Docker swarm to today's form."""

import attrs

from swarmtui.console.model.observations import RecordsSeen
from swarmtui.docker_swarm.other_fields import without_fields_in_options
from swarmtui.objects.records import AnyRecord, Service, Task
from swarmtui.objects.specs import ServiceSpec


def with_current_specs(seen: RecordsSeen) -> RecordsSeen:
    records = tuple(map(_convert_record, seen.change.records))
    return attrs.evolve(seen, change=attrs.evolve(seen.change, records=records))


def _convert_record(record: AnyRecord) -> AnyRecord:
    if isinstance(record, Task):
        return attrs.evolve(record, spec=without_fields_in_options(record.spec))
    if isinstance(record, Service):
        previous_spec = record.previous_spec and _convert_spec(record.previous_spec)
        return attrs.evolve(record, spec=_convert_spec(record.spec), previous_spec=previous_spec)
    return record


def _convert_spec(spec: ServiceSpec) -> ServiceSpec:
    return attrs.evolve(spec, task_template=without_fields_in_options(spec.task_template))

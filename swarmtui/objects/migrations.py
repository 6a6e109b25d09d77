"""Marks a service on a Docker swarm that another needs to complete. Docker does not store `depends_on`."""

from swarmtui.objects.records import Service

MIGRATION_LABEL = "swarmtui.migration"  # a service label, which a deploy sets


def is_migration(service: Service) -> bool:
    return MIGRATION_LABEL in service.spec.labels

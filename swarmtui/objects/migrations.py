"""Marks a service on a Docker swarm that another needs to complete. Docker does not store `depends_on`."""

from swarmtui.objects.records import Service
from swarmtui.objects.states import RestartCondition

MIGRATION_LABEL = "swarmtui.migration"  # a service label, which a deploy sets


def is_migration(service: Service) -> bool:
    return MIGRATION_LABEL in service.spec.labels


def may_be_migration(service: Service) -> bool:
    """Whether it is one, or runs only once like one. A file for `docker stack deploy` cannot await its migration."""
    is_never_restarted = service.spec.task_template.restart_policy.condition is RestartCondition.NONE
    return is_migration(service) or service.is_job or is_never_restarted

"""The labels that record which file a service came from."""

from __future__ import annotations

from swarmtui.objects.records import Service
from swarmtui.objects.stacks import stack_of

FILE_LABEL = "swarmtui.file"  # the digest of the service's definition in the file
DEPLOYED_LABEL = "swarmtui.deployed"  # marks a service deployed from a file outside the project, without a stack
NO_DOT_ENV_LABEL = "swarmtui.no-dot-env"  # marks a process that does not read `.env`, as after --env-file


def is_from_project(service: Service) -> bool:
    """Whether the service came from the project's files, and was not created by hand or deployed from elsewhere."""
    labels = service.spec.labels
    return FILE_LABEL in labels and DEPLOYED_LABEL not in labels and not stack_of(labels)

"""The labels that record which file a service came from."""

from __future__ import annotations

from swarmtui.objects.records import Service
from swarmtui.objects.stacks import stack_of

FILE_LABEL = "swarmtui.file"  # the digest of the service as the file had it
DEPLOYED_LABEL = "swarmtui.deployed"  # `stack deploy` without a stack took it from a file that is not the project's


def is_from_project(service: Service) -> bool:
    """Whether it came from the project's files, and was neither created by hand nor deployed from elsewhere."""
    labels = service.spec.labels
    return FILE_LABEL in labels and DEPLOYED_LABEL not in labels and not stack_of(labels)

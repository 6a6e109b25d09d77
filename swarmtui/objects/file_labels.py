"""The labels that record which file a service came from."""

from collections.abc import Iterable

from swarmtui.objects.records import Service
from swarmtui.objects.specs import ServiceSpec
from swarmtui.objects.stacks import stack_of

FILE_LABEL = "swarmtui.file"  # the digest of the service's definition in the file
DEPLOYED_LABEL = "swarmtui.deployed"  # the file outside the project that deployed it without a stack, or "true" (0.7.0)
NO_DOT_ENV_LABEL = "swarmtui.no-dot-env"  # marks a process that does not read `.env`, as after --env-file


def reads_dot_env(spec: ServiceSpec) -> bool:
    """Whether the service's tasks get the variables of `.env` when they start."""
    task = spec.task_template
    return not task.is_container and NO_DOT_ENV_LABEL not in task.container_spec.labels


def is_from_project(service: Service) -> bool:
    """Whether the service came from the project's files, and was not created by hand or deployed from elsewhere."""
    return is_from(service, stack="", outside_file="")


def is_from(service: Service, stack: str, outside_file: str) -> bool:
    """Whether the service came from this source.

    The source is `stack` if that is given. Otherwise it is `outside_file`, a file that is not part of the project, and
    if that is "" too, the files of the project.
    """
    labels = service.spec.labels
    if stack_of(labels) != stack:
        return False
    return bool(stack) or (FILE_LABEL in labels and labels.get(DEPLOYED_LABEL, "") == outside_file)


def outside_file_of(specs: Iterable[ServiceSpec]) -> str:
    """Return the file outside the project that these specs were read from, or ""."""
    return next((spec.labels.get(DEPLOYED_LABEL, "") for spec in specs), "")

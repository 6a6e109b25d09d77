"""Groups services into stacks. As in Docker, a stack is only a label and a name prefix."""

from collections.abc import Mapping

import attrs

from swarmtui.objects.image_label import with_container
from swarmtui.objects.notations import check_name, check_service_name
from swarmtui.objects.specs import Mount, ServiceSpec
from swarmtui.objects.states import MountType

STACK_LABEL = "com.docker.stack.namespace"
TASKS_PREFIX = "tasks."  # before a service's name, for looking up the addresses of its tasks


def stack_of(labels: Mapping[str, str]) -> str:
    """Return the stack named in these labels, or "". An invalid name is ignored, because it is used in paths."""
    try:
        return check_stack_name(labels[STACK_LABEL])
    except KeyError, ValueError:
        return ""


def check_stack_name(name: str) -> str:
    return check_name(name, "stack name")


def prefix_of(stack: str) -> str:
    return f"{stack}_" if stack else ""


def service_aliases(stack: str, service: str) -> list[str]:
    """Return the names by which a stack's tasks can reach a service: `shop_db`, and within stack `shop` also `db`."""
    return list(dict.fromkeys((service, service.removeprefix(prefix_of(stack)))))


def as_stack_member(spec: ServiceSpec, stack: str) -> ServiceSpec:
    """Return the spec as a member of `stack`, with prefixed names. Raises ValueError if its name gets too long.

    The volumes of a process get their prefix later, from the agent.
    """
    prefix = prefix_of(stack)
    container = spec.task_template.container_spec

    def with_prefixed_source(mount: Mount) -> Mount:
        is_stack_volume = spec.task_template.is_container and mount.type is MountType.VOLUME and not mount.external
        return attrs.evolve(mount, source=prefix + mount.source) if is_stack_volume and mount.source else mount

    labels = {**container.labels, STACK_LABEL: stack}
    mounts = tuple(map(with_prefixed_source, container.mounts))
    return attrs.evolve(
        with_container(spec, attrs.evolve(container, labels=labels, mounts=mounts)),
        name=check_service_name(prefix + spec.name),
        labels={**spec.labels, STACK_LABEL: stack},
        depends_on=tuple(
            attrs.evolve(dependency, service=prefix + dependency.service) for dependency in spec.depends_on
        ),
    )

"""Groups services into stacks. As in Docker, a stack is only a label and a name prefix."""

from __future__ import annotations

from collections.abc import Mapping

import attrs

from swarmtui.objects.image_label import with_image_label
from swarmtui.objects.notations import check_name, check_service_name
from swarmtui.objects.specs import ContainerSpec, Mount, ServiceSpec
from swarmtui.objects.states import MountType

STACK_LABEL = "com.docker.stack.namespace"


def stack_of(labels: Mapping[str, str]) -> str:
    """The stack that a service, a task's container, a secret or a config belongs to; "" if none. Anybody can write a label, and
    directories are named by this one: what is no name is no stack."""
    try:
        return check_stack_name(labels[STACK_LABEL])
    except (KeyError, ValueError):
        return ""


def check_stack_name(name: str) -> str:
    return check_name(name, "stack name")


def prefix_of(stack: str) -> str:
    return f"{stack}_" if stack else ""


def names_within(stack: str, service: str) -> list[str]:
    """What the tasks of this stack may call a service: `shop_db`, and if it is one of theirs also `db`."""
    return list(dict.fromkeys((service, service.removeprefix(prefix_of(stack)))))


def in_stack(spec: ServiceSpec, stack: str) -> ServiceSpec:
    """Raises ValueError if its name becomes too long. The volumes of a process get their prefix from its node."""
    prefix, container = prefix_of(stack), spec.task_template.container_spec

    def named(mount: Mount) -> Mount:
        is_own = spec.task_template.is_container and mount.type is MountType.VOLUME and not mount.external
        return attrs.evolve(mount, source=prefix + mount.source) if is_own and mount.source else mount

    labels, mounts = {**container.labels, STACK_LABEL: stack}, tuple(map(named, container.mounts))
    return attrs.evolve(
        _with_container(spec, attrs.evolve(container, labels=labels, mounts=mounts)),
        name=check_service_name(prefix + spec.name),
        labels={**spec.labels, STACK_LABEL: stack},
        depends_on=tuple(attrs.evolve(one, service=prefix + one.service) for one in spec.depends_on),
    )


def _with_container(spec: ServiceSpec, container: ContainerSpec) -> ServiceSpec:
    template = attrs.evolve(spec.task_template, container_spec=container)
    return attrs.evolve(spec, task_template=with_image_label(template, before=spec.task_template))

"""Tells from a service's settings whether it calls another one. A call that only its source code makes is not seen."""

import re

from swarmtui.objects.programs import texts_of
from swarmtui.objects.records import Service
from swarmtui.objects.stacks import prefix_of, stack_of


def refers_to(caller: Service, target: Service) -> bool:
    """Whether the caller depends on the target, or has its name or a port of it in its commands or variables."""
    if any(dependency.service == target.name for dependency in caller.spec.depends_on):
        return True
    spec = caller.spec.task_template.container_spec
    name = target.name.removeprefix(prefix_of(stack_of(target.spec.task_template.container_spec.labels)))
    ports = (str(port.published_port) for port in target.spec.endpoint_spec.ports)
    words = _words(" ".join((*texts_of(spec), *spec.links)))
    return any(_words(word) in words for word in (name, *ports))


def _words(text: str) -> str:
    """Return the text's words between spaces, so that `my-db` is also found in `SWARMTUI_MY_DB_ADDR`."""
    return f" {' '.join(re.findall('[a-z0-9]+', text.lower()))} "

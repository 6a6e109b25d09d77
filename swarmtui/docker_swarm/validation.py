"""Finds the reasons why a Docker swarm would refuse a spec, from the spec's JSON alone. No I/O.

The rules are those of swarmkit's control API and of the daemon's conversion before it. Each function yields one
sentence per reason. A sentence never quotes a variable or a driver option, because it may hold a credential.
"""

import ipaddress
import re
from collections import Counter
from collections.abc import Hashable, Iterable, Iterator
from typing import Any

from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.docker_swarm.image_reference import is_image_reference
from swarmtui.objects.constraints import why_docker_refuses
from swarmtui.objects.notations import check_name
from swarmtui.project.export.docker_templates import is_docker_template

NANO_CPUS_MIN = 10**6
MEMORY_BYTES_MIN = 4 * 1024 * 1024
HEALTH_DURATION_MIN_NS = 10**6
EXACT_SUBNETS_SINCE = (1, 44)  # earlier API versions accept a subnet with bits set after its prefix

MODES = ("Replicated", "Global", "ReplicatedJob", "GlobalJob")
MOUNT_TYPES = ("bind", "volume", "tmpfs", "npipe", "cluster")
PROPAGATIONS = ("rprivate", "private", "rshared", "shared", "rslave", "slave")

_LABEL_AS_FIELD = re.compile(r"\{\{[^}]*\.Service\.Labels\.\w")
_SUBNET = re.compile(r"[^/%]+/[0-9]+")


def service_refusals(json: Any) -> Iterator[str]:
    spec = JsonFields(json)
    task = spec["TaskTemplate"]
    yield from name_refusals("service", spec.text("Name"))
    yield from _container_refusals(task["ContainerSpec"])
    yield from _resource_refusals(task["Resources"])
    yield from _choice_refusals("RestartPolicy", task["RestartPolicy"], "Condition", ("none", "on-failure", "any"))
    yield from _negative_refusals("RestartPolicy", task["RestartPolicy"], "Delay", "Window")
    for constraint in task["Placement"].text_list("Constraints"):
        if reason := why_docker_refuses(constraint):
            yield f"invalid constraint {constraint!r}: {reason}"
    if sum(mode in spec["Mode"] for mode in MODES) > 1:
        yield "a service has only one mode"
    yield from _update_refusals(spec)
    yield from _endpoint_refusals(spec["EndpointSpec"])


def network_refusals(json: Any, api_version: tuple[int, ...]) -> Iterator[str]:
    network = JsonFields(json)
    yield from name_refusals("network", network.text("Name"))
    for pool in network["IPAM"].object_list("Config"):
        subnet = pool.text("Subnet")
        if not _is_subnet(subnet):
            yield f"invalid subnet {subnet!r}: expected an address and a prefix length, as in 10.1.0.0/24"
        elif api_version >= EXACT_SUBNETS_SINCE:
            interface = ipaddress.ip_interface(subnet)
            if interface.ip != interface.network[0]:
                yield f"invalid subnet {subnet!r}: write {interface.network}"


def name_refusals(kind: str, name: str) -> Iterator[str]:
    if name:  # the daemon chooses a name for a service that has none
        try:
            check_name(name, f"{kind} name")
        except ValueError as error:
            yield str(error)


def _container_refusals(container: JsonFields) -> Iterator[str]:
    image = container.text("Image")
    if not is_image_reference(image):
        yield f"invalid image {image!r}: expected [REGISTRY/]NAME[:TAG][@DIGEST], with NAME in lower case"
    for place, text in _templates(container):
        if not is_docker_template(text):
            yield f"{place} has a template that Docker cannot expand"
        elif _LABEL_AS_FIELD.search(text):  # Docker tries the template on a service without labels
            yield f'{place} has a template that Docker cannot expand; write {{{{index .Service.Labels "NAME"}}}}'
    yield from _mount_refusals(container.object_list("Mounts"))
    yield from _health_refusals(container["Healthcheck"])
    for kind in ("secret", "config"):
        files = [reference["File"] for reference in container.object_list(f"{kind}s") if "File" in reference]
        targets = [file.text("Name") for file in files]
        if "" in targets:
            yield f"a {kind} needs a target"
        for target in _repeated(filter(None, targets)):
            yield f"two {kind}s have the target {target}"
    source = container["Privileges"]["CredentialSpec"]
    if source.json and sum(bool(source.text(name)) for name in ("File", "Registry", "Config")) != 1:
        yield "a credential spec needs exactly one of file, registry and config"


def _templates(container: JsonFields) -> Iterator[tuple[str, str]]:
    """Yield each text that Docker expands as a template, after a description of its place."""
    for entry in container.text_list("Env"):
        name, _, value = entry.partition("=")
        yield f"the variable {name}", value
    yield "the hostname", container.text("Hostname")
    for mount in container.object_list("Mounts"):
        volume = mount["VolumeOptions"]
        texts = (*volume.mapping("Labels").values(), *volume["DriverConfig"].mapping("Options").values())
        for text in (mount.text("Source"), mount.text("Target"), *texts):
            yield f"the mount at {mount.text('Target')}", text


def _mount_refusals(mounts: list[JsonFields]) -> Iterator[str]:
    for target in _repeated(mount.text("Target") for mount in mounts):
        yield f"two mounts have the target {target}"
    for mount in mounts:
        if mount.text("Type").lower() == "image":  # only a plain container can have one
            yield f"a swarm cannot mount an image at {mount.text('Target')}; copy its files into the service's image"
        else:
            yield from _choice_refusals("Mounts", mount, "Type", MOUNT_TYPES, any_case=True)
        yield from _choice_refusals("BindOptions", mount["BindOptions"], "Propagation", PROPAGATIONS, any_case=True)


def _health_refusals(check: JsonFields) -> Iterator[str]:
    for name in ("Interval", "Timeout", "StartPeriod", "StartInterval"):
        if _is_set_below(check.get(name, 0), HEALTH_DURATION_MIN_NS):
            yield f"Healthcheck.{name} must be at least {HEALTH_DURATION_MIN_NS / 10**6:g}ms"
    yield from _negative_refusals("Healthcheck", check, "Retries")


def _resource_refusals(resources: JsonFields) -> Iterator[str]:
    for group, word in (("Limits", "limit"), ("Reservations", "reservation")):
        cpus = resources[group].get("NanoCPUs", 0)
        if _is_set_below(cpus, NANO_CPUS_MIN):
            yield f"the CPU {word} is {cpus / 10**9:g}, and must be at least {NANO_CPUS_MIN / 10**9:g}"
        memory = resources[group].get("MemoryBytes", 0)
        if _is_set_below(memory, MEMORY_BYTES_MIN):
            yield f"the memory {word} is {memory} bytes, and must be at least {MEMORY_BYTES_MIN // 1024**2} MiB"


def _update_refusals(spec: JsonFields) -> Iterator[str]:
    for name in ("UpdateConfig", "RollbackConfig"):
        yield from _choice_refusals(name, spec[name], "FailureAction", ("pause", "continue", "rollback"))
        yield from _choice_refusals(name, spec[name], "Order", ("stop-first", "start-first"))
    if "UpdateConfig" in spec and any(mode in spec["Mode"] for mode in MODES if mode.endswith("Job")):
        yield "a job cannot have an UpdateConfig"
    # Docker does not check the numbers of RollbackConfig.
    yield from _negative_refusals("UpdateConfig", spec["UpdateConfig"], "Delay", "Monitor")
    ratio = spec["UpdateConfig"].get("MaxFailureRatio", 0.0)
    if not 0 <= ratio <= 1:
        yield f"UpdateConfig.MaxFailureRatio is {ratio:g}, and must be from 0 to 1"


def _endpoint_refusals(endpoint: JsonFields) -> Iterator[str]:
    yield from _choice_refusals("EndpointSpec", endpoint, "Mode", ("vip", "dnsrr"))
    ports = endpoint.object_list("Ports")
    if endpoint.text("Mode") == "dnsrr" and any(port.text("PublishMode").lower() != "host" for port in ports):
        yield "with the endpoint mode dnsrr, a port can only be published in host mode"
    published = ((port.get("PublishedPort", 0), port.text("Protocol").lower() or "tcp") for port in ports)
    for number, protocol in _repeated((number, protocol) for number, protocol in published if number):
        yield f"port {number}/{protocol} is published twice"


def _choice_refusals(
    path: str, owner: JsonFields, name: str, choices: tuple[str, ...], any_case: bool = False
) -> Iterator[str]:
    word = owner.text(name)
    compared_word = word.lower() if any_case else word
    if word and compared_word not in choices:
        yield f"invalid {path}.{name} {word!r}: expected one of {', '.join(choices)}"


def _negative_refusals(path: str, owner: JsonFields, *names: str) -> Iterator[str]:
    return (f"{path}.{name} cannot be negative" for name in names if owner.get(name, 0) < 0)


def _is_set_below(amount: int, minimum: int) -> bool:
    """Whether the amount is below the minimum. 0 means that it is not set, which is allowed."""
    return amount != 0 and amount < minimum


def _repeated[H: Hashable](items: Iterable[H]) -> list[H]:
    return [item for item, count in Counter(items).items() if count > 1]


def _is_subnet(text: str) -> bool:
    try:
        ipaddress.ip_network(text, strict=False)
    except ValueError:
        return False
    return bool(_SUBNET.fullmatch(text))

"""Derives the service of a one-off command from the unredacted JSON of a deployed service.

It is a replicated service and not a job, because a new leader runs a failed job again, whatever its restart policy.
"""

import copy
import secrets
from collections.abc import Callable, Collection, Mapping
from functools import partial
from typing import Any

from swarmtui.commands.docker_swarm.run import templates
from swarmtui.commands.docker_swarm.run.options import OneOff
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.objects.one_off import ONE_OFF_LABEL, ONE_OFF_STACK_LABEL
from swarmtui.objects.stacks import STACK_LABEL
from swarmtui.objects.volume_pins import with_pins

NAME_LENGTH_MAX = 63
# Every engine has this driver. Unlike json-file, it keeps bytes that are not UTF-8. It must not rotate or drop output.
LOG_DRIVER = {"Name": "local", "Options": {"max-size": "1t", "max-file": "1", "compress": "false", "mode": "blocking"}}
# For a node that insists on a buffer. Docker drops output only if that is full, and allocates it as needed.
BUFFERED_LOG_OPTIONS = {"mode": "non-blocking", "max-buffer-size": "1t"}

Json = dict[str, Any]


def one_off_spec(
    service: Mapping[str, Any], one_off: OneOff, node_id: str = "", slot: int = 1, pins: Collection[str] = ()
) -> Json:
    """Return a spec that runs as if in Docker's `slot`, on the node or else with the `pins`. Raises CommandFailed."""
    source = service["Spec"]
    template = copy.deepcopy(source["TaskTemplate"])
    template["Networks"] = template.get("Networks") or copy.deepcopy(source.get("Networks") or [])
    _hide_from_traffic(template)
    _fill_in_templates(
        template["ContainerSpec"], partial(templates.fill_in, service=service, slot=slot), source["Name"]
    )
    _set_command(template["ContainerSpec"], one_off)
    _set_placement(template, node_id, pins)
    template["RestartPolicy"] = {"Condition": "none"}
    template["LogDriver"] = LOG_DRIVER

    labels = {ONE_OFF_LABEL: source["Name"]}
    if stack := (source.get("Labels") or {}).get(STACK_LABEL):
        labels[ONE_OFF_STACK_LABEL] = stack
    return {
        "Name": _new_name(source["Name"]),
        "Labels": labels,
        "TaskTemplate": template,
        "Mode": {"Replicated": {"Replicas": 1}},
        "EndpointSpec": {"Mode": "dnsrr"},  # it needs no virtual address
    }


def with_buffered_log(spec: Json) -> Json:
    """Return the spec of a one-off command under a new name, for a node that buffers its logs."""
    buffered = copy.deepcopy(spec)
    buffered["Name"] = _new_name(spec["Labels"][ONE_OFF_LABEL])
    buffered["TaskTemplate"]["LogDriver"]["Options"] |= BUFFERED_LOG_OPTIONS
    return buffered


def _new_name(source_name: str) -> str:
    suffix = f"-run-{secrets.token_hex(3)}"
    return source_name[: NAME_LENGTH_MAX - len(suffix)] + suffix


def _hide_from_traffic(template: Json) -> None:
    """Proxies route by labels, and Docker's DNS by aliases and also by host names."""
    for key in ("Labels", "Hostname"):
        template["ContainerSpec"].pop(key, None)
    for network in template["Networks"]:
        network.pop("Aliases", None)


def _fill_in_templates(container: Json, fill_in: Callable[[str], str], service_name: str) -> None:
    container["Env"] = [fill_in(entry) for entry in container.get("Env") or ()]
    for mount in container.get("Mounts") or ():
        for key in mount.keys() & {"Source", "Target"}:
            mount[key] = fill_in(mount[key])
        if templates.needs_own_value(mount.get("Source", "")):
            raise CommandFailed(
                f"only a task of {service_name} itself can have its mount at {mount['Target']}, whose source is a "
                f"template; use: swarmtui exec {service_name} COMMAND"
            )
        driver = (mount.get("VolumeOptions") or {}).get("DriverConfig") or {}
        if options := driver.get("Options"):
            driver["Options"] = {name: fill_in(value) for name, value in options.items()}


def _set_command(container: Json, one_off: OneOff) -> None:
    kept = [entry for entry in container["Env"] if entry.partition("=")[0] not in one_off.variables]
    added = [f"{name}={templates.escape(value)}" for name, value in one_off.variables.items()]
    container["Env"] = kept + added
    container["Args"] = list(one_off.command)
    if one_off.entrypoint is not None:
        container["Command"] = list(one_off.entrypoint) or [""]  # [""] clears the image's entrypoint
    if one_off.user:
        container["User"] = one_off.user
    if one_off.directory:
        container["Dir"] = one_off.directory
    container["Healthcheck"] = {"Test": ["NONE"]}
    for key in ("TTY", "OpenStdin"):  # a terminal would mix and change the output, and open input would never end
        container.pop(key, None)


def _set_placement(template: Json, node_id: str, pins: Collection[str]) -> None:
    reservations = (template.get("Resources") or {}).get("Reservations") or {}
    for key in ("NanoCPUs", "MemoryBytes"):  # the service's own task may have reserved all that the node has
        reservations.pop(key, None)
    placement = template.get("Placement") or {}
    constraints = with_pins(placement.get("Constraints") or (), pins)
    if node_id:
        constraints.append(f"node.id=={node_id}")
    if constraints:
        template["Placement"] = {**placement, "Constraints": constraints}

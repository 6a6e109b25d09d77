"""Defines the options that publish a service's ports, and applies them to a spec."""

import re
from collections.abc import Iterable

import attrs

from swarmtui.commands.framework.command import Arguments, option
from swarmtui.commands.framework.errors import WrongUsage
from swarmtui.objects.notations import parse_port_number
from swarmtui.objects.specs import ANY_PORT, PortConfig, ServiceSpec
from swarmtui.project.compose.ports import parse_container_port, parse_port

# Matches the ways to ask for any free published port: `0:80`, `ADDRESS::80`, `ADDRESS:0:80` and `published=0`.
_ANY_PUBLISHED_PORT = re.compile(r"^0:|^[\w.]+:0?:|\bpublished=0\b")
PUBLISH_RM = option(
    "--publish-rm",
    "Stop publishing this target port, or else this published port",
    metavar="PORT",
    repeated=True,
    reader=parse_port_number,
)


def parse_published(text: str) -> PortConfig:
    """Parse a port in Docker's short form, or in its long form `published=8080,target=80,protocol=tcp,mode=ingress`."""
    if _ANY_PUBLISHED_PORT.search(text):
        raise ValueError(f"{text!r}: a free port is chosen only for a project's file; give a port, as in 8080:auto")
    return parse_port(_short_form(text, is_container=False))


def _parse_container_published(text: str) -> PortConfig:
    return parse_container_port(_short_form(text, is_container=True))


def _short_form(text: str, is_container: bool) -> str:
    """Convert a port in Docker's long form to the short form. Other text is returned unchanged."""
    if "=" not in text:
        return text
    fields = dict(pair.partition("=")[::2] for pair in text.split(","))
    unknown_keys = set(fields) - {"published", "target", "protocol", "mode"}
    required_key = "target" if is_container else "published"
    if unknown_keys or required_key not in fields:
        raise ValueError(f'invalid port {text!r}: expected "published=8080,target=80" or 8080:80')
    if fields.get("mode", "ingress") != "ingress":
        raise ValueError(f"invalid port {text!r}: only mode=ingress is supported")
    return f"{fields.get('published', '0')}:{fields.get('target', 'auto')}/{fields.get('protocol', 'tcp')}"


def check_published(text: str) -> str:
    """Accept a port of a container or of a process. `parse_ports` parses it, once the kind of task is known."""
    try:
        _parse_container_published(text)
    except ValueError:
        parse_published(text)
    return text


PUBLISH_ADD = option("--publish-add", "Publish a port", metavar="PORT", repeated=True, reader=check_published)
PUBLISH = option(
    "-p --publish",
    "Publish a port: 8080:80; for a process also 8080:auto, and with 8000:8000 it listens on the port directly",
    metavar="PORT",
    repeated=True,
    reader=check_published,
)


def parse_ports(texts: Iterable[str], is_container: bool) -> tuple[PortConfig, ...]:
    parse = _parse_container_published if is_container else parse_published
    try:
        return tuple(map(parse, texts))
    except ValueError as error:
        raise WrongUsage(str(error)) from None


def with_ports(spec: ServiceSpec, ports: tuple[PortConfig, ...]) -> ServiceSpec:
    """Replace the spec's ports. Raises WrongUsage if two of them are published at the same place."""
    published = [port.binding for port in ports if not port.published_range]
    duplicate = next((port[0] for port in published if published.count(port) > 1), None)
    if duplicate is not None:
        raise WrongUsage(f"port {duplicate} is published twice")
    return attrs.evolve(spec, endpoint_spec=attrs.evolve(spec.endpoint_spec, ports=ports))


def edited_ports(spec: ServiceSpec, arguments: Arguments) -> tuple[PortConfig, ...]:
    """Apply --publish-add and --publish-rm. An added port replaces one with the same published port and protocol.

    In Docker, --publish-rm names a target port. A process rarely has a fixed target port, so a number that matches no
    target port is taken as a published port.
    """
    added = [_as_fixed(port) for port in parse_ports(arguments.repeated(PUBLISH_ADD), spec.task_template.is_container)]
    removed = set(arguments.repeated(PUBLISH_RM))
    replaced = {(port.published_port, port.protocol) for port in added}
    removed_published = removed - {port.target_port for port in spec.endpoint_spec.ports}
    remaining = (
        port
        for port in spec.endpoint_spec.ports
        if port.target_port not in removed and port.published_port not in removed_published
    )
    kept_ports = [port for port in remaining if (port.published_port, port.protocol) not in replaced]
    return (*kept_ports, *added)


def _as_fixed(port: PortConfig) -> PortConfig:
    """Return the port with a fixed published port. An update cannot choose a free one, so `80` means `80:80`."""
    if port.published_range not in ((), ANY_PORT):
        raise WrongUsage(f"--publish-add cannot choose a free port; give one, as in 8080:{port.target_port}")
    return attrs.evolve(port, published_range=())

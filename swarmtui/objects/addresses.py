"""Builds the addresses of published services."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from swarmtui.objects.specs import ServiceSpec


def addresses_of(services: Iterable[ServiceSpec]) -> Mapping[str, str]:
    """Of each that publishes a port: "web" to "127.0.0.1:8080"."""
    return {
        service.name: f"127.0.0.1:{service.endpoint_spec.ports[0].published_port}"
        for service in services
        if service.endpoint_spec.ports
    }

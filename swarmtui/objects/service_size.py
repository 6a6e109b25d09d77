"""The limit on a service's size, which the leader enforces and `config` checks beforehand."""

import attrs

from swarmtui.objects.encoding import codec
from swarmtui.objects.operations import TRANSACTION_BYTES_MAX
from swarmtui.objects.records import Service

SERVICE_BYTES_MAX = TRANSACTION_BYTES_MAX - 16 * 1024  # leaves room for its status and for small changes


def describe_excess_size(service: Service) -> str:
    """Say that the service is too large to be stored, or return ""."""
    size = len(codec.encode(attrs.evolve(service, previous_spec=service.spec)))
    if size <= SERVICE_BYTES_MAX:
        return ""
    return (
        f"service {service.name} is too large: with the copies of its settings it needs {size} bytes, "
        f"at most {SERVICE_BYTES_MAX}; move large values to a config or a file"
    )

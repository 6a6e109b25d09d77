"""Assigns each service a colour, which it keeps when other services are added or removed."""

from collections import Counter
from collections.abc import Mapping, Sequence

from swarmtui.objects.records import Service

SERVICE_INKS = 8
SERVICES_MAX = 1000  # services whose colours are remembered


class ServiceColours:
    """Remembers colours by service name, so that a recreated service keeps its colour."""

    def __init__(self) -> None:
        self._inks: dict[str, int] = {}

    def assign_colours(self, services: Sequence[Service]) -> Mapping[str, int]:
        """Return each service's colour number by service ID. A new service gets the least used colour."""
        names = [service.name for service in services]
        used = Counter(self._inks[name] for name in names if name in self._inks)
        for name in names:
            if name not in self._inks:
                self._inks[name] = min(range(SERVICE_INKS), key=used.__getitem__)
                used[self._inks[name]] += 1
        if len(self._inks) > SERVICES_MAX:
            self._inks = {name: self._inks[name] for name in names}
        return {service.id: self._inks[service.name] for service in services}

"""Remembers who holds a port, for those who ask often."""

import time
from collections.abc import Callable

from swarmtui.inspection.port_holder import PortHolder
from swarmtui.inspection.port_lookup import find_port_holder
from swarmtui.platforms.sock_diag import Address

HOLDER_AGE_MAX_S = 10.0  # finding a listener's process reads the descriptors of all processes


class HolderCache:
    """Remembers who listens at an address, for HOLDER_AGE_MAX_S."""

    def __init__(self) -> None:
        self._holders: dict[Address, tuple[float, PortHolder | None]] = {}  # each with the monotonic time of its search

    def find(self, address: Address, is_own: Callable[[int], bool]) -> PortHolder | None:
        """Return the holder, or None if `is_own` is true of its pid. That is asked at once, because it may exit."""
        now = time.monotonic()
        self._holders = {key: found for key, found in self._holders.items() if now < found[0] + HOLDER_AGE_MAX_S}
        if address not in self._holders:
            host, port = address
            holder = find_port_holder(port, host)
            is_wanted = not (holder.pid and is_own(holder.pid))
            self._holders[address] = (now, holder if is_wanted else None)
        return self._holders[address][1]

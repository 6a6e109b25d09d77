"""Lists where a deploy differs from `docker stack deploy` of the same files. Everywhere else the specs are equal.

Tests check `ConversionReason` against the manual's table and against the real Docker.
"""

from __future__ import annotations

import enum

import attrs


class ConversionReason(enum.StrEnum):
    ENV_FILE = "env files follow Compose's rules for quotes, # and $"
    VARIABLES = "variables follow Compose's rules, and also come from .env"
    MERGE = "several files are merged by Compose's rules"
    LINKED_FILE = "a symbolic link to a file stands for its target"
    RESTART = "a service that must not restart is not restarted"
    TMPFS = "Docker ignores the key, so it becomes a mount"
    BOUND_PORT = "Docker would publish the port on every address"
    UNUSED = "no service uses it"
    KEPT = "the service keeps the value that swarmtui 0.6 gave it"
    DIGEST = "Docker cannot change a value, so a label identifies it"
    PORTS = "Docker would keep the tasks with their old ports"
    WIDER_ACCESS = "leaving it out would widen access"


@attrs.frozen
class Conversion:
    """A key that swarmtui deploys with another value (`ours`) than `docker stack deploy` would (`docker`).

    Both values are "" if they may be secret. `service` is "" for a top-level key.
    """

    service: str
    key: str
    reason: ConversionReason
    docker: str = ""
    ours: str = ""

    @property
    def text(self) -> str:
        if not self.ours:
            return f"{self.key} differs from docker stack deploy: {self.reason}"
        return f"{self.key} is {self.ours} instead of Docker's {self.docker}: {self.reason}"

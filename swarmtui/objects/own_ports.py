"""The ports that a project's files give to its own services. `health.ports.guarded` says why they are guarded."""

import attrs


@attrs.frozen
class DeclaredPort:
    """A port that may need a guard."""

    number: int  # the one that a program would call; for a moved port, `up` declares the old one
    service: str
    is_optional: bool = False  # whether the project may do without the service, so that it is guarded only if deployed


@attrs.frozen
class OwnPort:
    """A port that is guarded."""

    port: int
    service: str
    # Whether the cluster has the service at a new number. The guard then refuses even the tasks of `up --no-deps`,
    # because that option may only mean updating one service.
    is_served: bool = False

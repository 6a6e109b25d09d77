"""The ports that a project's files give to its own services. `health.ports.guarded` says why they are guarded."""

import attrs


@attrs.frozen
class DeclaredPort:
    """A port that may need a guard."""

    number: int  # a moved port is declared twice, with its old number and its new one
    service: str
    is_optional: bool = False  # whether the project may do without the service, so that it is guarded only if deployed


@attrs.frozen
class OwnPort:
    """A port that is guarded."""

    port: int
    service: str
    # Whether this is the old number of a service that the cluster has at a new one. The tasks of `up --no-deps` are
    # refused only at such a port, where that option may just mean updating one service.
    is_served: bool = False

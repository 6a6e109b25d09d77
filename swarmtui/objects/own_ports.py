"""The ports that a project's files give to its own services. `health.ports.guarded` says why they are guarded."""

import attrs


@attrs.frozen
class DeclaredPort:
    """A port that may need a guard."""

    number: int  # a moved port is declared twice, with its old number and its new one
    service: str
    is_optional: bool = False  # whether the project may do without the service, so that it is guarded only if deployed

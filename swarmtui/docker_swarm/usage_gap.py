"""Says why tasks have no figures. Recordings hold this, so a replay loads it without the client."""

import attrs


@attrs.frozen
class UsageGap:
    """The names of nodes whose tasks are not measured, and a text that has the cause or the next step."""

    nodes: tuple[str, ...]
    text: str

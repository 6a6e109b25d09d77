"""Labels a Compose file's container so that it follows Compose's rules (`objects.compose_containers`)."""

from __future__ import annotations

from swarmtui.objects.compose_containers import COMPOSE_LABEL, NAME_LABEL
from swarmtui.parsing.located import Located
from swarmtui.parsing.merging import as_table


def with_compose_rules(service: Located) -> Located:
    """Add the label that enables Compose's rules. A service opts out by setting it to "false"."""
    labels = as_table(service.get("labels") or service.with_value({}), "labels")
    if not service.get("image") or not isinstance(labels.value, dict | None):  # invalid labels are rejected later
        return service
    added = {COMPOSE_LABEL: labels.get(COMPOSE_LABEL) or "true", NAME_LABEL: service.get("container_name")}
    return service.with_keys(labels=labels.with_keys(**added))

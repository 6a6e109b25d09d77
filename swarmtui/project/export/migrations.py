"""Gives a migration, which is a service that another needs to complete, the settings that it needs on a swarm."""

from typing import Any

from swarmtui.objects.migrations import MIGRATION_LABEL
from swarmtui.parsing.tables import as_pairs
from swarmtui.project.export.conversions import Conversion, ConversionReason
from swarmtui.project.export.dependencies import completion_dependencies
from swarmtui.project.export.translation import Translation


def with_migration_settings(tables: dict[str, Any], translation: Translation) -> dict[str, Any]:
    """Return the stack file without the image's health check in a migration. A deploy also labels it."""
    services = dict(tables["services"])
    awaited = {dependency.service for _, dependency in completion_dependencies(translation.dependencies)}
    for name in sorted(awaited & services.keys()):
        service = dict(services[name])
        check = service.get("healthcheck", {})
        if not check.get("test") and not check.get("disable"):
            service["healthcheck"] = {"disable": True}
            translation.conversions.append(Conversion(name, "healthcheck", ConversionReason.IMAGE_CHECK))
        if translation.to_deploy:
            deploy = service.get("deploy", {})
            service["deploy"] = deploy | {"labels": as_pairs(deploy.get("labels", {})) | {MIGRATION_LABEL: "true"}}
            translation.conversions.append(Conversion(name, "deploy.labels", ConversionReason.MIGRATION))
        services[name] = service
    return tables | {"services": services}

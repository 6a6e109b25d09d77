"""Applies DOCKER_DEFAULT_PLATFORM, the platform of a container that names none."""

from collections.abc import Mapping

from swarmtui.objects.states import Runtime
from swarmtui.parsing.located import Located
from swarmtui.parsing.tables import InvalidClusterFile
from swarmtui.project.compose.engine_values import platform as read_platform
from swarmtui.project.loader import is_cluster_file
from swarmtui.project.normalize.containers import as_items

PLATFORM_VARIABLE = "DOCKER_DEFAULT_PLATFORM"


def default_platform(environment: Mapping[str, str], *, is_stack: bool) -> str:
    """Return the variable's value, or "" for a stack, because `docker stack deploy` ignores it."""
    return "" if is_stack else environment.get(PLATFORM_VARIABLE, "")


def with_default_platform(service: Located, platform: str) -> Located:
    """Give the service this platform, unless it is a process or has chosen others. Raises InvalidClusterFile."""
    if not platform or not _is_container(service) or service.plain().get("platform"):
        return service
    build = service.get("build")
    buildable = [item.value for item in as_items(build.get("platforms"))] if build else []
    if buildable and platform not in buildable:
        return service
    try:
        return service.with_entries(platform=read_platform(platform))
    except ValueError as error:
        raise InvalidClusterFile(PLATFORM_VARIABLE, str(error)) from None


def _is_container(service: Located) -> bool:
    if is_cluster_file(service.source):
        runtime = service.get("runtime")
        return runtime is not None and runtime.value == Runtime.CONTAINER
    return bool(service.get("image") or service.get("build"))

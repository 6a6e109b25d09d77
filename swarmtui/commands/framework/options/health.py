"""Docker's health check options for `service create` and `service update`."""

import attrs

from swarmtui.commands.framework.command import Arguments, Parameter, flag, option
from swarmtui.commands.framework.errors import WrongUsage
from swarmtui.objects.health import CheckKind
from swarmtui.objects.quantities import parse_duration_ns
from swarmtui.objects.specs import ContainerSpec, HealthConfig
from swarmtui.project.compose.healthcheck import parse_retries, parse_test

HEALTH: tuple[Parameter, ...] = (
    option("--health-cmd", "Command to run to check health", metavar="COMMAND", reader=parse_test),
    option("--health-interval", "Time between checks (default 30s)", metavar="DURATION", reader=parse_duration_ns),
    option("--health-timeout", "Time limit for one check (default 30s)", metavar="DURATION", reader=parse_duration_ns),
    option(
        "--health-retries",
        "Consecutive failures that make a task unhealthy (default 3)",
        metavar="N",
        reader=parse_retries,
    ),
    option(
        "--health-start-period",
        "Startup time during which failures do not count",
        metavar="DURATION",
        reader=parse_duration_ns,
    ),
    option(
        "--health-start-interval",
        "Time between checks until the task is healthy (default 1s)",
        metavar="DURATION",
        reader=parse_duration_ns,
    ),
    flag("--no-healthcheck", "Disable the health check; a task counts as running once started"),
)

_FIELDS = {
    "test": "health_cmd",
    "interval_ns": "health_interval",
    "timeout_ns": "health_timeout",
    "retries": "health_retries",
    "start_period_ns": "health_start_period",
    "start_interval_ns": "health_start_interval",
}


def with_health_options(container: ContainerSpec, arguments: Arguments, is_container: bool) -> ContainerSpec:
    """Apply the given health check options to `container`, keeping the other settings. Raises WrongUsage."""
    values = {field: arguments.by_name(name) for field, name in _FIELDS.items()}
    changes = {field: value for field, value in values.items() if value is not None}
    if arguments.get_flag("no_healthcheck"):
        if changes:
            raise WrongUsage("--no-healthcheck cannot be used with --health-* options")
        # A container without a check of its own would use its image's, so that must be disabled explicitly.
        return attrs.evolve(container, healthcheck=HealthConfig((CheckKind.NONE,)) if is_container else None)
    if not changes:
        return container
    health = attrs.evolve(container.healthcheck or HealthConfig(), **changes)
    if not health.test and not is_container:
        raise WrongUsage("the service has no health check; set one with --health-cmd")
    return attrs.evolve(container, healthcheck=health)

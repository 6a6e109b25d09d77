"""The options for a service's mode, job concurrency and schedule."""

import attrs

from swarmtui.commands.framework.command import Arguments, Parameter, option
from swarmtui.commands.framework.errors import WrongUsage
from swarmtui.commands.framework.options.scale import REPLICAS
from swarmtui.objects.jobs import check_job
from swarmtui.objects.notations import parse_replicas
from swarmtui.objects.schedules import check_schedule, check_timezone
from swarmtui.objects.specs import JobMode, ReplicatedMode, ServiceMode, ServiceSpec, replicas_of
from swarmtui.project.compose.modes import MODES, check_mode, new_mode, with_setting

MODE = option(
    "--mode",
    "Service mode: a number of replicas, or one task per node; jobs run to completion",
    metavar="|".join(MODES),
    reader=check_mode,
)
SCHEDULE = option(
    "--schedule", 'Run as a job on a cron schedule: "0 3 * * *", @hourly', metavar="CRON", reader=check_schedule
)

JOB: tuple[Parameter, ...] = (
    option("--max-concurrent", "Maximum concurrent job tasks, 0 for all", metavar="N", reader=parse_replicas),
    SCHEDULE,
    option("--timezone", "Time zone of the schedule (default: local time)", metavar="ZONE", reader=check_timezone),
)


def new_service_mode(arguments: Arguments) -> ServiceMode:
    """Return the mode of a new service, before --replicas and the job options are applied. Raises WrongUsage."""
    if arguments.get(SCHEDULE) == "":
        raise WrongUsage('--schedule is empty: expected a schedule such as "0 3 * * *"')
    mode = new_mode(arguments.get(MODE) or ReplicatedMode.WORD, has_schedule=bool(arguments.get(SCHEDULE)))
    if replicas_of(mode) is None and arguments.get(REPLICAS) is not None:
        raise WrongUsage("--replicas requires replicated mode; a global service runs one task on every eligible node")
    return mode


def with_job_options(spec: ServiceSpec, arguments: Arguments) -> ServiceSpec:
    """Apply the job options. Raises WrongUsage if they or any other setting are invalid for this mode."""
    mode = spec.mode
    if isinstance(mode, JobMode) and arguments.get(SCHEDULE) == "":  # removing the schedule also removes its time zone
        mode = with_setting(mode, "timezone", "")
    for parameter in JOB:
        if (value := arguments.get(parameter)) is not None:
            try:
                mode = with_setting(mode, parameter.name, value)
            except ValueError as error:
                raise WrongUsage(f"{parameter.flags[0]} {error}; {spec.name} is {mode.WORD}") from None
    spec = attrs.evolve(spec, mode=mode)
    try:
        check_job(spec)
    except ValueError as error:
        raise WrongUsage(str(error)) from None
    return spec

"""Parses a service's mode, replica count and schedule, from a file or from options."""

from typing import Any, get_args

import attrs

from swarmtui.objects.schedules import check_schedule, check_timezone
from swarmtui.objects.specs import REPLICAS_MAX, ReplicatedMode, ServiceMode
from swarmtui.parsing.tables import FileTable, describe_value

MODES: dict[str, type[ServiceMode]] = {mode.WORD: mode for mode in get_args(ServiceMode)}

_SETTING_ERRORS = {
    "replicas": "a global service runs one task on every eligible node",
    "max_concurrent": "requires mode replicated-job",
    "schedule": "applies only to jobs, and a service's mode cannot be changed",
    "timezone": "needs a schedule",
}


def check_mode(value: object) -> str:
    word = str(value).strip().lower()
    if word not in MODES:
        raise ValueError(f"must be replicated, global, replicated-job or global-job, not {describe_value(value)}")
    return word


def new_mode(word: str, *, has_schedule: bool) -> ServiceMode:
    """Create the named mode. A service with a schedule always becomes a job."""
    if has_schedule and not word.endswith("-job"):
        word += "-job"
    return MODES[word]()


def with_setting(mode: ServiceMode, name: str, value: Any) -> ServiceMode:
    """Return the mode with one setting changed. Raises ValueError if the mode has no such setting."""
    if not hasattr(mode, name):
        raise ValueError(_SETTING_ERRORS[name])
    return attrs.evolve(mode, **{name: value})


def read_mode(service: FileTable, deploy: FileTable) -> ServiceMode:
    word = deploy.read("mode", check_mode, ReplicatedMode.WORD)
    mode = new_mode(word, has_schedule="schedule" in service)
    scale = service.integer("scale", 1, high=REPLICAS_MAX)
    replicas = deploy.integer("replicas", scale, high=REPLICAS_MAX)
    if "scale" in service and replicas != scale:
        service.refuse("scale", f"is {scale} but deploy.replicas is {replicas}; keep one")
    schedule = service.read("schedule", _parse_schedule, "@daily")  # the default is a placeholder for an invalid value
    for table, key, name, value in (
        (service, "scale", "replicas", scale),
        (deploy, "replicas", "replicas", replicas),
        (service, "max_concurrent", "max_concurrent", service.integer("max_concurrent", 0, high=REPLICAS_MAX)),
        (service, "schedule", "schedule", schedule),
        (service, "timezone", "timezone", service.read("timezone", check_timezone, "")),
    ):
        if key in table:
            try:
                mode = with_setting(mode, name, value)
            except ValueError as error:
                table.refuse(key, str(error))
    return mode


def _parse_schedule(value: object) -> str:
    """Validate a schedule. Reject an empty one (from an unset variable), because the job would then run at once."""
    if schedule := check_schedule(value):
        return schedule
    raise ValueError('is empty; use a schedule such as "0 3 * * *", or omit the key')

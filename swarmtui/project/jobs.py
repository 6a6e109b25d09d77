"""Translates Compose's top-level `jobs` into services, so that the cluster needs to know nothing about them.

A job with a schedule becomes a scheduled service. One without is *manual*: only `run` starts it, as a one-off command,
and `selection` keeps it from every other command. What it lacks on this machine, such as an env file, is an error only
for `run`. A mistake in its keys is an error for every command.
"""

import re
from collections.abc import Collection, Mapping
from functools import partial
from typing import Any

from msgspec import Struct

from swarmtui.objects.schedules import check_schedule, check_timezone
from swarmtui.objects.specs import ServiceSpec
from swarmtui.parsing.located import Located
from swarmtui.parsing.merging import EXTENSION_KEY
from swarmtui.parsing.tables import FileTable, InvalidClusterFile, Problems, as_text, describe_value

DEFAULT_TIMEZONE = "UTC"  # as in Docker; our own schedules use the local zone
TRANSLATED_KEYS = ("restart", "schedule", "timezone")  # those that a job's service gets from the translation

_KEYS_OF_SERVICES = (
    *("attach", "container_name", "deploy", "develop", "extends", "external_links", "links", "max_concurrent"),
    *("post_start", "pre_start", "pre_stop", "provider", "scale", *TRANSLATED_KEYS),
)
_SCHEDULE_KEYS = ("cron", "timezone", "concurrency", "missed_fires")
_KEYS_OF_FILES = ("env_file", "label_file")
_CRON = re.compile(r"[0-9*,/-]+( [0-9*,/-]+){4}")


class Job(Struct, frozen=True):
    """When a job runs. The rest of it is the service of the same name."""

    cron: str = ""
    timezone: str = ""
    allows_run: bool = True  # false with `manual: false`
    warnings: tuple[str, ...] = ()

    @property
    def is_manual(self) -> bool:
        return not self.cron

    @property
    def triggers(self) -> dict[str, Any]:
        """The job's `triggers`, as a file has them."""
        if self.is_manual:
            return {"manual": self.allows_run}
        schedule = {"schedule": [{"cron": self.cron, "timezone": self.timezone}]}
        return schedule if self.allows_run else {"manual": False, **schedule}


def read_jobs(root: Located, problems: Problems) -> dict[str, Job]:
    """Read the triggers of the project's jobs, and report the keys that only a service can have."""
    section = root.get("jobs")
    if section is None or section.value is None:
        return {}
    if not isinstance(section.value, dict):
        raise InvalidClusterFile("jobs", f"must be a table, not {describe_value(section.plain())}")
    jobs = {}
    for name, definition in section.table().items():
        with problems.collecting():
            if name in _services_of(root).table():
                raise InvalidClusterFile(f"jobs.{name}", "a service has the same name")
            jobs[name] = _read_job(name, definition, problems)
    return jobs


def _read_job(name: str, definition: Located, problems: Problems) -> Job:
    path = f"jobs.{name}"
    if not isinstance(definition.value, dict | None):
        raise InvalidClusterFile(path, f"must be a table, not {describe_value(definition.plain())}")
    _refuse_keys_of_services(definition, path, problems)
    if extension := definition.get(EXTENSION_KEY):
        _refuse_keys_of_services(extension, f"{path}.{EXTENSION_KEY}", problems)

    written = definition.get("triggers") or definition.with_value({})
    triggers = FileTable(written.plain() or {}, f"{path}.triggers", ("manual", "schedule"), problems)
    allows_run = triggers.flag("manual", True)
    if "schedule" not in triggers:
        if "manual" not in triggers:
            problems.add(triggers.path, "must set manual or schedule", "use {manual: true} for a job that you run")
        return Job(allows_run=allows_run)
    if "manual" in triggers and allows_run:
        triggers.refuse("manual", "cannot be true together with a schedule", "remove it; you can still run the job")
    entry = triggers.read("schedule", _only_entry)
    schedule = FileTable(entry, f"{triggers.at('schedule')}[0]", _SCHEDULE_KEYS, problems)
    return Job(
        cron=schedule.read("cron", _parse_cron),
        timezone=schedule.read("timezone", check_timezone, "") or DEFAULT_TIMEZONE,
        allows_run=allows_run,
        warnings=_schedule_warnings(name, schedule),
    )


def _refuse_keys_of_services(table: Located, path: str, problems: Problems) -> None:
    for key in table.table():
        if key in _KEYS_OF_SERVICES:
            problems.add(f"{path}.{key}", "applies only to a service, not to a job")


def _only_entry(value: object) -> object:
    """Return a schedule's entry in the long syntax."""
    if not isinstance(value, list):
        raise ValueError(f'must be a list such as ["0 3 * * *"], not {describe_value(value)}')
    if len(value) != 1:
        raise ValueError(f"must have one entry, not {len(value)}; a later file replaces it with !override")
    return {"cron": value[0]} if isinstance(value[0], str) else value[0]


def _parse_cron(value: object) -> str:
    """Accept what Docker does, which is less than a service's `schedule` may be."""
    cron = " ".join(as_text(value).split())
    if not _CRON.fullmatch(cron):
        raise ValueError(
            f'invalid schedule {describe_value(value)}: expected five fields of numbers, as in "0 3 * * *"'
        )
    return check_schedule(cron)


def _schedule_warnings(name: str, schedule: FileTable) -> tuple[str, ...]:
    """Say what happens instead of the settings that our schedules lack."""
    warnings = []
    if schedule.read("concurrency", partial(_one_of, ("forbid", "queue")), "forbid") == "queue":
        warnings.append(f"{name}: concurrency: queue is ignored: a run that is due during the previous one is skipped")
    if schedule.read("missed_fires", partial(_one_of, ("one", "skip")), "one") == "skip":
        warnings.append(f"{name}: missed_fires: skip is ignored: one run makes up for the missed ones")
    return tuple(warnings)


def _one_of(words: Collection[str], value: object) -> str:
    if not isinstance(value, str) or value not in words:
        raise ValueError(f"must be {' or '.join(words)}, not {describe_value(value)}")
    return value


def with_jobs_as_services(root: Located, jobs: Mapping[str, Job]) -> Located:
    """Add a service for each job. The section `jobs` stays, because it has the lines for error messages."""
    services = _services_of(root)
    if not jobs or not isinstance(services.value, dict | None):  # the latter is reported later
        return root
    table = dict(services.table())
    for name, job in jobs.items():
        service = root.table()["jobs"].table()[name].without("triggers", *_KEYS_OF_SERVICES).with_entries(restart="no")
        table[name] = service if job.is_manual else service.with_entries(schedule=job.cron, timezone=job.timezone)
    return root.with_entries(services=services.with_value(table))


def _services_of(root: Located) -> Located:
    return root.get("services") or root.with_value({})


def refuse_dependencies_on_jobs(services: Mapping[str, ServiceSpec], jobs: Collection[str], problems: Problems) -> None:
    """Only a job can depend on a job, because `up` would otherwise have to run that."""
    for name, spec in services.items():
        for dependency in spec.depends_on:
            if name not in jobs and dependency.service in jobs:
                hint = "make it a service, and wait for it with service_completed_successfully"
                problems.add(f"services.{name}.depends_on", f"{dependency.service} is a job", hint)


def keys_needed_only_to_run(name: str, spec: ServiceSpec, inactive: Collection[str]) -> list[str]:
    """Return the keys of a manual job that may be right although they fail on this machine or with these profiles."""
    keys = list(_KEYS_OF_FILES)
    if any(dependency.required and dependency.service in inactive for dependency in spec.depends_on):
        keys.append("depends_on")
    return [f"services.{name}.{key}" for key in keys]


def with_key_of_job(error: InvalidClusterFile, jobs: Collection[str]) -> InvalidClusterFile:
    """Turn the key of an error in a job's service back into the one that the file has."""
    if not any(f"{error.key}.".startswith(f"services.{name}.") for name in jobs):
        return error
    key = "jobs" + error.key.removeprefix("services")
    return InvalidClusterFile(key, error.message, error.hint, line=error.line, file=error.file, others=error.others)

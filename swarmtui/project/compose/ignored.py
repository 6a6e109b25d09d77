"""Builds the warnings for keys that are accepted but not applied, naming the service, keys and consequence."""

import re
from collections.abc import Iterable, Mapping

from swarmtui.objects.specs import ServiceSpec

HARMLESS = frozenset({"version", "expose", "ports.name", "ports.app_protocol", "volumes.consistency"})
"""Keys that are purely informational, and are ignored without a warning."""

CONSEQUENCES: Mapping[str, str] = {
    "attach": "`up` shows the service's output",
    "build": "only a Compose file builds images",
    "container_name": "only a container from a Compose file gets a fixed name",
    "credential_spec": "Windows service accounts are not available",
    "deploy.endpoint_mode": "the service's name resolves to its tasks, without a virtual IP",
    "deploy.resources.limits.devices": "devices can only be reserved",
    "deploy.resources.reservations.generic_resources": "tasks are placed without reserving these resources",
    "deploy.resources.reservations.pids": "process IDs can only be limited",
    "models": "no model is started and its variables are not set",
    "ports (UDP)": "UDP is not forwarded to a process",
    "ports.host_ip": "the port is not bound to that address",
    "ports.mode": "the port's address and protocol decide how it is published",
    "pre_start": "these commands do not run; move them to a service and wait for it with depends_on",
    "provider": "the provider is not called",
    "pull_refresh_after": "the interval is not used; set pull_policy to one such as every_12h",
    "use_api_socket": "the container cannot reach the engine; mount its socket with volumes",
    "volumes.target": "a process has no mounts, so it may keep its data in the project's directory, which tests share; "
    'give it the path {{.Volume "NAME"}}',
    "volumes.options": "it is mounted without unknown options, and a volume also without propagation",
    **{f"build.secrets.{key}": "the Dockerfile's RUN --mount sets owner and mode" for key in ("uid", "gid", "mode")},
    **dict.fromkeys(
        ("volumes.bind", "volumes.volume", "volumes.tmpfs", "volumes.image"),
        "it is mounted without options that its type does not have",
    ),
}
RUNS_AS_PROCESS = "the service runs as a process, without container settings"
UNSUPPORTED = "not supported, so the default applies"


def ignored_key_warnings(paths: Iterable[str], services: Mapping[str, ServiceSpec]) -> list[str]:
    """Return warnings for the ignored keys at `paths`, such as `services.web.volumes[0].bind`."""
    grouped: dict[tuple[str, str], list[str]] = {}
    for path in sorted(paths):
        # A service's name may contain dots, so take the longest one that matches. A top-level key has the name "".
        name = max((name for name in services if path.startswith(f"services.{name}.")), key=len, default="")
        key = path.removeprefix(f"services.{name}.")
        general_key = re.sub(r"\[\d+\]", "", key)
        if general_key not in HARMLESS:
            default = RUNS_AS_PROCESS if name and not services[name].task_template.is_container else UNSUPPORTED
            grouped.setdefault((name, CONSEQUENCES.get(general_key, default)), []).append(key)
    return [
        f"{name}: ignored {', '.join(keys)}: {consequence}".removeprefix(": ")
        for (name, consequence), keys in grouped.items()
    ]


def provider_warning(name: str) -> str:
    """Return the warning for a service that has nothing to run but its provider."""
    consequence = "so the service is left out, and its dependents start without its variables"
    return f"{name}: ignored provider: {CONSEQUENCES['provider']}, {consequence}"


def unusable_steps_warning(name: str, why: str) -> str:
    """Return the warning for a container whose `pre_start` steps cannot be applied."""
    return f"{name}: ignored pre_start: {CONSEQUENCES['pre_start']} ({why})"

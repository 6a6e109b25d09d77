"""The small projects that sequences work on, and the text of their files.

Every service runs `program.sh`. A version is a name such as `v3`; one such as `bad4` exits with 1 before it is healthy.
"""

import json
from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from enum import Enum
from typing import Any

from tests.support.real_engine.container_engine import IMAGE

OVERRIDE_FILE, PRODUCTION_FILE = "compose.override.yaml", "compose.prod.yaml"
SECRET_FILE = "password.txt"
PROFILE = "tools"
SHARED_VOLUME = "files"  # a new worker may start on it while a dropped one still runs


class Variant(Enum):
    PROCESSES = "processes"
    CONTAINERS = "containers"
    COMPARED = "compared"  # containers, with only the keys and commands that Docker Compose has too
    VIRTUAL = "virtual"  # simulated processes, and also commands that are killed


class Role(Enum):
    SERVER = "server"
    MIGRATION = "migration"  # runs once, and `web` waits for its success
    JOB = "job"


class Condition(Enum):
    STARTED = "service_started"
    HEALTHY = "service_healthy"
    COMPLETED = "service_completed_successfully"


@dataclass(frozen=True)
class Need:
    """One entry of `depends_on`."""

    service: str
    condition: Condition = Condition.HEALTHY
    required: bool = True


@dataclass(frozen=True)
class Definition:
    """One service in a project file."""

    version: str
    role: Role = Role.SERVER
    replicas: int = 1
    volume: str = ""
    needs: tuple[Need, ...] = ()
    in_profile: bool = False
    built: bool = False
    secret: bool = False
    restarts: bool = True  # whether a server has a restart policy
    rolls_back: bool = False
    starts_first: bool = False
    grace_s: int = 0
    start_s: float = 0.0  # how long a server takes to become ready


@dataclass
class Files:
    """What is in a project's directory. The two optional Compose files set `MODE` for `web`.

    In `services`, a dependency comes before its dependents.
    """

    directory: str
    containers: bool
    compose: bool
    services: dict[str, Definition] = field(default_factory=dict)
    managers: int = 1
    has_overrides: bool = False
    source: str = "b0"  # the version that a build would copy into the image

    @property
    def main_file(self) -> str:
        return "compose.yaml" if self.compose else "cluster.toml"

    @property
    def program(self) -> list[str]:
        """A container starts in `/`, where the same relative path leads to the mounted `/shared`."""
        return ["sh", f"{self._shared}/program.sh"]

    @property
    def _shared(self) -> str:
        return "../" * len(self.directory.split("/")) + "shared"

    def select(self, names: tuple[str, ...] = (), *, profile: bool = False, no_deps: bool = False) -> list[str]:
        """Return the services to which `up` applies, dependencies first."""
        active = {name for name, service in self.services.items() if profile or not service.in_profile}
        chosen = set(names or active)
        for name, service in reversed(self.services.items()):
            if name in chosen and not no_deps:
                chosen |= active & {need.service for need in service.needs}
        return [name for name in self.services if name in chosen]

    def volumes_of(self, names: Iterable[str]) -> set[str]:
        return {self.services[name].volume for name in names} - {""}

    def rename(self, old: str, new: str) -> None:
        """Rename a service, also where others depend on it."""
        names = {name: name for name in self.services} | {old: new}
        renamed = {}
        for name, service in self.services.items():
            needs = tuple(replace(need, service=names[need.service]) for need in service.needs)
            renamed[names[name]] = replace(service, needs=needs)
        self.services = renamed

    def without(self, dropped: str) -> Files:
        """Return the files without a service, and without the dependencies on it."""
        kept = {}
        for name, service in self.services.items():
            if name != dropped:
                kept[name] = replace(service, needs=tuple(need for need in service.needs if need.service != dropped))
        return replace(self, services=kept)

    def texts(self) -> dict[str, str]:
        texts = {self.main_file: self.main_text()}
        if self.has_overrides:
            for name, mode in ((OVERRIDE_FILE, "dev"), (PRODUCTION_FILE, "prod")):
                texts[name] = f"services: {{web: {{environment: {{MODE: {mode}}}}}}}"
        if any(service.secret for service in self.services.values()):
            texts[SECRET_FILE] = "hunter2"
        if any(service.built for service in self.services.values()):
            texts |= {"Dockerfile": f"FROM {IMAGE}\nCOPY build /build", "build": self.source}
        return texts

    def main_text(self) -> str:
        services = self.services.values()
        cluster = {"managers": self.managers} if self.compose else {"managers": self.managers, "restart_delay": "300ms"}
        shared = {"allow_volumes": [SHARED_VOLUME]}
        tables = {
            "x-swarmtui" if self.compose else "cluster": cluster | shared,
            "services": {name: self._service(name, service) for name, service in self.services.items()},
            "volumes": {service.volume: {} for service in services if service.volume and self.containers},
            "secrets": {"password": {"file": SECRET_FILE}} if any(service.secret for service in services) else {},
        }
        heading, row = ("{}:", "  {}: {}") if self.compose else ("[{}]", "{} = {}")
        lines = []
        for name, table in tables.items():
            lines += [heading.format(name)] if table else []
            lines += [row.format(key, self._inline(value)) for key, value in table.items()]
        return "\n".join(lines)

    def _inline(self, value: Any) -> str:
        if not isinstance(value, dict):
            return json.dumps(value)
        equals = ": " if self.compose else " = "
        return "{" + ", ".join(f"{key}{equals}{self._inline(inner)}" for key, inner in value.items()) + "}"

    def _service(self, name: str, service: Definition) -> dict[str, Any]:
        environment = {"VERSION": service.version, "PROJECT": self.directory, "SERVICE": name}
        keys: dict[str, Any] = {"environment": environment, "stop_grace_period": f"{service.grace_s}s"}
        if service.role is Role.SERVER:
            keys |= self._server_keys(service)
        else:
            keys["command"] = [*self.program, "job"]
            keys |= {"deploy": {"mode": "replicated-job"}} if service.role is Role.JOB else {"restart": "no"}
        for need in service.needs:
            entry = keys.setdefault("depends_on", {})[need.service] = {"condition": need.condition.value}
            if not need.required:
                entry["required"] = False
        if service.in_profile:
            keys["profiles"] = [PROFILE]
        if service.start_s:
            environment["START_S"] = str(service.start_s)
        if service.secret:
            keys["secrets"] = ["password"]
        if service.volume:
            environment["DATA"] = "/data" if self.containers else f'{{{{.Volume "{service.volume}"}}}}'
        if service.built:
            environment["BUILT"] = "yes"
        if self.containers:
            keys |= {"build": "."} if service.built else {"image": IMAGE}
            keys |= {} if self.compose else {"runtime": "container"}
            keys["volumes"] = [f"{self._shared}:/shared", *([f"{service.volume}:/data"] if service.volume else [])]
        return keys

    def _server_keys(self, service: Definition) -> dict[str, Any]:
        update = {
            "monitor": "200ms",
            "failure_action": "rollback" if service.rolls_back else "pause",
            "order": "start-first" if service.starts_first else "stop-first",
        }
        test = ["CMD", *self.program, "check"]
        check = {"test": test, "start_interval": "200ms", "interval": "20s"}
        keys = {
            "command": [*self.program, "serve"],
            "restart": "always" if service.restarts else "no",
            "healthcheck": check,
            "deploy": {"replicas": service.replicas, "update_config": update, "rollback_config": {"monitor": "200ms"}},
        }
        if self.compose and self.containers:  # Docker Engine has `start_interval` only since version 25.
            keys |= {
                "healthcheck": {"test": test, "interval": "500ms", "retries": 99},
                "x-swarmtui": {"healthcheck": check},
            }
        return keys

"""Applies a version of the service with `up`, `service update` or `stack deploy`."""

import json
import shlex

import tomli_w

from swarmtui.objects.records import Service
from tests.system.virtual.programs.behaviours import MISSING_PROGRAM, MONITOR_S
from tests.system.virtual.programs.cases import Case
from tests.system.virtual.world import World

NODES = 3
MISSING_LABEL = "node.labels.disk==ssd"
RESTART_POLICIES = {
    "any": {"condition": "any"},
    "on-failure": {"condition": "on-failure"},
    "none": {"condition": "none"},
    "any-twice": {"condition": "any", "max_attempts": 2},
    "on-failure-in-window": {"condition": "on-failure", "max_attempts": 1, "window": "10s", "delay": "2s"},
}
HEALTH_CHECK = {"interval": "1s", "retries": 2, "timeout": "1s"}


class Deployment:
    """Writes the case's files, and returns the command lines that apply them."""

    def __init__(self, world: World, case: Case) -> None:
        self.name = "shop_web" if case.command == "deploy" else "web"
        self.replicas = NODES
        self._world = world
        self._case = case
        self._exists = False
        managers = NODES if case.then == "kill-leader" else 1
        self._cluster = {"cluster": {"managers": managers, "workers": NODES - managers}}
        world.write("cluster.toml", tomli_w.dumps(self._cluster))

    def command_for(self, version: str, program: str) -> str:
        if self._case.command == "update":
            return self._service_command(version, program)
        services = {"services": {"web": self._service_table(version, program)}}
        if self._case.command == "up":
            self._world.write("cluster.toml", tomli_w.dumps(self._cluster | services))
            return "up -d"
        self._world.write("stack.yaml", json.dumps(services))
        return "stack deploy --detach=false -c stack.yaml shop"

    def _update_config(self) -> dict:
        case = self._case
        return {
            "order": case.order,
            "parallelism": int(case.parallelism),
            "failure_action": case.action,
            "max_failure_ratio": float(case.ratio),
            "monitor": f"{MONITOR_S}s",
        }

    def _service_table(self, version: str, program: str) -> dict:
        case = self._case
        deploy = {"mode": case.mode, "restart_policy": RESTART_POLICIES[case.restart]}
        if not case.is_global:
            deploy["replicas"] = self.replicas
        if not case.is_job:
            deploy["update_config"] = self._update_config()
            deploy["rollback_config"] = {"monitor": f"{MONITOR_S}s"}
        if program == "unplaceable":
            deploy["placement"] = {"constraints": [MISSING_LABEL]}
        table = {"command": _arguments(program), "environment": _variables(version, program), "deploy": deploy}
        if case.has_check:
            table["healthcheck"] = {"test": ["CMD", "sh", "check.sh"], **HEALTH_CHECK}
        return table

    def _service_command(self, version: str, program: str) -> str:
        variables = _variables(version, program)
        if self._exists:
            words = ["update", *(f"--env-add={variable}" for variable in variables)]
            words += [*self._constraint_change(program), self.name]
        else:
            words = ["create", f"--name={self.name}", *(f"--env={variable}" for variable in variables)]
            words += self._creation_flags()
            if program == "unplaceable":
                words.append(f"--constraint={MISSING_LABEL}")
        self._exists = True
        return shlex.join(["service", *words, "--", *_arguments(program)])

    @property
    def stored(self) -> Service:
        return self._world.store.by_name(Service, self.name)

    def _constraint_change(self, program: str) -> list[str]:
        if program == "unplaceable":
            return [f"--constraint-add={MISSING_LABEL}"]
        return [f"--constraint-rm={text}" for text in self.stored.spec.task_template.placement.constraints]

    def _creation_flags(self) -> list[str]:
        case = self._case
        flags = [f"--mode={case.mode}", *_flags("restart", RESTART_POLICIES[case.restart])]
        if not case.is_global:
            flags.append(f"--replicas={self.replicas}")
        if not case.is_job:
            flags += [*_flags("update", self._update_config()), f"--rollback-monitor={MONITOR_S}s"]
        if case.has_check:
            flags += ["--health-cmd=sh check.sh", *_flags("health", HEALTH_CHECK)]
        return flags


def _flags(prefix: str, settings: dict) -> list[str]:
    return [f"--{prefix}-{key.replace('_', '-')}={value}" for key, value in settings.items()]


def _arguments(program: str) -> list[str]:
    return [f"./{MISSING_PROGRAM}"] if program == "cannot-start" else ["sh", "app.sh"]


def _variables(version: str, program: str) -> list[str]:
    return [f"VERSION={version}", f"PROGRAM={program}", "SLOT={{.Task.Slot}}", "TASK={{.Task.ID}}"]

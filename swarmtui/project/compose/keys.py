"""Lists the service keys that are supported, rejected or ignored."""

from collections.abc import Mapping

from swarmtui.project.compose.container_options import CONTAINER_KEYS
from swarmtui.project.compose.networks import NETWORK_KEYS

SERVICE_KEYS = (
    "image",
    "runtime",
    "command",
    "entrypoint",
    "environment",
    "env_file",
    "secrets",
    "configs",
    "ports",
    "working_dir",
    "stop_signal",
    "stop_grace_period",
    "healthcheck",
    "stdin_open",
    "tty",
    "depends_on",
    "develop",
    "restart",
    "extends",
    "profiles",
    "labels",
    "scale",
    "max_concurrent",
    "schedule",
    "timezone",
    "cpus",
    "mem_limit",
    "pids_limit",
    "deploy",
    "user",
    "volumes",
    "tmpfs",
    *CONTAINER_KEYS,
    *NETWORK_KEYS,
)
DEPLOY_KEYS = (
    "mode",
    "replicas",
    "restart_policy",
    "placement",
    "resources",
    "update_config",
    "rollback_config",
    "labels",
)
UPDATE_KEYS = ("parallelism", "delay", "failure_action", "monitor", "max_failure_ratio", "order")

MISPLACED_KEYS: Mapping[str, str] = {
    **{key: f"use deploy.{key}" for key in DEPLOY_KEYS if key not in SERVICE_KEYS},
    "replicas": "use deploy.replicas, or scale",
}
"""Misplaced keys, which are rejected with a specific hint."""


IGNORED_KEYS = (
    "attach",
    "build",
    "container_name",
    "credential_spec",
    "models",
    "provider",
    "pull_refresh_after",
    "use_api_socket",
)
"""Keys that are ignored with a warning (see `ignored`)."""

"""Lists the service keys that are supported, rejected or ignored."""

from __future__ import annotations

from collections.abc import Mapping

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

NOT_HERE: Mapping[str, str] = {
    **{key: f"use deploy.{key}" for key in DEPLOY_KEYS if key not in SERVICE_KEYS},
    "replicas": "use deploy.replicas, or scale",
}
"""Compose's keys that are refused with a reason of their own."""


def _words(text: str) -> frozenset[str]:
    return frozenset(text.split())


MEANINGLESS = _words(
    """
    annotations attach blkio_config build cap_add cap_drop cgroup cgroup_parent container_name cpu_count cpu_percent
    cpu_period cpu_quota cpu_rt_period cpu_rt_runtime cpu_shares cpuset credential_spec device_cgroup_rules devices
    dns dns_opt dns_search domainname expose external_links extra_hosts gpus group_add hostname init ipc isolation label_file
    links logging mac_address mem_reservation mem_swappiness memswap_limit models network_mode networks
    oom_kill_disable oom_score_adj pid platform post_start pre_stop privileged provider pull_policy read_only
    security_opt shm_size storage_opt sysctls ulimits use_api_socket userns_mode uts
    volumes_from
    """
)
"""Skipped, and named in one note for the whole file."""

"""The intended differences between Compose's and swarmtui's objects on the engine. The manual links to them."""

from fnmatch import fnmatchcase

from tests.system.compose.snapshot import Snapshot

INTENDED: dict[tuple[str, ...], str] = {
    ("*Labels.com.docker.compose.*", "*Labels.swarmtui.*"): "Each tool finds its objects by its own labels.",
    ("HostConfig.RestartPolicy.*",): "The cluster restarts tasks, not the engine.",
    ("HostConfig.Tmpfs.*/.swarmtui",): "The cluster's directory is hidden in a mount that contains it.",
    ("Config.Healthcheck.*",): "The node runs the health check. `swarmtui ps` shows the result; `docker ps` does not.",
    ("HostConfig.PortBindings.*",): "Ports listen on 127.0.0.1 by default, and swarmtui balances them across replicas.",
    ("Config.MacAddress",): "`mac_address` is set on the container, where engines before Docker 25 expect it.",
    ("Config.Attach*",): "The node attaches to the container itself.",
    ("Mounts./etc/hosts.*",): "This file also lists the services that run as processes.",
    ("Mounts./run/secrets/*.Source", "Mounts./run/configs/*.Source", "Config.Env.SWARMTUI_SECRETS"): (
        "Secrets and configs, at any target, are copies delivered by the cluster."
    ),
    ("Mounts./run/secrets/*.config.*",): "A config also appears in `$SWARMTUI_SECRETS`, where processes find it.",
}


def unintended(compose: Snapshot, swarmtui: Snapshot) -> list[str]:
    """Return one line for each field that differs and is not in INTENDED."""
    return [
        f"{name}: {field}: Compose {theirs!r}, swarmtui {ours!r}"
        for name, field in sorted(compose.keys() | swarmtui.keys())
        if (theirs := compose.get((name, field))) != (ours := swarmtui.get((name, field)))
        and not any(fnmatchcase(field, pattern) for patterns in INTENDED for pattern in patterns)
    ]

"""Turns the `proxies` of Docker's config.json into a container's variables, as `docker run` does."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from swarmtui.engine.address import read_docker_config

_KINDS = ("http", "https", "ftp", "no", "all")


def with_proxies(env: Sequence[str], address: str, environment: Mapping[str, str]) -> list[str]:
    """Return `env` plus the proxy variables that config.json sets for this engine. Variables in `env` win."""
    proxies = read_docker_config(environment).get("proxies")
    host = address.replace("http://", "tcp://", 1)
    settings = proxies.get(host, proxies.get("default")) if isinstance(proxies, dict) else None
    entries, taken = list(env), {entry.partition("=")[0] for entry in env}
    for kind in _KINDS:
        if isinstance(settings, dict) and (value := settings.get(f"{kind}Proxy")):
            entries += [f"{name}={value}" for name in (f"{kind.upper()}_PROXY", f"{kind}_proxy") if name not in taken]
    return entries

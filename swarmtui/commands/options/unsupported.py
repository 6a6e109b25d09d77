"""Docker's service options that are not supported, each with the reason shown to the user."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

_NOT_A_CONTAINER = "service create runs processes; define containers in a Compose file"
_NO_NETWORKS = "processes use this machine's network, and a container's networks are set in the project's file"
_NO_REGISTRY = "a process's IMAGE is only a version label, and nodes pull container images with your logins"

_CONTAINER_FLAGS = (
    "-u --cap-add --cap-drop --credential-spec --endpoint-mode --generic-resource --group --host --hostname --init "
    "--isolation --log-driver --log-opt --mount --read-only --sysctl --ulimit "
    "--user --dns --dns-option --dns-search --oom-score-adj"
)
_EDITABLE_CONTAINER_FLAGS = "--cap --credential-spec --dns --dns-option --dns-search --generic-resource --group --host --mount --sysctl --ulimit"


def _add_and_rm_flags(names: str) -> Iterable[str]:
    return (f"{name}-{verb}" for name in names.split() for verb in ("add", "rm"))


FOREIGN: Mapping[str, str] = {
    **dict.fromkeys(_CONTAINER_FLAGS.split(), _NOT_A_CONTAINER),
    **dict.fromkeys(_add_and_rm_flags(_EDITABLE_CONTAINER_FLAGS), _NOT_A_CONTAINER),
    **dict.fromkeys(("--with-registry-auth", "--no-resolve-image"), _NO_REGISTRY),
    **dict.fromkeys(("--network", *_add_and_rm_flags("--network")), _NO_NETWORKS),
    "--entrypoint": "put the whole command after --",
}

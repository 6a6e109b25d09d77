"""Docker's service options that are not supported, each with the reason shown to the user."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

_NOT_A_CONTAINER = "tasks are plain processes of this machine"
_NO_REGISTRY = "IMAGE is a version label, and nothing is pulled"

_OF_CONTAINERS = (
    "-u --cap-add --cap-drop --credential-spec --endpoint-mode --generic-resource --group --host --hostname --init "
    "--isolation --log-driver --log-opt --mount --network --read-only --sysctl --ulimit "
    "--user --dns --dns-option --dns-search --oom-score-adj"
)
_EDITED = "--cap --credential-spec --dns --dns-option --dns-search --generic-resource --group --host --mount --network --sysctl --ulimit"


def _edits(names: str) -> Iterable[str]:
    return (f"{name}-{verb}" for name in names.split() for verb in ("add", "rm"))


FOREIGN: Mapping[str, str] = {
    **dict.fromkeys(_OF_CONTAINERS.split(), _NOT_A_CONTAINER),
    **dict.fromkeys(_edits(_EDITED), _NOT_A_CONTAINER),
    **dict.fromkeys(("--with-registry-auth", "--no-resolve-image"), _NO_REGISTRY),
    "--entrypoint": "put the whole command after --",
}

"""Which services a deploy must not send an empty login for."""

import pytest

from swarmtui.commands.docker_swarm.deploy.images import may_have_login


@pytest.mark.parametrize(
    ("image", "refusal", "expected"),
    [
        ("me/app:1@sha256:ab", "timeout", True),
        ("registry.example/app:1", "no basic auth credentials", True),
        ("registry.example/app:1", "UNAUTHORIZED: authentication required", True),
        ("registry.example/app:1", "manifest unknown", False),
        ("only-on-the-nodes:1", "denied: requested access to the resource is denied", False),
    ],
)
def test_a_digest_or_a_private_registry_suggests_a_login(image: str, refusal: str, expected: bool) -> None:
    assert may_have_login(image, refusal) == expected

"""Errors in the `ports` of a Compose service."""

import pytest

from tests.objects.project_files import refusal


@pytest.mark.parametrize("runs", ["image: redis", "command: sleep 1"])
@pytest.mark.parametrize("port", ["abc", "abc/tcp", "0", "99999", "90-80", "1-5000", "127.0.0.1::abc", "80:abc"])
def test_an_invalid_port_is_quoted_as_written(runs: str, port: str) -> None:
    assert f"'{port}'" in refusal(f'services: {{web: {{{runs}, ports: ["{port}"]}}}}')

"""Whoever wrote a wrong key is told its line."""

from __future__ import annotations

import pytest

from swarmtui.parsing.toml import line_of

TEXT = """
[services.web.deploy]
replicas = 2
limits.memory = "1G"
[services."my db"]
ports = [
  80,
]
"""


@pytest.mark.parametrize(
    ("key", "line"),
    [
        ("services.web.deploy.replicas", 3),
        ("services.web.deploy.limits", 4),
        ("services.web.command", 2),
        ("services.web", 2),
        ("services", 2),
        ("services.my db.ports[0]", 6),
        ("services.my db", 5),
        ("cluster.name", 0),
    ],
)
def test_the_line_of_a_key_or_of_the_nearest_table(key: str, line: int) -> None:
    assert line_of(TEXT, key) == line

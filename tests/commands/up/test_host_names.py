"""The /etc/hosts hint for a Compose project whose services run as processes."""

from __future__ import annotations

from pathlib import Path

import pytest

from swarmtui.commands.up.hints import hosts_hint
from swarmtui.project.cluster_file import parse_cluster_file

FILE = """
[services.web]
command = "app --broker amqp://user:pass@rabbit:5672 --at 12:30"
environment = { REDIS = "redis://redis:6379/0", DB = "postgres://u:p@db.example.com:5432/x", SELF = "web:80" }
[services.redis]
command = "redis-server"
[services.rabbit]
command = "rabbitmq-server"
[services.db]
command = "postgres"
"""


def test_the_hint_names_only_addressed_services_that_do_not_resolve(tmp_path: Path) -> None:
    services = parse_cluster_file(FILE, environment={}, name="x").services
    hosts = tmp_path / "hosts"
    assert hosts_hint(services, hosts) == (
        "rabbit, redis are addressed by name; to resolve to this machine, "
        "run: echo '127.0.0.1 rabbit redis' | sudo tee -a /etc/hosts"
    )
    hosts.write_text("127.0.0.1 localhost redis # rabbit\n")
    assert hosts_hint(services, hosts).startswith("rabbit is addressed by name")
    hosts.write_text("127.0.0.1 localhost\n::1 rabbit\n127.0.0.1\tredis\n")
    assert hosts_hint(services, hosts) == ""


@pytest.mark.parametrize(
    ("variable", "value", "is_host"),
    [
        ("SQL_HOST", "db", True),
        ("PGHOST", "db", True),
        ("URL", "postgres://db/shop", True),
        ("URL", "jdbc:postgresql://ann:p@ss@db", True),
        ("SQL_HOST", "db.example.com", False),
        ("SQL_HOST", "/run/db", False),
        ("HOST_KIND", "db", False),
        ("SQL_NAME", "db", False),
        ("URL", "db://db:123@localhost/db", False),
        ("URL", "sqlite:///db", False),
    ],
)
def test_a_name_without_a_port_counts_only_as_a_host(tmp_path: Path, variable: str, value: str, is_host: bool) -> None:
    text = f'[services.db]\ncommand = "db"\n[services.web]\ncommand = "app db"\nenvironment.{variable} = "{value}"'
    services = parse_cluster_file(text, environment={}, name="x").services
    assert ("127.0.0.1 db" in hosts_hint(services, tmp_path / "hosts")) == is_host

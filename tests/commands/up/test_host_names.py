"""The /etc/hosts hint for a Compose project whose services run as processes."""

from __future__ import annotations

from pathlib import Path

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

"""Which services are servers."""

import pytest

from swarmtui.objects.servers import why_server
from swarmtui.objects.specs import ContainerSpec, PortConfig, TaskSpec

PROCFILE = ("PORT={{add 4999 .Task.Slot}}",)


@pytest.mark.parametrize(
    ("name", "command", "env", "ports", "why"),
    [
        ("api", "serve", (), [PortConfig(80, 80)], "it publishes a port"),
        ("dns", "serve", (), [PortConfig(53, 53, protocol="udp")], ""),
        ("web", "serve", PROCFILE, [], "it is the Procfile's server"),
        ("web", "serve", (), [], ""),
        ("assets", "true", PROCFILE, [], ""),
        ("api", "serve --port $PORT", PROCFILE, [], "its command has $PORT"),
        ("api", "serve --bind :${PORT:-80}", PROCFILE, [], "its command has $PORT"),
        ("api", "serve --port {{.Task.Port}}", (), [], "its command has $PORT"),
        ("worker", "work --database-port $DB_PORT", PROCFILE, [], ""),
        ("worker", "work $PORT_OF_DB $PORTAL ${REPORT}", PROCFILE, [], ""),
        ("worker", "env -u PORT work", PROCFILE, [], ""),
    ],
)
def test_only_the_file_makes_a_service_a_server(name, command, env, ports, why):
    spec = TaskSpec(ContainerSpec(args=("sh", "-c", command), env=env))
    assert why_server(name, spec, ports) == why

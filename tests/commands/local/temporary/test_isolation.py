"""What a temporary cluster changes in a project, so that it shares nothing with the development cluster."""

import itertools
from collections.abc import Mapping
from pathlib import Path

import pytest

from swarmtui.client.temporary import without_volume_paths
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.local.ports.moved.choose import choose_table, fixed_ports
from swarmtui.commands.local.temporary.isolation import isolate_project
from swarmtui.commands.local.temporary.ports import describe_old_ports_left, with_own_ports
from swarmtui.objects.addresses import published_address
from swarmtui.objects.moved_ports.table import settings_with_local_ports
from swarmtui.project.cluster_file import ClusterFile
from tests.commands.local.temporary.projects import container, read


def moved(file: ClusterFile, inherited: Mapping[str, str] = {}, *, free_ports: bool = True) -> ClusterFile:
    """Replace the file's ports with 100, 200 and so on."""
    ports = itertools.count(100, 100)
    table = choose_table(file.services.values(), lambda count: next(ports), free_ports=free_ports)
    return with_own_ports(file, table, lambda count: next(ports), inherited)


def addresses(file: ClusterFile) -> dict[str, str]:
    return {name: published_address(spec, None) for name, spec in file.services.items()}


PORTS = """
services:
  balanced: {command: x, ports: ["8080:auto"]}
  forwarded: {command: x, ports: ["8081:81"]}
  direct: {command: x, ports: ["8082:8082"]}
  any: {command: x, ports: ["0:auto"]}
  db: {image: x, ports: ["0.0.0.0:5432:5432"]}
"""


def test_published_ports_are_replaced_except_those_that_a_program_listens_on() -> None:
    assert addresses(moved(read(PORTS))) == {
        "balanced": "127.0.0.1:100",
        "forwarded": "127.0.0.1:200",
        "direct": "127.0.0.1:8082",
        "any": "127.0.0.1:300",
        "db": "0.0.0.0:400",
    }
    assert fixed_ports(read(PORTS).services.values(), free_ports=True) == {81: "forwarded", 8082: "direct"}


def test_without_free_ports_only_the_ports_that_the_file_leaves_open_are_chosen() -> None:
    assert addresses(moved(read(PORTS), free_ports=False)) == {**addresses(read(PORTS)), "any": "127.0.0.1:100"}
    assert sorted(fixed_ports(read(PORTS).services.values(), free_ports=False)) == [81, 5432, 8080, 8081, 8082]


def test_the_fixed_address_of_a_node_is_replaced() -> None:
    file = read('[nodes.n1]\nrole = "manager"\naddress = "127.0.0.1:7101"', "cluster.toml")
    assert [node.address for node in moved(file, free_ports=False).nodes] == ["127.0.0.1:100"]


def test_the_lines_of_a_procfile_get_free_ports() -> None:
    file = read("web: serve\napi: serve --web localhost:5000\n", "Procfile")
    assert addresses(moved(file)) == {"web": "127.0.0.1:100", "api": "127.0.0.1:200"}
    assert "localhost:100" in " ".join(container(moved(file), "api").args)
    assert fixed_ports(file.services.values(), free_ports=True) == {}
    assert fixed_ports(file.services.values(), free_ports=False) == {5000: "web", 5100: "api"}


def test_a_process_follows_a_replaced_port_in_its_command_and_variables() -> None:
    file = read("""
services:
  db: {image: x, ports: ["5432:5432"]}
  web:
    command: [serve, "--db=127.0.0.1:5432,db:5432", "example.com:5432", "mydb:5432", "localhost:54321"]
    environment: {OWN: "postgres://me:5432@localhost:5432/shop", PGPORT: "5432", MAIL_PORT: "25"}
""")
    web = container(moved(file, {"FROM_DOT_ENV": "[::1]:5432", "OWN": "localhost:5432", "OTHER": "5432"}), "web")
    assert web.args == ("serve", "--db=127.0.0.1:100,db:100", "example.com:5432", "mydb:5432", "localhost:54321")
    assert dict(entry.split("=") for entry in web.env) == {
        "FROM_DOT_ENV": "[::1]:100",
        "PGPORT": "100",
        "MAIL_PORT": "25",
        "OWN": "postgres://me:5432@localhost:100/shop",
    }


@pytest.mark.parametrize(
    ("written", "changed"),
    [
        ("0.0.0.0:5432,LOCALHOST:5432", "0.0.0.0:100,LOCALHOST:100"),
        ("ipv4:127.0.0.1:5432,127.0.0.1:5432", "ipv4:127.0.0.1:100,127.0.0.1:100"),
        ("-hlocalhost:5432 -hdb:5432 my-xdb:5432 --db:5432", "-hlocalhost:100 -hdb:100 my-xdb:5432 --db:5432"),
        ("host=LocalHost port=5432", "host=LocalHost port=100"),
        ("host=localhost port=5432 dbname=shop", "host=localhost port=100 dbname=shop"),
        ("port = 5432 hostaddr = '127.0.0.1'", "port = 100 hostaddr = '127.0.0.1'"),
        ("pgsql:host=db;port=5432", "pgsql:host=db;port=100"),
        ("Server=localhost;Port=5432;Database=shop", "Server=localhost;Port=100;Database=shop"),
        ("postgresql:///shop?host=localhost&port=5432", "postgresql:///shop?host=localhost&port=100"),
        ("host=example.com port=5432", "host=example.com port=5432"),
        ("host=localhost port=54321 support=5432", "host=localhost port=54321 support=5432"),
        ("dbname=shop port=5432", "dbname=shop port=5432"),  # a Unix socket
        ("postgresql+psycopg://ann:1234@LocalHost/shop", "postgresql+psycopg://ann:1234@LocalHost:100/shop"),
        (
            "postgres://db,redis://localhost,postgres://localhost.example.com",
            "postgres://db:100,redis://localhost,postgres://localhost.example.com",
        ),
        ("postgresql://localhost:5433/shop", "postgresql://localhost:5433/shop"),
        ("postgres://localhost/shop?host=/tmp", "postgres://localhost/shop?host=/tmp"),
        ("postgres://localhost/shop?port=5433", "postgres://localhost/shop?port=5433"),
        ("postgresql://db:5432@elsewhere/", "postgresql://db:5432@elsewhere/"),  # a password
        ("postgresql://db:5432-x@db:5432/?user=a@b", "postgresql://db:5432-x@db:100/?user=a@b"),
    ],
)
def test_a_connection_string_follows_a_replaced_port(written: str, changed: str) -> None:
    file = read(f"""
services:
  db: {{image: x, ports: ["5432:5432"]}}
  web: {{command: [serve, "{written}"], environment: {{DSN: "{written}"}}}}
""")
    web = container(moved(file), "web")
    assert (web.args[1], web.env) == (changed, (f"DSN={changed}",))


@pytest.mark.parametrize(
    ("caller", "variables", "port"),
    [
        ("command", {"SMTP_PORT": "2525"}, "100"),
        ("command", {"SMTP_PORT": "2525", "SMTP_HOST": "mail.example.com"}, "2525"),
        ("command", {"SMTP_PORT": "2525", "SMTP_SERVER": "mail.example.com"}, "2525"),
        ("command", {"SMTP_PORT": "2525", "SMTP_HOST": "LocalHost"}, "100"),
        ("command", {"SMTP_PORT": "2525", "SMTP_HOST": "::1"}, "100"),
        ("command", {"SMTP_PORT": "2525", "SMTP_HOST": "localhost:2525"}, "100"),
        ("command", {"SMTP_PORT": "2525", "SMTP_HOST": "mail"}, "100"),
        ("command", {"SMTP_PORT": "2525", "OTHER_HOST": "example.com"}, "100"),
        ("command", {"FROM_SHELL_PORT": "2525"}, "2525"),
        ("image", {"SMTP_PORT": "2525"}, "2525"),  # perhaps its own
        ("image", {"MAIL_PORT": "2525"}, "100"),
        ("image", {"MAIL_PORT": "2525", "MAIL_HOST": "example.com"}, "2525"),
        ("image", {"SMTP_PORT": "2525", "SMTP_HOST": "mail"}, "100"),
        ("image", {"SMTP_PORT": "2525", "SMTP_HOST": "host.docker.internal"}, "100"),
        ("image", {"SMTP_PORT": "2525", "SMTP_HOST": "localhost"}, "2525"),
    ],
)
def test_a_port_variable_follows_only_if_its_host_does(caller: str, variables: dict[str, str], port: str) -> None:
    file = read(f"""
services:
  mail: {{command: x, ports: ["2525:auto"]}}
  web: {{{caller}: x, environment: {variables}}}
""")
    web = container(moved(file, {"FROM_SHELL_HOST": "example.com"}), "web")
    assert dict(entry.split("=") for entry in web.env)[next(iter(variables))] == port


@pytest.mark.parametrize(("port", "url"), [(5432, "postgres://localhost:100/x"), (5433, "postgres://localhost/x")])
def test_a_url_gets_no_port_if_pgport_names_another_server(port: int, url: str) -> None:
    file = read(f"""
services:
  db: {{image: x, ports: ["5432:5432"]}}
  web: {{command: x, environment: {{URL: "postgres://localhost/x", PGPORT: {port}}}}}
""")
    assert f"URL={url}" in container(moved(file), "web").env


def test_a_udp_port_is_followed_and_keeps_the_same_number_as_its_tcp_port() -> None:
    file = read("""
services:
  dns: {image: x, ports: ["5353:53/udp", "5353:53", "8125:8125/udp"]}
  web: {command: [serve, "localhost:5353", "udp://localhost:8125"]}
""")
    assert [port.published_port for port in moved(file).services["dns"].endpoint_spec.ports] == [100, 100, 200]
    assert container(moved(file), "web").args == ("serve", "localhost:100", "udp://localhost:200")


def test_a_container_follows_only_the_ports_that_it_reaches_through_this_machine() -> None:
    file = read("""
services:
  db: {image: x, ports: ["5432:5432"]}
  api: {command: x, ports: ["8000:auto"]}
  web: {image: x, command: ["db:5432", "localhost:5432", "host.docker.internal:5432", "api:8000"]}
""")
    web = container(moved(file, {"URL": "api:8000"}), "web")
    assert web.args == ("db:5432", "localhost:5432", "host.docker.internal:100", "api:200")
    assert web.env == ()


@pytest.mark.parametrize(
    ("service", "test"),
    [
        ("command: x, ports: ['8080:auto'], healthcheck: {tcp: 8080}", ("TCP", "100")),
        (
            "command: x, ports: ['8080:auto'], healthcheck: {test: 'get localhost:8080'}",
            ("CMD-SHELL", "get localhost:100"),
        ),
        (
            "image: x, ports: ['8080:80'], healthcheck: {http: 'http://localhost:8080/'}",
            ("HTTP", "http://localhost:100/"),
        ),
        ("image: x, ports: ['80:80'], healthcheck: {tcp: 80}", ("TCP", "80")),
        ("image: x, ports: ['80:80'], healthcheck: {test: 'get localhost:80'}", ("CMD-SHELL", "get localhost:80")),
    ],
)
def test_a_health_check_follows_a_published_port(service: str, test: tuple[str, ...]) -> None:
    check = container(moved(read(f"services: {{web: {{{service}}}}}")), "web").healthcheck
    assert check is not None
    assert check.test == test


VOLUMES = """
services:
  db: {image: x, volumes: ["own:/own", "named:/named", "outside:/outside", "./here:/here"]}
  process: {command: x, volumes: ["other:/other"]}
volumes: {own: {}, named: {name: precious}, outside: {external: true}, other: {name: elsewhere}}
"""


def test_external_and_named_volumes_of_containers_must_each_be_allowed() -> None:
    with pytest.raises(CommandFailed, match=r"allow_volumes=\['outside', 'precious'\]$"):
        isolate_project(read(VOLUMES), Path("/shop"), ())
    with pytest.raises(CommandFailed, match=r"`name`: precious; .*allow_volumes=\['outside', 'precious'\]$"):
        isolate_project(read(VOLUMES), Path("/shop"), ["outside"])
    labelled = read(VOLUMES.replace("image: x,", "image: x, labels: {swarmtui.tested-project: shop},"))
    assert isolate_project(read(VOLUMES), Path("/shop"), ["outside", "precious"]).services == labelled.services


def test_only_an_external_network_keeps_its_name() -> None:
    file = read("""
services: {db: {image: x, networks: [back, proxy]}}
networks: {back: {name: backend}, proxy: {external: true}}
""")
    networks = container(isolate_project(file, Path("/shop"), ()), "db").networks
    assert {one.network.key: one.network.name for one in networks} == {"back": "", "proxy": "proxy"}


def test_variables_that_lead_to_the_callers_volumes_are_not_inherited() -> None:
    kept = {"COLOR": "red", "PATH": "/v/data/bin", "SWARMTUI_VOLUME_WORK": "/v/work", "PYTHONPATH": "/v/work/shop"}
    omitted = {"SWARMTUI_VOLUME_DATA": "/v/data", "DB": "sqlite:////v/data/db"}
    assert without_volume_paths(kept | omitted, Path("/v/work/shop")) == kept


@pytest.mark.parametrize(
    ("kind", "variables", "ports"),
    [
        ("command", "DB: 'host=localhost,localhost port=8080,5432 password=sesame'", [5432]),
        ("command", "DB: '-p 5432'", [5432]),
        ("command", "DB: 'localhost:5432', OTHER: 'example.com:5432'", []),
        ("command", "DB_HOST: example.com, DB_PORT: 5432", []),
        ("command", "DB: '15432 1.5432 /run/5432/x', PORT: 8080", []),
        ("image", "DB: 'host=db port=5432'", []),
        ("image", "DB: '-h host.docker.internal -p 5432'", [5432]),
    ],
)
def test_an_old_port_that_is_left_in_a_variable_is_reported(kind: str, variables: str, ports: list[int]) -> None:
    file = read(PORTS + f"  app: {{{kind}: x, environment: {{{variables}}}}}")
    warnings = describe_old_ports_left(moved(file), choose_table(file.services.values(), lambda count: 100), {})
    assert list(warnings.values()) == ports
    assert all("app still has 5432 in DB;" in text and "sesame" not in text for text in warnings)


@pytest.mark.parametrize(
    ("kind", "variables", "ports"),
    [
        ("command", "DB: 'postgresql://ann:1234@localhost:5433/shop'", [5433]),
        ("command", "DB: 'postgresql+psycopg://ann:1234@LOCALHOST/shop'", [5432]),
        ("command", "DB: 'redis://localhost', OTHER: 'redis://[::1]:7000,127.0.0.1:7001'", [6379, 7000, 7001]),
        ("command", "DB: 'host=localhost port=5433'", [5433]),
        ("command", "DB_PORT: 5433", [5433]),
        ("command", "DB_HOST: example.com, DB_PORT: 5433", []),
        ("command", "DB: 'redis://localhost:secret@example.com/0', PORT: 80, X: 'localhost:99999'", []),
        ("command", "DB: 'redis://localhost.example.com', SITE: 'http://localhost/'", []),
        ("image", "DB: 'redis://localhost:6379', DB_PORT: 5433", []),
        ("image", "DB: 'redis://host.docker.internal'", [6379]),
    ],
)
def test_local_addresses_are_found_in_variables(kind: str, variables: str, ports: list[int]) -> None:
    file = read(f"services: {{app: {{{kind}: x, environment: {{{variables}}}}}}}")
    assert list(dict(settings_with_local_ports(file.services["app"], {}))) == ports


def test_an_inherited_address_counts_unless_the_service_overrides_it() -> None:
    file = read("services: {app: {command: x --cache localhost:3, environment: {DB: ''}}}")
    inherited = {"DB": "localhost:1", "QUEUE": "localhost:2"}
    assert dict(settings_with_local_ports(file.services["app"], inherited)) == {2: "QUEUE", 3: "the command"}

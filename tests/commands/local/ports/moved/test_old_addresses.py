"""With new ports, only what is certainly an address is changed, and whatever else may be one is named."""

import itertools
import json
from collections.abc import Mapping

import pytest

from swarmtui.commands.local.ports.moved.apply import with_moved_ports
from swarmtui.commands.local.ports.moved.choose import choose_table
from swarmtui.commands.local.ports.moved.old_addresses import (
    describe_old_addresses,
    describe_typed_ports,
    find_old_addresses,
)
from tests.commands.local.temporary.projects import read

OTHERS = {  # they move to 100, 200 and 300
    "db": {"image": "x", "ports": ["5432:5432"]},
    "proxy": {"image": "x", "ports": ["80:8080"]},
    "api": {"command": "x", "ports": ["8000:auto"]},
}


class Moved:
    """The service `app` in a project with new ports."""

    def __init__(self, app: Mapping[str, object], dot_env: Mapping[str, str] = {}) -> None:
        file = read(json.dumps({"services": {**OTHERS, "app": app}}).replace("$", "$$"))
        numbers = itertools.count(100, 100)
        self.table = choose_table(file.services.values(), lambda count: next(numbers))
        services = with_moved_ports(file, self.table, dot_env).services
        self.task = services["app"].task_template
        self.found = list(
            find_old_addresses(services["app"], self.table, dot_env, services.values(), file.builds.get("app"))
        )
        self.named = sorted({unmoved.setting for unmoved in self.found})
        self.variables = self.table.with_new_variables(self.task, dot_env)
        self.variables |= dict(entry.split("=", 1) for entry in self.task.container_spec.env)


def variables_of(text: str) -> dict[str, str]:
    return dict(entry.split("=", 1) for entry in text.split(" | "))


@pytest.mark.parametrize(
    ("written", "outcome"),
    [
        ("PGPORT=5432", "moved"),
        ("MYSQLPORT=5432", "moved"),
        ("NGINXPORT=5432", "moved"),
        ("EXPORT_PORT=5432", "moved"),
        ("MAX_ROWS_PER_EXPORT=5432", "named"),
        ("REPORT=5432", "named"),
        ("DB_PORT=5432 | DB_ADDRESS=warehouse.example.com", "named"),
        ("DB_PORT=5432 | DB_ADDRESS=warehouse", "named"),
        ("DB_PORT=5432 | DB_ADDRESS=192.0.2.1", "named"),
        ("DB_PORT=5432 | DB_ADDR=2001:db8::1", "named"),
        ("DB_PORT=5432 | DB_ADDRESS=warehouse | DB_HOST=localhost", "moved"),
        ("DB_PORT=5432 | DB_ADDRESS=localhost", "moved"),
        ("DB_PORT=5432 | DB_ADDRESS=localhost.localdomain", "named"),
        ("DB_PORT=5432 | DB_ADDRESS=localhost.localdomain | DB_HOST=example.com", "silent"),
        ("DB_PORT=5433 | DB_ADDRESS=localhost.localdomain", "silent"),
        ("DB_PORT=5432 | DB_ADDRESS=::", "moved"),
        ("DB_PORT=5432 | DB_ADDRESS=db", "moved"),
        ("DB_PORT=5432 | DB_ADDRESS=ann@example.com", "moved"),
        ("DB_PORT=5432 | DB_ADDRESS=https://example.com", "moved"),
        ("DB_PORT=5432 | DB_HOST=db.localhost", "moved"),
        ("DB_PORT=5432 | DB_HOST=example.com", "silent"),
        ("DB_PORT=5432 | DB_HOST=127.0.0.2", "named"),
        ("PGPORT=5432 | PGHOST=/run/postgresql", "named"),
        ("URL=http://App.Localhost:5432/v1", "moved"),
        ("URL=http://a.b.localhost.:5432", "moved"),
        ("URL=http://notlocalhost:5432", "silent"),
        ("URL=http://localhost.example.com:5432", "silent"),
        ("URL=host.docker.internal:5432", "named"),
        ("URL=localhost%3A5432", "named"),
        ("DSN=host=example.com port=5432", "silent"),
        ("DSN=dbname=shop port=5432", "named"),
        ('JSON={"host":"localhost","port":5432}', "named"),
        ("DB_PORT=5432 is the default", "named"),
        ("URL=nats://localhost", "named"),
        ("URL=rediss://:sesame@127.0.0.1/0", "named"),
        ("URL=nats://localhost:4222", "silent"),
        ("URL=nats://example.com", "silent"),
        ("URL=redis://localhost", "silent"),  # its usual port is not the project's
        ("URL=http://localhost/", "named"),
        ("URL=https://localhost/", "silent"),
        ("URL=file://localhost/tmp", "silent"),
    ],
)
@pytest.mark.parametrize("is_inherited", [False, True])
def test_a_variable_of_a_process(written: str, outcome: str, is_inherited: bool) -> None:
    variables = variables_of(written)
    moved = Moved({"command": "x"}, variables) if is_inherited else Moved({"command": "x", "environment": variables})
    name = next(iter(variables))
    assert moved.variables[name] == (variables[name].replace("5432", "100") if outcome == "moved" else variables[name])
    assert moved.named == ([name] if outcome == "named" else [])


@pytest.mark.parametrize(
    ("line", "changed", "is_named"),
    [
        ("DB_PORT=5432 serve", "DB_PORT=100 serve", False),
        ("DB_HOST=localhost DB_PORT=5432 serve", "DB_HOST=localhost DB_PORT=100 serve", False),
        ("cd x && export PGPORT='5432'; serve", "cd x && export PGPORT=100; serve", False),
        ("sh -c 'A=\"b c\" API_PORT=8000 serve'", "sh -c 'A=\"b c\" API_PORT=300 serve'", False),
        ("DB_PORT=5432 DB_HOST='example.com' serve", "", False),
        ("FAR_PORT=5432 serve", "", False),
        ("DB_ADDR=localhost.localdomain DB_PORT=5432 serve", "", True),
        ("FAR_HOST=localhost FAR_PORT=5432 serve", "FAR_HOST=localhost FAR_PORT=100 serve", False),
        (
            "PGHOST=far PGPORT=5432 dump | PGHOST=::1 PGPORT=5432 load",
            "PGHOST=far PGPORT=5432 dump | PGHOST=::1 PGPORT=100 load",
            False,
        ),
        ("PGHOST=far dump; PGPORT=5432 load", "", True),
        ("DB_HOST=$OTHER DB_PORT=5432 serve", "", True),
        ("ROWS_PER_REPORT=5432 serve", "", True),
        ("DB_PORT=54321 serve", "", False),
        ("serve --host localhost --port 5432", "", True),
        ("serve -p5432", "", True),
        ("serve --port ${DB:-5432}", "", True),
        ("serve $HOST:5432", "", True),
        ("serve --bind :8000", "", True),
        ("serve nats://localhost", "", True),
        ("serve example.com:5432 v1.5432 /srv/5432/x", "", False),
    ],
)
def test_a_shells_line(line: str, changed: str, is_named: bool) -> None:
    moved = Moved({"command": ["sh", "-c", line]}, {"FAR_HOST": "example.com"})
    assert moved.task.container_spec.args[-1] == (changed or line)
    assert moved.named == (["the command"] if is_named else [])


@pytest.mark.parametrize(
    ("line", "port", "named"),
    [
        ("DB_HOST=localhost serve --fast", "100", []),
        ("DB_HOST=example.com serve", "5432", []),
        ("DB_HOST=example.com dump && load", "5432", ["DB_PORT"]),
    ],
)
def test_a_line_can_set_the_host_of_an_inherited_port(line: str, port: str, named: list[str]) -> None:
    moved = Moved({"command": ["sh", "-c", line]}, {"DB_PORT": "5432"})
    assert (moved.variables["DB_PORT"], moved.named) == (port, named)


@pytest.mark.parametrize(
    "line",
    [
        "export DB_HOST=${DB_HOST:-localhost}; serve",
        'echo "using DB_HOST=$DB_HOST PGPORT=$PGPORT"; serve',
        'docker run -e DB_HOST="$DB_HOST" -e DB_PORT="$DB_PORT" --network host app',
        "DEBUG=1 DB_HOST=$PGHOST serve",
        "cd app && DB_HOST=example.com DB_PORT=5432 dump && serve",
    ],
)
@pytest.mark.parametrize("is_inherited", [False, True])
def test_a_later_assignment_in_a_line_keeps_no_variable_from_moving(line: str, is_inherited: bool) -> None:
    variables = {"DB_HOST": "localhost", "DB_PORT": "5432", "URL": "postgres://localhost/shop"}
    app = {"command": ["sh", "-c", line]}
    moved = Moved(app, variables) if is_inherited else Moved({**app, "environment": variables})
    assert moved.variables["DB_PORT"] == "100"
    assert moved.variables["URL"] == "postgres://localhost:100/shop"


def test_only_the_health_check_of_a_process_is_named() -> None:
    check = {"test": "pg_isready -p 5432 && get localhost:80"}
    assert Moved({"command": "x", "healthcheck": check}).named == ["the health check"]
    assert Moved({"image": "x", "healthcheck": check}).named == []


@pytest.mark.parametrize(
    ("written", "is_named"),
    [
        ("ADVERTISED=PLAINTEXT://localhost:9092", True),
        ("ADVERTISED=127.0.0.1:9092", True),
        ("LISTENERS=PLAINTEXT://0.0.0.0:9092,OTHER://:9092", False),
        ("OWN_PORT=9092", False),
        ("PUBLIC_URL=http://shop.localhost", True),
        ("PUBLIC_PORT=80", True),  # no container listens there
        ("PGPORT=5432", False),
        ("PGPORT=5432 | PGHOST=db", False),
        ("URL=postgres://db:5432", False),
        ("OPTIONS=-p 5432 | SERVER=host.docker.internal", True),
        ("OPTIONS=-p 5432 | OTHER=host.docker.internal:11434", False),
        ("URL=nats://localhost", False),
        ("URL=nats://host.docker.internal", True),
    ],
)
def test_a_variable_of_a_container_stays(written: str, is_named: bool) -> None:
    variables = variables_of(written)
    moved = Moved({"image": "x", "environment": variables, "ports": ["9092:9092"]})
    assert moved.variables == variables
    assert moved.named == ([next(iter(variables))] if is_named else [])


def test_the_address_that_a_broker_advertises_is_named_without_its_value() -> None:
    moved = Moved({"image": "x", "command": "start --advertise sesame://localhost:9092", "ports": ["9092:9092"]})
    assert list(describe_old_addresses(moved.found)) == [
        "app has a new port instead of 9092, but app still has 9092 in the command; it cannot be changed there, "
        "so a client on this machine that uses it does not reach this checkout's app"
    ]


@pytest.mark.parametrize(
    ("written", "is_named"),
    [
        ("API=http://localhost:8000", True),
        ("API=http://host.docker.internal:8000", True),
        ("API=nats://localhost", True),
        ("DB_PORT=5432", True),
        ("DB_PORT=5432 | DB_HOST=db", False),
        ("API=https://example.com:8000", False),
        ("OWN_PORT=3000", False),
    ],
)
def test_a_build_argument(written: str, is_named: bool) -> None:
    arguments = variables_of(written)
    moved = Moved({"build": {"context": ".", "args": arguments}, "ports": ["3000:3000"]})
    assert moved.named == ([f"the build argument {next(iter(arguments))}"] if is_named else [])


def test_the_lines_of_a_procfile_share_the_warning_about_a_variable() -> None:
    file = read("web: serve\nworker: work\n", "Procfile")
    table = choose_table(file.services.values(), lambda count: 100)
    services = with_moved_ports(file, table, {}).services.values()
    dot_env = {"OPTIONS": "-p 5000 sesame", "QUEUE": "nats://sesame@localhost"}
    warnings = describe_old_addresses(
        found for spec in services for found in find_old_addresses(spec, table, dot_env, services)
    )
    assert [text.partition(";")[0] for text in warnings] == [
        "web has a new port instead of 5000, but web and worker still have 5000 in OPTIONS",
        "web and worker have a URL of this machine without a port in QUEUE, which cannot follow a new port",
    ]
    assert "sesame" not in "".join(warnings)


@pytest.mark.parametrize(
    ("typed", "is_named"),
    [("get db://localhost:5432", True), ("psql -p 5432", True), ("get example.com:5432 localhost:100", False)],
)
def test_a_typed_command(typed: str, is_named: bool) -> None:
    moved = Moved({"command": "x"})
    expected = ["the command has port 5432, but db is at 100 in this checkout"] if is_named else []
    assert describe_typed_ports(moved.table, moved.task, typed.split()) == expected


def in_container(**keys: object) -> Moved:
    return Moved({"image": "x", **keys})


@pytest.mark.parametrize("key", ["pre_start", "post_start", "pre_stop"])
@pytest.mark.parametrize(
    ("host_of_service", "own_host", "port_of_service", "own_port"),
    [("example.com", "localhost", "5432", "100"), ("localhost", "example.com", "100", "5432")],
)
def test_an_inherited_port_follows_the_host_of_a_step_or_hook(
    key: str, host_of_service: str, own_host: str, port_of_service: str, own_port: str
) -> None:
    hooks = {key: [{"command": "x", "environment": {"DB_HOST": own_host}}]}
    moved = in_container(network_mode="host", environment={"DB_HOST": host_of_service, "DB_PORT": "5432"}, **hooks)
    assert moved.variables["DB_PORT"] == port_of_service
    assert getattr(moved.task.container_spec, key)[0].env == (f"DB_HOST={own_host}", f"DB_PORT={own_port}")
    assert moved.named == []


@pytest.mark.parametrize(
    ("key", "command", "is_named"),
    [
        ("post_start", "curl localhost:8000/warm", False),
        ("post_start", "warm --port 8000", False),
        ("post_start", "psql -h host.docker.internal -p 5432", True),
        ("pre_start", "psql -h db -p 5432", False),
        ("pre_start", "install --url http://localhost:8000", True),
    ],
)
def test_a_hook_that_calls_its_own_container_is_not_named(key: str, command: str, is_named: bool) -> None:
    assert in_container(**{key: [{"command": command}]}).named == [f"the command of {key}[0]"] * is_named

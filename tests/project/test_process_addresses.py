"""The addresses at which a process reaches the project's other services."""

import json
from pathlib import Path

import pytest

from swarmtui.objects.moved_ports.table import MovedPort, with_new_addresses
from swarmtui.objects.programs import main_program
from swarmtui.objects.service_calls import PRIVATE_HOST, CallKind, find_unsafe_call, is_private
from swarmtui.project.hosts_file import is_loopback_name
from swarmtui.project.process_addresses import with_process_addresses
from tests.objects.project_files import project

OTHERS = {
    "db": {"image": "postgres:16"},
    "postgres": {"image": "postgres:16"},
    "cache": {"image": "redis", "expose": [7000]},
    "api": {"command": "serve", "ports": ["8000:8000"]},
    "worker": {"command": "work"},
}


def rewritten(variables, directory="/shop", mapped=(), command="serve", dot_env={}, needs=(), **others):  # noqa: B006
    web = {"command": command, "environment": variables, "depends_on": needs}
    file = project(json.dumps({"services": {**OTHERS, **others, "web": web}}))
    return with_process_addresses(file.services, Path(directory), dot_env, mapped.__contains__)


def private_addresses(services):
    """Name each added port as `db_5432`."""
    return {
        f"{name}_{port.target_port}": f"127.0.0.1:{port.published_port}"
        for name, spec in services.items()
        for port in spec.endpoint_spec.ports
        if is_private(port)
    }


def container_of(services):
    return services["web"].task_template.container_spec


@pytest.mark.parametrize(
    ("name", "value", "expected"),
    [
        ("DB", "postgres://ann:p@ss@db/shop", "postgres://ann:p@ss@{db_5432}/shop"),
        ("DB", "postgresql+psycopg://db:db@db:5433/db", "postgresql+psycopg://db:db@{db_5433}/db"),
        ("DB", "jdbc:postgresql://db:5432/shop", "jdbc:postgresql://{db_5432}/shop"),
        ("DB", "postgres://postgres:1234@postgres/x", "postgres://postgres:1234@{postgres_5432}/x"),
        ("CACHE", "redis://cache", "redis://{cache_6379}"),
        ("CACHE", "cache:7000", "{cache_7000}"),
        ("CACHE_ADDR", "cache:1234", "{cache_1234}"),
        ("BOTH", "db:5432,cache:6379", "{db_5432},{cache_6379}"),
        ("API", "http://api:8000/v1", "http://127.0.0.1:8000/v1"),
    ],
)
def test_an_address_is_rewritten(name, value, expected):
    services = rewritten({name: value})
    assert main_program(container_of(services)).variables[name] == expected.format(**private_addresses(services))
    assert find_unsafe_call(container_of(services), lambda port: True) is None


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("IMAGE", "postgres:16"),
        ("IMAGE_URL", "library/postgres:5432"),
        ("POSTGRES_USER", "postgres"),
        ("OWNER", "db:1000"),
        ("URL", "postgres://db.example.com:5432/db"),
        ("URL", "db://db:123@localhost/db"),
        ("URL", "sqlite:///db"),
        ("URL", "http://web:8000"),
        ("DB_HOST", "/run/db"),
        ("HOST_KIND", "db"),
    ],
)
def test_other_text_changes_nothing(name, value):
    services = {**OTHERS, "web": {"command": "serve", "environment": {name: value}}}
    assert rewritten({name: value}) == project(json.dumps({"services": services})).services


def test_a_host_and_its_port_change_together_and_so_does_the_command():
    services = rewritten({"DB_HOST": "db", "DB_PORT": 5432}, command="serve --cache redis://cache:6379/0")
    program = main_program(container_of(services))
    addresses = private_addresses(services)
    assert program.variables == {"DB_HOST": PRIVATE_HOST, "DB_PORT": addresses["db_5432"].partition(":")[2]}
    assert f"redis://{addresses['cache_6379']}/0" in " ".join(program.words)


PAIR = {"DB_HOST": "db", "DB_PORT": "5432"}
URL = {"DB": "postgres://db/shop"}


@pytest.mark.parametrize(
    ("ports", "variables", "expected"),
    [
        (["5432:5432"], URL, {"DB": "postgres://127.0.0.1:5432/shop"}),
        (["15432:5432"], URL, {"DB": "postgres://127.0.0.1:15432/shop"}),
        (["127.0.0.1:15432:5432"], URL, {"DB": "postgres://127.0.0.1:15432/shop"}),
        (["5432:5432"], PAIR, {"DB_HOST": "127.0.0.1", "DB_PORT": "5432"}),
        (["15432:5432"], PAIR, {"DB_HOST": PRIVATE_HOST, "DB_PORT": "15432"}),
        (["15432:5432/udp"], PAIR, {"DB_HOST": "127.0.0.1", "DB_PORT": "15432"}),
        (["15432:5432"], {"DSN": "host=db port=5432 user=db"}, {"DSN": "host=127.0.0.1 port=15432 user=db"}),
        (["15432:5432"], {"DSN": "Server=db;Port=5432;Uid=db"}, {"DSN": "Server=127.0.0.1;Port=15432;Uid=db"}),
        (["15432:5432"], {"DB": "postgres://shop-db/shop"}, {"DB": "postgres://127.0.0.1:15432/shop"}),
        (["15432:5432"], {"DB": "postgres://alias/shop"}, {"DB": "postgres://127.0.0.1:15432/shop"}),
    ],
)
@pytest.mark.parametrize("is_in_dot_env", [False, True])
def test_a_published_port_is_used_and_leaves_the_container_as_it_is(ports, variables, expected, is_in_dot_env):
    db = {"image": "x", "ports": ports, "container_name": "shop-db", "networks": {"default": {"aliases": ["alias"]}}}
    services = rewritten({}, dot_env=variables, db=db) if is_in_dot_env else rewritten(variables, db=db)
    assert main_program(container_of(services)).variables == expected
    assert services["db"] == rewritten({}, db=db)["db"]


@pytest.mark.parametrize(("ports", "variables"), [(["5432"], URL), (["0.0.0.0:15432:5432"], PAIR)])
def test_a_port_that_would_not_serve_gets_a_private_one_beside_it(ports, variables):
    assert set(private_addresses(rewritten(variables, db={"image": "x", "ports": ports}))) == {"db_5432"}


def test_dot_env_gives_a_port_only_to_a_dependency_and_never_overrides_the_file():
    dot_env = {**URL, "OTHER": "value"}
    assert rewritten({}, dot_env=dot_env) == rewritten({})
    services = rewritten({}, dot_env=dot_env, needs=["db"])
    assert container_of(services).env == (f"DB=postgres://{private_addresses(services)['db_5432']}/shop",)
    assert container_of(rewritten({"DB": "sqlite://"}, dot_env=dot_env, needs=["db"])).env == ("DB=sqlite://",)


@pytest.mark.parametrize("published", [5432, 15432])
def test_a_name_of_the_hosts_file_stays_and_gets_this_clusters_port(published):
    services = rewritten({**URL, **PAIR}, mapped=["db"], db={"image": "x", "ports": [f"{published}:5432"]})
    expected = {"DB": f"postgres://db:{published}/shop", "DB_HOST": "db", "DB_PORT": str(published)}
    assert main_program(container_of(services)).variables == expected


def test_a_udp_port_of_a_process_is_at_its_own_number():
    services = rewritten(PAIR, db={"command": "statsd", "ports": ["5432:5432/udp"]})
    assert main_program(container_of(services)).variables == {"DB_HOST": "127.0.0.1", "DB_PORT": "5432"}


def test_a_host_leaves_127_0_0_1_when_its_port_moves_later():
    web = rewritten(PAIR, db={"image": "x", "ports": ["5432:5432"]})["web"]
    moved = with_new_addresses(web, [MovedPort("db", 5432, 14000, is_container=True)], {})
    assert moved.task_template.container_spec.env == (f"DB_HOST={PRIVATE_HOST}", "DB_PORT=14000")


@pytest.mark.parametrize("command", ["serve --port $$PORT", ["serve", "--port", "$${PORT}"], "serve --port $PORT"])
def test_a_moved_service_gets_its_port_also_in_the_form_that_compose_accepts_quietly(command):
    web = {"image": "app", "ports": ["8000:8000"], "x-swarmtui": {"command": command}}
    services = project(json.dumps({"services": {"web": web}})).services
    assert container_of(services).args == ("serve", "--port", "{{.Task.Port}}")


def test_a_container_keeps_its_addresses():
    services = rewritten({}, other={"image": "app", "environment": {"DB": "postgres://db/shop"}})
    assert services["other"].task_template.container_spec.env == ("DB=postgres://db/shop",)
    assert not private_addresses(services)


def test_the_port_depends_on_the_checkout_and_not_on_the_caller():
    variables = {"DB": "postgres://db/shop"}
    addresses = private_addresses(rewritten(variables))
    assert private_addresses(rewritten(variables, worker={"command": "work", "environment": variables})) == addresses
    assert private_addresses(rewritten(variables, directory="/other")) != addresses


def test_a_called_container_becomes_an_optional_dependency_unless_that_makes_a_cycle():
    variables = {"DB": "postgres://db/shop", "PROXY": "http://proxy", "API": "http://api:8000"}
    services = rewritten(variables, proxy={"image": "nginx", "depends_on": ["web"]})
    assert [(entry.service, entry.required) for entry in services["web"].depends_on] == [("db", False)]
    assert set(private_addresses(services)) == {"db_5432", "proxy_80"}


@pytest.mark.parametrize(
    ("variables", "more", "listening", "expected"),
    [
        ({"DB_HOST": "db"}, {"needs": ["db"]}, (), (CallKind.NO_PORT, 5432)),
        ({"DB_HOST": "db"}, {"needs": ["cache"]}, (), None),
        ({"PGHOST": "cache"}, {"needs": ["cache"]}, (), (CallKind.NO_PORT, 7000)),
        ({"DSN": "host=db dbname=shop"}, {"needs": ["db"]}, (), (CallKind.NO_PORT, 5432)),
        ({"DB_HOST": "db"}, {"mapped": ["db"], "needs": ["db"]}, (), None),
        ({}, {"dot_env": {"URL": "http://worker:9000"}}, (), None),
        ({}, {"dot_env": {"URL": "http://worker:9000"}, "needs": ["worker"]}, (), (CallKind.UNDECLARED_PORT, 9000)),
        ({"URL": "http://worker:9000"}, {}, (), (CallKind.UNDECLARED_PORT, 9000)),
        ({"URL": "http://worker:9000"}, {"worker": {"command": "work", "ports": ["9000"]}}, (), None),
        ({"DB_HOST": "db", "DB_PORT": 5432}, {}, (5432,), (CallKind.PORT_MOVED, 5432)),
        ({"DB_HOST": "db", "DB_PORT": 5432}, {}, (5433,), None),
        ({"DB_HOST": "db", "DB_PORT": 5432}, {"db": {"image": "x", "ports": ["0.0.0.0:5432:5432"]}}, (5432,), None),
    ],
)
def test_a_call_that_leads_nowhere_or_elsewhere_is_unsafe(variables, more, listening, expected):
    call = find_unsafe_call(container_of(rewritten(variables, **more)), listening.__contains__)
    assert (call and (call.kind, call.port)) == expected


def test_only_a_loopback_line_of_the_hosts_file_counts(tmp_path):
    hosts = tmp_path / "hosts"
    assert not is_loopback_name("db", hosts)
    hosts.write_text("127.0.0.1\tlocalhost DB # cache\n::1 queue\n10.0.0.5 remote\n")
    assert [name for name in ("db", "cache", "queue", "remote") if is_loopback_name(name, hosts)] == ["db", "queue"]


@pytest.mark.parametrize("network_mode", ["service:cache", "none"])
def test_a_container_without_a_network_of_its_own_is_left_as_it_is(network_mode):
    services = rewritten({"DB": "postgres://db/shop"}, db={"image": "postgres", "network_mode": network_mode})
    assert container_of(services).env == ("DB=postgres://db/shop",)
    assert find_unsafe_call(container_of(services), lambda port: True) is None

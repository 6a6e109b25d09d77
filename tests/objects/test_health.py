"""Parsing and validating `healthcheck` and `depends_on` in a cluster file."""

import pytest

from swarmtui.objects.specs import Dependency, HealthConfig, ServiceSpec
from swarmtui.objects.states import DependencyCondition, RestartCondition
from swarmtui.project.cluster_file import InvalidClusterFile, parse_cluster_file

STARTED, HEALTHY, COMPLETED = DependencyCondition
DB = '[services.db]\ncommand = "postgres"\n'


def services(text: str) -> dict[str, ServiceSpec]:
    return dict(parse_cluster_file(text, environment={}, name="x").services)


def health(body: str) -> HealthConfig | None:
    text = f'[services.web]\ncommand = "app"\nports = ["8080:auto"]\nhealthcheck = {body}\n'
    return services(text)["web"].task_template.container_spec.healthcheck


def refusal(text: str) -> str:
    with pytest.raises(InvalidClusterFile) as refused:
        services(text)
    return str(refused.value)


@pytest.mark.parametrize(
    ("body", "test"),
    [
        ('{ test = "curl -f localhost" }', ("CMD-SHELL", "curl -f localhost")),
        ('{ test = ["CMD", "pg_isready", "-q"] }', ("CMD", "pg_isready", "-q")),
        ('{ test = ["CMD-SHELL", "redis-cli ping"] }', ("CMD-SHELL", "redis-cli ping")),
        ('{ test = ["NONE"] }', ("NONE",)),
        ("{ disable = true }", ("NONE",)),
        ('{ http = "/health?deep=1" }', ("HTTP", "/health?deep=1")),
        ('{ http = "http://localhost:9200/" }', ("HTTP", "http://localhost:9200/")),
        ("{ tcp = true }", ("TCP",)),
        ('{ tcp = "5432" }', ("TCP", "5432")),
        ('{ tcp = "{{add 4999 .Task.Slot}}" }', ("TCP", "{{add 4999 .Task.Slot}}")),
        ('{ http = "http://localhost:{{ .Task.Port }}/" }', ("HTTP", "http://localhost:{{ .Task.Port }}/")),
        ('{ http = "/{{ .Service.Name }}" }', ("HTTP", "/{{ .Service.Name }}")),
        ('{ output = "ready to accept connections" }', ("OUTPUT", "ready to accept connections")),
    ],
)
def test_each_health_check_syntax_is_parsed(body: str, test: tuple[str, ...]) -> None:
    found = health(body)
    assert found is not None
    assert found.test == test


def test_health_check_timings_are_parsed() -> None:
    times = 'interval = "5s", timeout = "1s", retries = 5, start_period = "1m", start_interval = "500ms"'
    assert health(f"{{ tcp = true, {times} }}") == HealthConfig(
        ("TCP",), 5_000_000_000, 1_000_000_000, 5, 60_000_000_000, 500_000_000
    )


@pytest.mark.parametrize(
    ("body", "message"),
    [
        ("{}", "has no test"),
        ('{ tcp = true, http = "/" }', "has http and tcp; keep one"),
        ('{ test = ["curl", "x"] }', "must begin with CMD, CMD-SHELL or NONE, not 'curl'"),
        ('{ test = ["CMD"] }', "has no command"),
        ('{ http = "https://localhost/" }', "unsupported URL"),
        ('{ http = "http://example.com/" }', "unsupported URL"),
        ('{ http = "health" }', "unsupported URL"),
        ('{ tcp = "{{.Task.Prot}}" }', "did you mean {{.Task.Port}}?"),
        ('{ tcp = "{{.Service.Name}}" }', "from 1 to 65535, not '{{.Service.Name}}'"),
        ('{ http = "http://{{.Node.Hostname}}/" }', "unsupported URL"),
        ("{ tcp = 70000 }", "from 1 to 65535"),
        ("{ tcp = false }", "omit it for no health check"),
        ('{ tcp = true, interval = "often" }', "services.web.healthcheck.interval: invalid duration 'often'"),
        ("{ tpc = true }", "did you mean tcp?"),
    ],
)
def test_an_invalid_health_check_is_rejected_with_a_hint(body: str, message: str) -> None:
    assert message in refusal(f'[services.web]\ncommand = "app"\nports = ["8080:auto"]\nhealthcheck = {body}\n')


def test_a_check_of_the_tasks_port_is_rejected_without_a_port() -> None:
    assert "the service has none; publish one with ports, or specify it" in refusal(
        f"{DB}healthcheck = {{ tcp = true }}\n"
    )
    assert "the service has none" in refusal(DB + 'healthcheck.http = "http://localhost:{{.Task.Port}}/"')
    services(f"{DB}healthcheck = {{ tcp = 5432 }}\n")
    services('[services.db]\ncommand = "postgres -p {{.Task.Port}}"\nhealthcheck = { tcp = true }\n')


def test_depends_on_accepts_a_list_or_a_table() -> None:
    web = '[services.web]\ncommand = "app"\n'
    assert services(f'{DB}{web}depends_on = ["db"]')["web"].depends_on == (Dependency("db"),)
    table = 'depends_on = { db = { condition = "service_healthy", restart = true, required = false } }'
    assert services(f"{DB}{web}{table}")["web"].depends_on == (Dependency("db", HEALTHY, required=False, restart=True),)
    short = 'depends_on.db.condition = "healthy"'
    assert services(f"{DB}{web}{short}")["web"].depends_on == (Dependency("db", HEALTHY),)


def test_a_service_that_must_complete_restarts_only_on_failure() -> None:
    found = services(
        '[services.migrate]\ncommand = "migrate"\n[services.web]\ncommand = "app"\n'
        'depends_on.migrate.condition = "service_completed_successfully"\n'
    )
    assert found["migrate"].task_template.restart_policy.condition is RestartCondition.ON_FAILURE
    assert found["web"].task_template.restart_policy.condition is RestartCondition.ANY


def test_unknown_services_and_cycles_are_reported_together() -> None:
    message = refusal(
        f'{DB}depends_on = ["web"]\n[services.web]\ncommand = "app"\ndepends_on = ["cache", "db"]\n'
        '[services.cash]\ncommand = "redis"\ndepends_on.nobody = { required = false }\n'
    )
    assert message.splitlines() == [
        "line 3: services.db.depends_on: dependency cycle: db -> web -> db",
        "line 6: services.web.depends_on: no such service: cache; did you mean cash? valid: db, web, cash",
    ]

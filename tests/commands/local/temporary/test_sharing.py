"""Which shared ports refuse a test, and which lines the refusal offers for a database."""

from pathlib import Path

import pytest

from swarmtui.client.start_protocol import StartRequest
from swarmtui.commands.local.temporary.sharing import Shared, SharedPort, TemporaryPlan, is_likely_used
from swarmtui.commands.local.temporary.sharing_text import describe_refusal
from swarmtui.project.cluster_file import parse_project
from swarmtui.project.file_text import FileText
from tests.commands.local.temporary.projects import create, read

FIXTURE = StartRequest(is_for_fixture=True)


def plan(directory: Path, services: str, **dot_env: str) -> TemporaryPlan:
    file = read(f"services: {{{services}}}")
    return TemporaryPlan(
        file=file,
        file_with_old_ports=file,
        paths=(directory / "compose.yaml",),
        directory=directory,
        dot_env=dot_env,
        replaced_ports={8000: "web", 5432: "db"},
        unstarted_ports={},
    )


@pytest.mark.parametrize(
    ("services", "dot_env", "port", "is_refused"),
    [
        ("web: {command: serve}", {}, 8000, False),
        ("web: {command: serve}", {"PORT": "8000"}, 8000, False),
        ("web: {command: 'serve localhost:8000'}", {}, 8000, False),
        ("web: {command: serve, healthcheck: {test: 'curl localhost:8000'}}", {}, 8000, False),
        ("web: {command: serve}", {"API_URL": "http://localhost:8000"}, 8000, False),
        ("web: {command: serve}, bot: {command: 'curl localhost:8000'}", {}, 8000, False),
        ("web: {command: serve}, bot: {command: crawl, depends_on: [web]}", {}, 8000, True),
        ("db: {command: serve}", {}, 5432, True),
    ],
)
def test_only_a_web_that_nothing_calls_is_exempt(tmp_path, services, dot_env, port, is_refused) -> None:
    assert is_likely_used(port, plan(tmp_path, services, **dot_env)) == is_refused


OWN = '{{.Volume "test-data"}}'


@pytest.mark.parametrize(
    ("web", "database", "variable", "mount"),
    [
        ("command: a", "db.sqlite3", f"DATABASE_PATH={OWN}/db.sqlite3", None),
        ("command: a, environment: [DB=./db.sqlite3]", "db.sqlite3", f"DB={OWN}/db.sqlite3", None),
        ("command: a, environment: ['DB=sqlite:///db.sqlite3']", "db.sqlite3", f"DB=sqlite:///{OWN}/db.sqlite3", None),
        ("command: a, environment: ['DB=file:db.sqlite3?a=b']", "db.sqlite3", f"DB=file:{OWN}/db.sqlite3?a=b", None),
        ("command: a, environment: [PGDATA=pg]", "pg", f"PGDATA={OWN}/pg", None),
        ("image: a, volumes: ['./pg:/data']", "pg", None, "/data"),
        (
            "image: a, volumes: [.:/a], environment: [DB=/a/a.sqlite]",
            "a.sqlite",
            "DB=/test-data/a.sqlite",
            "/test-data",
        ),
    ],
)
def test_the_suggested_file_leads_the_service_to_a_volume(tmp_path, web, database, variable, mount) -> None:
    create(tmp_path, "db.sqlite3", "a.sqlite", "pg/PG_VERSION")
    refusal = describe_refusal(Shared((), (database,)), FIXTURE, plan(tmp_path, f"web: {{{web}}}"))
    _, test_file, settings = refusal.split("\n\n")[:3]
    assert settings.strip() == "# pytest.ini\n[pytest]\nswarmtui_files = compose.yaml test.yaml"
    texts = [FileText("compose.yaml", f"services: {{web: {{{web}}}}}"), FileText("test.yaml", test_file)]
    container = parse_project(texts, environment={}, name="shop").services["web"].task_template.container_spec
    assert variable is None or variable in container.env
    assert mount is None or [one.type for one in container.mounts if one.target == mount] == ["volume"]
    assert ("have your code read" in refusal) == ("DATABASE_PATH" in str(variable))


def test_a_setting_is_printed_in_the_syntax_of_its_file(tmp_path) -> None:
    request = StartRequest(is_for_fixture=True, settings_file="pyproject.toml", accept_ports=(80,))
    shared = Shared((SharedPort(5432, "taken", is_declared=True, is_likely_used=True),), ())
    refusal = describe_refusal(shared, request, plan(tmp_path, "db: {command: a}"))
    assert refusal.endswith('[tool.pytest.ini_options]\nswarmtui_accept_ports = ["80", "5432"]')

"""Compose's `provider` services, which are left out, and its older name of `initial_sync`."""

import pytest

from swarmtui.project.cluster_file import InvalidClusterFile, parse_project
from swarmtui.project.compose.watch import watch_rules
from swarmtui.project.file_text import FileText


def read(*services: str):
    text = "services:\n" + "".join(f"  {service}\n" for service in services)
    return parse_project([FileText("compose.yaml", text)], environment={}, name="shop")


@pytest.mark.parametrize("depends_on", ["[db, cache]", "{db: {condition: service_healthy}, cache: {}}"])
def test_a_provider_service_is_left_out_with_a_warning(depends_on):
    file = read(
        f"web: {{image: nginx, depends_on: {depends_on}}}", "cache: {image: redis}", "db: {provider: {type: a}}"
    )
    assert list(file.services) == ["web", "cache"]
    assert [dependency.service for dependency in file.services["web"].depends_on] == ["cache"]
    [note] = file.notes
    assert note.startswith("db: ignored provider: the provider is not called")


@pytest.mark.parametrize("program", ["image: mysql", "x-swarmtui: {command: mysqld}"])
def test_a_provider_service_with_a_program_runs_that(program):
    file = read("web: {image: nginx, depends_on: [db]}", f"db: {{provider: {{type: a}}, {program}}}")
    assert [dependency.service for dependency in file.services["web"].depends_on] == ["db"]
    assert file.notes == ("db: ignored provider: the provider is not called",)


def test_a_project_of_provider_services_is_refused_for_that_reason():
    with pytest.raises(InvalidClusterFile, match="provider"):
        read("db: {provider: {type: a}}")


@pytest.mark.parametrize(
    ("keys", "is_synced"),
    [
        ("x-initialSync: true", True),
        ("x-initialSync: false", False),
        ("x-initialSync: false, initial_sync: true", True),
        ("x-initialSync: true, initial_sync: false", True),
        ("x-other: true", False),
    ],
)
def test_either_name_of_initial_sync_turns_it_on(keys, is_synced):
    file = read(f"web: {{image: nginx, develop: {{watch: [{{path: src, action: sync, target: /app, {keys}}}]}}}}")
    [rule] = watch_rules(file.tables)["web"]
    assert rule.initial_sync == is_synced

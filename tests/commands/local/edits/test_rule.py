"""The file says which services are the project's own programs."""

import pytest

from swarmtui.commands.local.edits.rule import own_programs
from swarmtui.project.cluster_file import parse_project
from swarmtui.project.file_text import FileText


def own(name: str, text: str) -> set[str]:
    return own_programs(parse_project([FileText(name, text)], environment={}, name="shop"))


@pytest.mark.parametrize(
    ("keys", "is_own"),
    [
        ("build: .", True),
        ("image: node, develop: {watch: [{path: src, action: restart}]}", True),
        ("command: ./serve, develop: {watch: [src]}", True),
        ("build: ., x-swarmtui: {command: ./serve}", True),
        ("""build: ., x-swarmtui: {command: './serve {{.Volume "uploads"}}'}""", True),
        ("image: shop/web, x-swarmtui: {command: ./serve}", True),
        ("image: node, volumes: ['.:/app'], x-swarmtui: {command: ./serve}", True),
        ("""image: redis, x-swarmtui: {command: 'redis-server --dir {{.Volume "redis"}}'}""", False),
        ("image: redis, x-swarmtui: {ports: ['6379:6379']}", False),
        ("image: node, volumes: ['.:/app']", False),
        ("command: ./serve", False),
        ("command: ./serve, develop: {watch: []}", False),
        ("command: ./serve, develop: {watch: src}", False),
    ],
)
def test_a_compose_service_is_one_if_the_file_ties_it_to_the_code(keys, is_own):
    assert own("compose.yaml", f"services: {{web: {{{keys}}}}}") == ({"web"} if is_own else set())


def test_only_web_is_one_in_a_procfile():
    assert own("Procfile", "web: ./serve\nworker: ./work --port $PORT\nredis: redis-server") == {"web"}

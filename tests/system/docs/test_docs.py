"""The manual matches the code: its commands, cluster file keys, examples and links."""

import ast
import re
from pathlib import Path
from string import Template

import pytest

from swarmtui.commands.framework import index
from swarmtui.commands.registry import GROUPS, REGISTRY
from swarmtui.project import cluster_file, cluster_nodes
from swarmtui.project.cluster_file import parse_cluster_file, parse_project
from swarmtui.project.compose import healthcheck
from swarmtui.project.compose import keys as compose_keys
from swarmtui.project.compose import watch as watching
from swarmtui.project.compose.container_options import CONTAINER_KEYS
from swarmtui.project.file_text import FileText
from tests.system.docs import tables
from tests.system.docs.commands_page import PAGE, page

ROOT = Path(__file__).parents[3]
PAGES = [ROOT / "README.md", ROOT / "tests/README.md", *sorted((ROOT / "docs").rglob("*.md"))]
KEYS = {
    ("cluster-file.md", "`[cluster]`"): cluster_file.CLUSTER_KEYS,
    ("cluster-file.md", "`[raft]`"): cluster_file.RAFT_KEYS,
    ("cluster-file.md", "`[nodes.NAME]`"): cluster_nodes.NODE_KEYS,
    ("services.md", "Keys"): {*compose_keys.SERVICE_KEYS, "build", "container_name"} - set(CONTAINER_KEYS),
    ("services.md", "`deploy`"): compose_keys.DEPLOY_KEYS,
}
FILE_AROUND_A_SETTING = """
x-rule: &rule {path: src, action: sync+exec, target: /src, exec: {command: reload}}
services:
  db: {image: db}
  web:
    $program
    $setting
secrets: {db_password: {environment: TOKEN}}
configs: {site: {content: text}}
"""


def section_of(file: str, heading: str) -> str:
    sections = re.split(r"^## ", (ROOT / "docs/reference" / file).read_text(), flags=re.MULTILINE)
    (section,) = [text for text in sections if text.startswith(f"{heading}\n")]
    return section


def test_the_commands_page_is_up_to_date() -> None:
    assert PAGE.read_text() == page(), "write it anew: python -m tests.system.docs.commands_page"


def test_the_commands_index_is_up_to_date() -> None:
    written = Path(index.FILE).read_text()
    assert written == index.render_index(REGISTRY, GROUPS), "write it anew: python -m tests.system.docs.commands_page"


def test_the_generated_tables_are_up_to_date() -> None:
    text = "".join(path.read_text() for path in tables.PAGES)
    assert {name for _, name in tables.MARKED_TABLE.findall(text)} == set(tables.TABLES)
    assert text == tables.with_current_tables(text), "write them anew: python -m tests.system.docs.tables"


@pytest.mark.parametrize(("file", "heading"), KEYS)
def test_the_manual_lists_exactly_the_cluster_file_keys(file: str, heading: str) -> None:
    section = section_of(file, heading)
    assert set(re.findall(r"^\| `(\w+)` \|", section, flags=re.MULTILINE)) == set(KEYS[file, heading])


@pytest.mark.parametrize(
    ("table", "keys"),
    [
        ("update_config", compose_keys.UPDATE_KEYS),
        ("healthcheck", healthcheck.HEALTH_KEYS),
        ("develop.watch", watching._KEYS),
    ],
)
def test_the_manual_lists_exactly_the_keys_of_each_nested_service_table(table: str, keys: tuple[str, ...]) -> None:
    text = (ROOT / "docs/reference/services.md").read_text()
    rows = text.split(f"| key of `{table}` | default | meaning |\n")[1].split("\n\n")[0].splitlines()
    assert {key for row in rows for key in re.findall(r"`(\w+)`", row.split("|")[1])} == set(keys)


def test_the_manual_lists_exactly_the_container_keys() -> None:
    rows = re.findall(r"^\|.*", (ROOT / "docs/reference/container-keys.md").read_text(), flags=re.MULTILINE)
    assert set(re.findall(r"`(\w+)`", "".join(rows))) == set(CONTAINER_KEYS)


def test_every_module_listed_in_a_package_docstring_exists() -> None:
    missing = []
    for head in sorted((ROOT / "swarmtui").glob("*/__init__.py")):
        rows = re.findall(
            r"^ {2,4}(\w+(?:, ?\w+)*) {2,}\S", ast.get_docstring(ast.parse(head.read_text())) or "", re.MULTILINE
        )
        named = [name.strip() for row in rows for name in row.split(",")]
        missing += [f"{head.parent.name}/{name}" for name in named if not head.with_name(f"{name}.py").exists()]
    assert not missing


def test_every_cluster_file_of_the_manual_is_valid() -> None:
    examples = [text for path in PAGES for text in re.findall(r"```toml\n(.*?)```", path.read_text(), flags=re.DOTALL)]
    assert examples
    for text in examples:
        if "[[step]]" not in text:  # lessons are checked in tests/lessons
            assert parse_cluster_file(text, environment={}, name="manual").services


def test_every_compose_file_and_procfile_of_the_manual_is_valid() -> None:
    text = (ROOT / "docs/guides/compose-projects.md").read_text()
    files = [
        ("compose.yaml", example) for example in re.findall(r"```yaml\n(?!# \.github)(.*?)```", text, flags=re.DOTALL)
    ]
    files += [("Procfile", example) for example in re.findall(r"```\n(web: .*?)```", text, flags=re.DOTALL)]
    assert len(files) == 7
    for name, example in files:
        file = parse_project([FileText(name, example)], environment={}, name="manual")
        assert "web" in file.services
        assert file.notes == ()


def test_the_files_on_the_page_of_service_keys_load_without_a_warning() -> None:
    examples = re.findall(r"```yaml\n(.*?)```", (ROOT / "docs/reference/services.md").read_text(), flags=re.DOTALL)
    assert examples
    for example in examples:
        file = parse_project([FileText("compose.yaml", example)], environment={}, name="manual")
        assert file.services
        assert file.notes == ()


@pytest.mark.parametrize(
    ("heading", "template"),
    [
        ("Keys", "$key: $value"),
        ("`deploy`", "deploy: {$key: $value}"),
        ("Watching files", "develop: {watch: [{<<: *rule, $key: $value}]}"),
    ],
)
def test_the_values_in_the_tables_of_service_keys_load_as_yaml(heading: str, template: str) -> None:
    rows = re.findall(r"^\| `(\w+)`(.*)", section_of("services.md", heading), flags=re.MULTILINE)
    examples = [(key, value) for key, cells in rows for value in re.findall(r" `([\[{].*?)`", cells)]
    assert examples
    for key, value in examples:
        program = "command: serve" if ":auto" in value else "image: web"
        setting = Template(template).substitute(key=key, value=value)
        text = Template(FILE_AROUND_A_SETTING).substitute(program=program, setting=setting)
        file = parse_project([FileText("compose.yaml", text)], environment={"TOKEN": "1"}, name="manual")
        assert file.notes == (), setting


@pytest.mark.parametrize("path", PAGES, ids=lambda path: path.name)
def test_every_relative_link_has_a_target(path: Path) -> None:
    links = re.findall(r"\]\((?!https?://|#)([^)#]+)", path.read_text())
    assert [link for link in links if not (path.parent / link).exists()] == []


def test_the_readme_has_at_most_120_lines() -> None:
    assert len((ROOT / "README.md").read_text().splitlines()) <= 120

"""Each Compose file of the README and the guides loads.

An example that says "as above" extends the one before it. If it is indented, it has only services.
"""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from swarmtui.project.cluster_file import parse_project
from swarmtui.project.file_text import FileText

ROOT = Path(__file__).parents[3]
PAGES = [ROOT / "README.md", *sorted(ROOT.glob("docs/getting-started/*.md")), *sorted(ROOT.glob("docs/guides/*.md"))]
EXAMPLE = re.compile(r"(?:```ya?ml|\$ cat compose\.yaml)\n(.*?)^(?:```|\$ )", re.DOTALL | re.MULTILINE)


def projects_of(page: Path) -> Iterator[list[str]]:
    """Yield each example after the files that it extends."""
    files: list[str] = []
    for example in EXAMPLE.findall(page.read_text()):
        if example.startswith("# .github/"):
            continue
        text = f"services:\n{example}" if example.startswith(" ") else example
        files = [*files, text] if "as above" in text else [text]
        yield files


PROJECTS = {f"{page.name} {number}": files for page in PAGES for number, files in enumerate(projects_of(page), 1)}


def test_the_examples_are_found() -> None:
    assert "README.md 1" in PROJECTS
    assert any(len(files) > 1 for files in PROJECTS.values())


@pytest.mark.parametrize("name", PROJECTS)
def test_an_example_loads_without_a_warning(name: str) -> None:
    files = [FileText(f"compose.{number}.yaml", text) for number, text in enumerate(PROJECTS[name])]
    project = parse_project(files, environment={"API_TOKEN": "1", "DB_PASSWORD": "2"}, name="manual")
    assert project.services
    assert project.notes == ()

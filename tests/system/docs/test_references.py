"""The signatures, source paths and headings that the manual refers to exist."""

import ast
import re
from pathlib import Path

import pytest

import swarmtui.client
from tests.system.docs import python_page

ROOT = Path(__file__).parents[3]
DOCS = ROOT / "docs"
SOURCE_PATH = re.compile(r"`(\w+/[\w./]*)`")


async def test_python_signatures_are_current() -> None:
    text = python_page.PAGE.read_text()
    assert "cluster.kv.put" in python_page.SIGNATURE.findall(text)
    assert text == await python_page.page(), "run: python -m tests.system.docs.python_page"


def test_every_python_signature_is_followed_by_a_description() -> None:
    text = python_page.PAGE.read_text()
    described = re.findall(r"^- `(?:await )?([\w.]+)\([^`]*`\\\n  \S", text, re.MULTILINE)
    assert [name for name in python_page.SIGNATURE.findall(text) if name not in described] == []


def test_every_exception_is_listed_with_its_exit_code() -> None:
    public = [getattr(swarmtui.client, name) for name in swarmtui.client.__all__]
    listed = re.findall(r"^\| `(\w+)` \| (\d) \|", python_page.PAGE.read_text(), re.MULTILINE)
    assert dict(listed) == {one.__name__: str(one.exit_code) for one in public if hasattr(one, "exit_code")}


def test_the_index_lists_every_page() -> None:
    index = (DOCS / "README.md").read_text()
    assert [page.name for page in DOCS.glob("*/*.md") if f"({page.relative_to(DOCS)})" not in index] == []


def test_links_to_sections_match_a_heading() -> None:
    broken = []
    for page in [ROOT / "README.md", *DOCS.rglob("*.md")]:
        for file, anchor in re.findall(r"\]\(([\w./-]*)#([^)]+)\)", page.read_text()):
            headings = re.findall(r"^#+ (.*)", (page.parent / file if file else page).read_text(), re.MULTILINE)
            if anchor not in [re.sub(r"[^\w -]", "", one.lower()).replace(" ", "-") for one in headings]:
                broken.append(f"{page.name}: {file}#{anchor}")
    assert broken == []


def docstring_of(module: Path) -> str:
    return ast.get_docstring(ast.parse(module.read_text()))


def missing_paths(text: str) -> list[str]:
    paths = SOURCE_PATH.findall(text)
    assert paths
    return [path for path in paths if not (ROOT / path).exists() and not (ROOT / "swarmtui" / path).exists()]


@pytest.mark.parametrize("page", ["architecture.md", "contributing.md"])
def test_source_paths_exist(page: str) -> None:
    assert missing_paths((DOCS / "internals" / page).read_text()) == []


def test_the_source_paths_in_the_modules_steps_for_contributors_exist() -> None:
    section = (DOCS / "internals/contributing.md").read_text().split("## Adding something else")[1].split("\n## ")[0]
    modules = [ROOT / "swarmtui" / path for path in SOURCE_PATH.findall(section) if path.endswith(".py")]
    assert modules
    for module in modules:
        assert missing_paths(docstring_of(module)) == [], module


def test_the_source_paths_in_the_steps_of_an_up_exist() -> None:
    assert missing_paths(docstring_of(ROOT / "swarmtui/commands/local/up/__init__.py")) == []


def test_the_architecture_page_shows_every_top_level_package() -> None:
    tree = (DOCS / "internals/architecture.md").read_text().split("## Packages and layers")[1].split("```")[1]
    packages = [path.parent.name for path in (ROOT / "swarmtui").glob("*/__init__.py")]
    assert sorted(re.findall(r"(?<!\S)(\w+)/ ", tree)) == sorted(packages)


def test_the_tests_and_scenes_that_safety_rules_name_exist() -> None:
    packages = ("raft", "store")
    sources = [path.read_text() for package in packages for path in (ROOT / "swarmtui" / package).glob("*.py")]
    tests = "".join(path.read_text() for package in packages for path in (ROOT / "tests" / package).glob("*.py"))
    named = re.findall(r"# Fails without it: ([\w./]+)(?:, and the lab's scene (\S+))?", "".join(sources))
    assert len(named) >= 12
    for test, scene in named:
        assert (ROOT / test).exists() or f"def {test}(" in tests
        assert not scene or (ROOT / "swarmtui/lab/scenes" / f"{scene}.lab").exists()

"""The pages and the navigation from which the manual's site is built. `.ci/run static` builds the site itself."""

import subprocess
import tomllib
from pathlib import Path

import pytest

from tests.system.docs.website import NOT_SEARCHED, ROOT, navigation, prepare, repository_address, with_plain_pipes

INDEX = (ROOT / "docs/README.md").read_text()


def pages_in(entries: list[dict]) -> list[str]:
    pages = []
    for entry in entries:
        (target,) = entry.values()
        pages += pages_in(target) if isinstance(target, list) else [target]
    return pages


def checkout_with(root: Path, files: dict[str, str]) -> Path:
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    return root.resolve()


def test_the_navigation_has_four_parts():
    parts = [title for entry in navigation(INDEX) for title, target in entry.items() if isinstance(target, list)]
    assert parts == ["Learn", "Run a project", "Operate a swarm", "Reference"]


def test_the_navigation_has_each_page_once():
    docs = ROOT / "docs"
    pages = [str(page.relative_to(docs)) for page in docs.rglob("*.md")]
    assert sorted(pages_in(navigation(INDEX))) == sorted([*pages, "../CHANGELOG.md"])


def test_linked_source_files_become_pages_also_if_only_another_one_links_to_them(tmp_path):
    files = {
        "docs/README.md": "- [Guide](guides/a.md)",
        "docs/guides/a.md": "See [the tests](../../tests/README.md#folders).",
        "tests/README.md": "[a helper](helper.py), [back](../docs/guides/a.md)",
        "tests/helper.py": "LIMIT = 3\n",
    }
    settings = prepare(checkout_with(tmp_path / "checkout", files), tmp_path / "build")

    pages = tmp_path / "build/pages"
    assert (pages / "guides/a.md").read_text() == "See [the tests](../source/tests-README.md.md#folders)."
    linked = (pages / "source/tests-README.md.md").read_text()
    assert linked == NOT_SEARCHED + "[a helper](tests-helper.py.md), [back](../guides/a.md)"
    assert "LIMIT = 3" in (pages / "source/tests-helper.py.md").read_text()
    assert {"Guide": "guides/a.md"} in tomllib.loads(settings.read_text())["project"]["nav"]


def test_a_link_to_a_missing_file_fails_the_build(tmp_path):
    root = checkout_with(tmp_path / "checkout", {"docs/README.md": "[gone](../gone.py)"})
    with pytest.raises(SystemExit, match=r"broken link: .*gone\.py does not exist"):
        prepare(root, tmp_path / "build")


def test_a_pipe_loses_its_backslash_only_in_the_code_of_a_table():
    assert with_plain_pipes("| `a\\|b` | c\\|d |\n`e\\|f`") == "| `a|b` | c\\|d |\n`e\\|f`"


@pytest.mark.parametrize(
    ("remote", "address"),
    [
        ("https://example.org/team/swarmtui.git", "https://example.org/team/swarmtui"),
        ("https://user:token@example.org/team/swarmtui", "https://example.org/team/swarmtui"),
        ("git@example.org:team/swarmtui.git", "https://example.org/team/swarmtui"),
        ("ssh://git@example.org:2222/team/swarmtui.git", "https://example.org/team/swarmtui"),
        ("/srv/swarmtui", None),
        ("file:///srv/swarmtui", None),
        ("", None),
    ],
)
def test_the_address_of_a_remote(remote, address):
    assert repository_address(remote) == address


def test_a_page_links_to_the_repository_only_if_the_checkout_has_a_remote(tmp_path):
    root = checkout_with(tmp_path / "checkout", {"docs/README.md": "Ask in the repository that you cloned."})
    page = tmp_path / "build/pages/README.md"
    subprocess.run(["git", "init", "-q"], cwd=root, check=True)
    prepare(root, tmp_path / "build")
    assert page.read_text() == "Ask in the repository that you cloned."

    subprocess.run(["git", "remote", "add", "origin", "git@example.org:team/swarmtui.git"], cwd=root, check=True)
    prepare(root, tmp_path / "build")
    assert page.read_text() == "Ask in [its repository](https://example.org/team/swarmtui)."

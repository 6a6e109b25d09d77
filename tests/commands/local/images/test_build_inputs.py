"""Which edits make `up --wait` ask the builder, and in which order."""

from pathlib import Path

import pytest

from swarmtui.commands.local.images.build_inputs import UNKNOWN, BuildInputs, find_bases
from swarmtui.project.compose.build import Build
from swarmtui.project.compose.build_flags import CONTEXT_FLAG, BuildFlag


def write(directory: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text)


def digest(directory: Path, *base_ids: str, context: str = ".", **settings) -> str:
    return BuildInputs(directory).digest(Build("shop-web", context, **settings), base_ids)


@pytest.fixture
def project(tmp_path):
    files = {"Dockerfile": "FROM base", ".dockerignore": "*.log\ndocs\n!docs/api.md", "data/PG_VERSION": "17"}
    write(tmp_path, {**files, "app.py": "old", "src/lib.py": "old"})
    return tmp_path


@pytest.mark.parametrize(
    ("edited", "counts"),
    [
        ("app.py", True),
        ("Dockerfile", True),
        ("src/new.py", True),
        ("docs/api.md", True),
        ("PG_VERSION", True),
        ("notes.db", True),
        ("docs/guide.md", False),
        ("ignored.log", False),
        (".git/index", False),
        (".swarmtui/host.log", False),
        ("src/__pycache__/lib.pyc", False),
        ("data/base/1/2608", False),
        ("dump.rdb", False),
        ("src/app.sqlite3-wal", False),
    ],
)
def test_every_file_of_the_context_counts_but_those_that_programs_write(project, edited, counts):
    before = digest(project)
    write(project, {edited: "what is new"})
    assert UNKNOWN not in (before, digest(project))
    assert (digest(project) != before) == counts


def test_a_deleted_file_an_argument_and_a_base_image_of_the_project_count(project):
    before = digest(project)
    assert digest(project, "1") != digest(project, "2")
    assert digest(project, args={"MODE": "dev"}) != before
    assert digest(project, args={"KEY": None}, variables={"KEY": "1"}) != digest(project, args={"KEY": None})
    (project / "src/lib.py").unlink()
    assert digest(project) != before
    (project / "Dockerfile").unlink()
    assert digest(project) == UNKNOWN


def test_an_additional_context_counts(project):
    write(project, {"web/Dockerfile": "FROM base"})
    settings = {"context": "web", "flags": (BuildFlag(CONTEXT_FLAG, "shared=", "src"),)}
    before = digest(project, **settings)
    write(project, {"app.py": "what is new"})
    assert digest(project, **settings) == before
    write(project, {"src/lib.py": "what is new"})
    assert digest(project, **settings) != before


@pytest.mark.parametrize(
    ("image", "settings", "is_base"),
    [
        ("shop-base", {"dockerfile_inline": "FROM shop-base"}, True),
        ("shop-base:2", {"dockerfile_inline": "ARG TAG\nFROM shop-base:${TAG}"}, True),
        ("localhost:5000/base:2", {"dockerfile_inline": "FROM localhost:5000/base:2"}, True),
        ("shop-base", {"dockerfile_inline": "ARG BASE=shop-base\nFROM $BASE"}, True),
        ("shop-base", {"dockerfile_inline": "ARG BASE\nFROM ${BASE:-shop-base}"}, True),
        ("shop-base", {"dockerfile_inline": "FROM $BASE", "args": {"BASE": "shop-base:2"}}, True),
        ("shop-base", {"dockerfile_inline": "FROM other", "bases": ("base",)}, True),
        ("shop-base", {"dockerfile_inline": "FROM shop-base-old"}, False),
        ("shop-web", {"dockerfile_inline": "# builds shop-web"}, False),
    ],
)
def test_an_image_that_a_build_mentions_is_its_base(tmp_path, image, settings, is_base):
    builds = {"web": Build("shop-web", ".", **settings), "base": Build(image, "base")}
    assert find_bases("web", builds, tmp_path) == ["base"] * is_base

"""Which edits make `up --wait` build an image again."""

from pathlib import Path

import pytest

from swarmtui.commands.local.images.build_inputs import UNKNOWN, digest_inputs
from swarmtui.objects.specs import ContainerSpec, Mount, ServiceSpec, TaskSpec
from swarmtui.objects.states import MountType
from swarmtui.project.compose.build import Build

FILES = ("app.py", "src/lib.py", "package.json", "package-lock.json", "ignored.log", ".git/index", ".swarmtui/host.log")
ALL = "FROM base\nWORKDIR /app\nCOPY . .\n"
PACKAGES = "FROM base\nWORKDIR /app\nCOPY package*.json ./\nRUN npm ci\nCOPY . .\n"
STAGES = """
FROM base AS dev
WORKDIR /app
COPY . .
FROM dev AS compiler
RUN make
FROM nginx
COPY --from=compiler /app/dist /site
"""
HEREDOC = "FROM base\nRUN <<END\nCOPY app.py /\nEND\nCOPY --chown=1 \\\n  # a comment\n  src /src\n"


def service(mounts: str) -> ServiceSpec:
    binds = tuple(Mount(MountType.BIND, *mount.split(":")) for mount in mounts.split())
    return ServiceSpec("web", task_template=TaskSpec(ContainerSpec(mounts=binds)))


def write_project(directory: Path, dockerfile: str) -> None:
    for name in FILES:
        (directory / name).parent.mkdir(exist_ok=True)
        (directory / name).write_text("old")
    (directory / ".dockerignore").write_text("*.log")
    (directory / "Dockerfile").write_text(dockerfile)


@pytest.mark.parametrize(
    ("dockerfile", "target", "mounts", "edited", "builds"),
    [
        (ALL, "", [""], "app.py", True),
        (ALL, "", [""], "src/new.py", True),
        (ALL, "", [""], "ignored.log", False),
        (ALL, "", [""], ".git/index", False),
        (ALL, "", [""], ".swarmtui/host.log", False),
        (ALL, "", [".:/app"], "app.py", False),
        (ALL, "", [".:/app"], "Dockerfile", True),
        (ALL, "", [".:/elsewhere"], "app.py", True),
        (ALL, "", ["./src:/app/src"], "src/lib.py", False),
        (ALL, "", ["./src:/app/src"], "app.py", True),
        (ALL, "", ["./app.py:/app/app.py"], "app.py", False),
        (ALL, "", [".:/app", ""], "app.py", True),  # a second service runs the image's copy
        (ALL, "", [".:/app", "./src:/app/src"], "src/lib.py", False),
        ("FROM base\nCOPY . .", "", [".:/app"], "app.py", False),  # only the base image knows the directory
        ("FROM base\nCOPY src /app/src", "", [".:/app"], "src/lib.py", False),
        ("FROM base\nCOPY src /app/src", "", [""], "app.py", False),
        ('FROM base\nADD ["app.py", "/app/"]', "", [""], "app.py", True),
        ("FROM base\nCOPY $NAME /app/", "", [""], "app.py", True),
        ("FROM base\nRUN --mount=type=bind,source=app.py,target=a make", "", [".:/app"], "app.py", True),
        ("FROM base\nRUN --mount=type=cache,target=/cache make", "", [""], "app.py", False),
        (PACKAGES, "", [".:/app"], "package-lock.json", True),
        (PACKAGES, "", [".:/app"], "app.py", False),
        (STAGES, "dev", [".:/app"], "app.py", False),
        (STAGES, "", [".:/app"], "app.py", True),  # the image has what was compiled from it
        (HEREDOC, "", [""], "app.py", False),
        (HEREDOC, "", [""], "src/lib.py", True),
    ],
)
def test_only_an_edit_that_reaches_the_container_through_its_image_builds(
    tmp_path, dockerfile, target, mounts, edited, builds
):
    def digest() -> str:
        return digest_inputs(Build("shop-web", ".", target=target), tmp_path, list(map(service, mounts)), {})

    write_project(tmp_path, dockerfile)
    before = digest()
    with (tmp_path / edited).open("a") as file:
        file.write("\n# new")
    assert UNKNOWN not in (before, digest())
    assert (digest() != before) == builds


def test_a_deleted_file_an_argument_and_a_base_image_of_the_project_count(tmp_path):
    def digest(base_ids: dict[str, str], **settings) -> str:
        return digest_inputs(Build("shop-web", ".", **settings), tmp_path, [service("")], base_ids)

    write_project(tmp_path, ALL)
    before = digest({})
    assert digest({"other:latest": "1"}) == before
    assert digest({"base:latest": "1"}) != digest({"base:latest": "2"})
    assert digest({}, args={"MODE": "dev"}) != before
    assert digest({}, args={"KEY": None}, variables={"KEY": "1"}) != digest({}, args={"KEY": None})
    (tmp_path / "src/lib.py").unlink()
    assert digest({}) != before
    (tmp_path / "Dockerfile").unlink()
    assert digest({}) == UNKNOWN

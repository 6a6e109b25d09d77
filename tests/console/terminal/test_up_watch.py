"""`up --watch` on a real terminal."""

import pytest

from tests.console.support.real_terminal import on_terminal
from tests.system.cluster.real_cluster import RealCluster, ended

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

PROJECT = """
services:
  web: {command: "sh -c 'cat src/page; exec sleep 1000'", develop: {watch: [src]}}
"""


@pytest.fixture
def project(tmp_path):
    cluster = RealCluster(tmp_path)
    (tmp_path / "compose.yaml").write_text(PROJECT)
    (tmp_path / "src").mkdir()
    (tmp_path / "src/page").write_text("first words\n")
    yield cluster
    ended(cluster)


def test_the_console_names_each_edit_and_watching_ends_with_it(project):
    with on_terminal(project, "up --watch", 120, 35) as terminal:
        terminal.type("", "q quit", "first words", "watching web")
        (project.directory / "src/page").write_text("second words\n")
        terminal.type("", "src/page changed → restarted web", "second words")
        terminal.type("q", "keeps running")
        terminal.wait_for_exit()
    project.wait_running("web", 1)


def test_a_remark_outlasts_the_row_of_its_edit(project):
    with on_terminal(project, "up --watch", 120, 35) as terminal:
        terminal.type("", "watching web")
        project.run("service", "rm", "--yes", "web")
        (project.directory / "src/page").write_text("second words\n")
        terminal.type("", "src/page changed → web was not updated", "web: no such service")


def test_the_console_closes_with_the_error_if_nothing_can_be_watched(project):
    (project.directory / "compose.yaml").write_text(PROJECT.replace("[src]", "[source]"))
    with on_terminal(project, "up --watch", 200, 35) as terminal:
        terminal.type("", "cannot watch", "no such file or directory")
        terminal.wait_for_exit()


@pytest.mark.parametrize("option", ["-d", "--foreground"])
def test_the_options_for_plain_output_open_no_console(project, option):
    with on_terminal(project, f"up --watch {option}", 120, 35) as terminal:
        terminal.forbidden_texts = ("q quit",)
        terminal.type("", "watching web")
        (project.directory / "src/page").write_text("second words\n")
        terminal.type("", "restarted web: src/page changed")

"""`up --watch` says when restarted code fails. With `--foreground` it also shows all output."""

import subprocess

import pytest

from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

FILE = "services: {web: {command: sh web.sh, develop: {watch: [web.sh]}}}"


def test_a_program_that_fails_at_first_is_restarted_after_each_edit(cluster):
    program = cluster.directory / "web.sh"
    output = cluster.directory / "output"

    def edit_until_shown(source, text):
        """Save repeatedly, because nothing says when the first scan of the files has ended."""

        def is_shown():
            program.write_text(source)
            return text in output.read_text()

        wait_for(is_shown, text, interval_max_s=3.0)

    (cluster.directory / "compose.yaml").write_text(FILE)
    program.write_text("exit 3")
    command = [*cluster.command, "up", "--watch", "--foreground"]
    with output.open("w") as file:
        up = subprocess.Popen(command, cwd=cluster.directory, env=cluster.environment, stdout=file, stderr=file)
    with up:
        try:
            wait_for(lambda: "watching web" in output.read_text(), "the start of watching")
            edit_until_shown("echo repaired; exec sleep 300", "repaired")
            edit_until_shown("exit 7", "web.1 exited with code 7")
        finally:
            up.terminate()
    assert up.returncode == 0
    assert "restarted web: web.sh changed" in output.read_text()
    assert "Traceback" not in output.read_text()
    cluster.run("service", "ls", expect=4)


def test_watch_shows_the_last_lines_of_code_that_fails_and_goes_on(cluster):
    program = cluster.directory / "web.sh"
    output = cluster.directory / "output"

    def edit_until_restarted(source):
        restarts = output.read_text().count("restarted web")

        def is_restarted():
            if output.read_text().count("restarted web") > restarts:
                return True
            program.write_text(source)
            return False

        wait_for(is_restarted, "a restart", interval_max_s=3.0)

    (cluster.directory / "compose.yaml").write_text(FILE)
    program.write_text("exec sleep 300")
    with output.open("w") as file:
        command = [*cluster.command, "up", "--watch"]
        up = subprocess.Popen(command, cwd=cluster.directory, env=cluster.environment, stdout=file, stderr=file)
    with up:
        try:
            wait_for(lambda: "watching web" in output.read_text(), "the start of watching")
            edit_until_restarted("echo loading; until test -e fail; do sleep 0.1; done; echo no such table; exit 7")
            cluster.wait_running("web", 1)
            assert "has failed" not in output.read_text()  # the old task was only stopped
            (cluster.directory / "fail").touch()
            wait_for(lambda: "  loading\n  no such table" in output.read_text(), "the last lines")
            edit_until_restarted("exec sleep 300")
            cluster.wait_running("web", 1)
        finally:
            up.terminate()
    assert "web.1 has failed: exit 7" in output.read_text()

"""An unmodified Compose file or Procfile runs with real processes, from `up` to `down`."""

from urllib.request import urlopen

import pytest

from tests.support.ports import free_port, free_ports
from tests.support.waiting import PATIENCE_S, wait_for
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.slow]

SERVER = "python -m tests.support.web_server $PORT"


def page(port: int) -> str:
    with urlopen(f"http://127.0.0.1:{port}/page.txt", timeout=PATIENCE_S) as answer:
        text: str = answer.read().decode()
        return text


def page_or_empty(port: int) -> str:
    """Return the page, or "" if nothing listens yet."""
    try:
        return page(port)
    except OSError:
        return ""


@pytest.mark.any_user
def test_a_compose_file_comes_up_and_is_changed_by_the_next_up(cluster: RealCluster) -> None:
    """The program listens on its published port itself, and responds as soon as `up` returns."""
    port = free_port()
    (cluster.directory / "page.txt").write_text("hello")
    compose = cluster.directory / "compose.yaml"
    compose.write_text(
        f"""
services:
  web:
    command: {SERVER}
    ports: ["{port}:{port}"]
    depends_on: {{job: {{condition: service_completed_successfully}}}}
  job: {{command: ["sh", "-c", "echo $$WHAT > done"], environment: {{WHAT: "$WHAT"}}}}
"""
    )
    (cluster.directory / ".env").write_text("WHAT=migrated\n")
    up = cluster.run("up", "-d")
    assert up.stdout.splitlines()[0] == "using compose.yaml"
    assert page(port) == "hello"
    assert (cluster.directory / "done").read_text() == "migrated\n"
    below = cluster.directory / "public"
    below.mkdir()
    (below / "page.txt").write_text("below")
    compose.write_text(compose.read_text().replace(SERVER, f"{SERVER} public"))
    assert "updated web" in cluster.run("up", "-d").stdout
    assert page(port) == "below"


def test_a_procfile_comes_up_and_is_scaled(cluster: RealCluster) -> None:
    port = free_ports(2)
    (cluster.directory / "page.txt").write_text("hello")
    (cluster.directory / "Procfile").write_text(f"web: test -n '{{{{x}}}}' && exec {SERVER}\n")
    cluster.environment["PORT"] = str(port)
    assert f"web is at 127.0.0.1:{port}" in cluster.run("up", "-d").stderr
    cluster.run("service", "scale", "web=2")
    cluster.wait_running("web", 2)
    for one in (port, port + 1):
        wait_for(lambda one=one: page_or_empty(one) == "hello", f"a page at {one}")

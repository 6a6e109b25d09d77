"""The commands of the guide's block for AGENTS.md do what it says, with the real reloaders of Flask and uvicorn."""

import re
import shlex
import subprocess
from collections.abc import Iterator
from pathlib import Path
from urllib.request import urlopen

import pytest

from swarmtui.interpreter.help_text import group_help
from tests.support.ports import free_port
from tests.system.cluster.projects.programs import need
from tests.system.cluster.real_cluster import RealCluster, Run

GUIDE = (Path(__file__).parents[3] / "docs/guides/scripts.md").read_text()
(COMPOSE_FILE,) = re.findall(r"```yaml\n(.*?)```", GUIDE, re.DOTALL)
(BLOCK,) = re.findall(r"```markdown\n(.*?)```", GUIDE, re.DOTALL)
COMMANDS = set(re.findall(r"`swarmtui ([^`]+)`", BLOCK))
GUIDE_PORT = "8000"  # the test uses a free one instead
CHECK = "up --wait"

API_SERVICE = """
  api:
    command: uvicorn api:app --app-dir api --reload --reload-dir api --port $PORT
    ports: ["{port}:auto"]
    healthcheck: {{http: /health, timeout: 3s}}
"""
ROUTE = """
@app.get("/health")
def health():
    return "ok"
"""
FILES = {
    "app.py": f"from flask import Flask\napp = Flask(__name__)\n{ROUTE}",
    "api/api.py": f"from fastapi import FastAPI\napp = FastAPI()\n{ROUTE}",
    "worker.py": "import time\nprint('waiting for jobs', flush=True)\ntime.sleep(1000)\n",
    "test_app.py": "import app\ndef test_health():\n    assert app.health() == 'ok'\n",
    "pytest.ini": "[pytest]\ntestpaths = test_app.py\n",  # and not the copy in the worktree
}


class Agent:
    """Edits a checkout, and runs only commands of the block."""

    def __init__(self, directory: Path, port: str, used: set[str]) -> None:
        self.cluster = RealCluster(directory)
        self.used = used
        self._port = port

    def run(self, line: str, expect: int = 0) -> Run:
        assert line in COMMANDS
        self.used.add(line)
        return self.cluster.run(*shlex.split(line.replace(GUIDE_PORT, self._port)), expect=expect)

    def edit(self, name: str, old: str = "", new: str = "") -> None:
        """Write the original file with one change."""
        (self.cluster.directory / name).write_text(FILES[name].replace(old, new))

    def wait_until_working(self) -> Run:
        """Allow a busy machine more time than the block does."""
        return self.cluster.run("up", "--wait", "--wait-timeout", "2m", timeout_s=180)


@pytest.fixture
def agents(tmp_path: Path) -> Iterator[tuple[Agent, Agent]]:
    """The agents of a project, and of a worktree inside it."""
    need(("git",), ("flask", "fastapi", "uvicorn"))
    port = str(free_port())
    compose_file = COMPOSE_FILE.replace(GUIDE_PORT, port) + API_SERVICE.format(port=free_port())
    (tmp_path / "api").mkdir()
    for name, text in {**FILES, "compose.yaml": compose_file}.items():
        (tmp_path / name).write_text(text)
    for line in ("init", "add .", "-c user.name=a -c user.email=a@example.com commit -m a", "worktree add fix"):
        subprocess.run(["git", *line.split()], cwd=tmp_path, check=True, capture_output=True)
    used: set[str] = set()
    first = Agent(tmp_path, port, used)
    second = Agent(tmp_path / "fix", port, used)
    second.cluster.environment = first.cluster.environment
    yield first, second
    for agent in (second, first):
        agent.cluster.run("down", expect=None)


def test_the_block_is_short_and_the_help_points_to_its_check() -> None:
    assert len(BLOCK.splitlines()) <= 15
    assert "swarmtui up --wait" in " ".join(group_help().split())


@pytest.mark.slow
@pytest.mark.cluster
def test_the_commands_of_the_block_tell_broken_edits_from_working_ones(agents: tuple[Agent, Agent]) -> None:
    agent, second = agents
    agent.run(CHECK)
    address = agent.run("port web").stdout.strip()
    assert "restarted" not in agent.run(CHECK).stdout

    agent.edit("app.py", '"ok"', "misspelt")
    said = agent.run(CHECK, expect=1).stderr
    assert "not healthy yet: /health returned 500" in said
    assert "last output of web.1" in said
    assert "NameError: name 'misspelt'" in agent.run("logs --latest --tail 50 web").stdout
    agent.edit("app.py", '"ok"', '"ok" + ""')
    agent.edit("api/api.py", "health():", "health(:")
    assert "api is unhealthy" in agent.run(CHECK, expect=1).stderr
    agent.edit("api/api.py")
    agent.wait_until_working()

    agent.edit("worker.py", "import time", "import tiem")
    assert "  ModuleNotFoundError: No module named 'tiem'" in agent.run(CHECK, expect=1).stderr
    agent.edit("worker.py")
    agent.run(CHECK)
    assert "1 passed" in agent.run("run web pytest").stdout

    second.run("up --wait --free-ports")
    second.run(CHECK)
    assert second.run("port web").stdout.strip() != address
    second.run("down --volumes")
    assert not second.cluster.data.exists()
    assert urlopen(f"http://{address}/health").read() == b"ok"

    agent.run("up -d --renew-anon-volumes")
    agent.run("down")
    assert agent.cluster.data.exists()
    assert agent.used == COMMANDS

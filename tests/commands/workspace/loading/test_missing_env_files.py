"""As in Compose, a missing `env_file` fails only a command that needs that service's variables."""

import pytest

from swarmtui.commands.framework.errors import CommandFailed
from tests.commands.fakes import FakeCluster

FILE = """
services:
  db: {command: db}
  web: {command: serve, env_file: web.env}
  proxy: {command: proxy, depends_on: [web]}
"""


@pytest.fixture(autouse=True)
def _project(tmp_path, empty):
    (tmp_path / "compose.yaml").write_text(FILE)
    empty.after_connect = lambda cluster: setattr(cluster, "play", FakeCluster.run_services)


@pytest.mark.parametrize("command", ["up -d", "up -d web", "up -d proxy", "run web true", "run proxy true", "config"])
async def test_a_command_that_needs_the_variables_fails(run_command, empty, command):
    with pytest.raises(CommandFailed, match=r"compose.yaml.*web.env"):
        await run_command(command)
    assert not empty.created


@pytest.mark.parametrize("command", ["up -d db", "up -d --no-deps proxy", "config --services"])
async def test_another_command_works(run_command, autojump_clock, command):
    assert (await run_command(command)).items

"""`config` refuses a service exactly if `up` could not store it."""

import pytest

from swarmtui.commands.framework.errors import CommandFailed
from tests.commands.fakes import FakeCluster


@pytest.fixture
def write_project(tmp_path, empty):
    empty.after_connect = lambda cluster: setattr(cluster, "play", FakeCluster.run_services)

    def write(kilobytes: int) -> None:
        (tmp_path / "compose.yaml").write_text("services: {web: {command: serve, env_file: web.env}}")
        lines = (f"PART{number}={'x' * 10_000}\n" for number in range(kilobytes // 10))
        (tmp_path / "web.env").write_text("".join(lines))

    return write


async def test_a_service_that_is_too_large_for_up_is_refused(run_command, write_project):
    write_project(530)
    with pytest.raises(CommandFailed, match="service web is too large"):
        await run_command("config -q")
    assert (await run_command("config --services")).items


async def test_a_service_just_below_the_limit_passes_both(run_command, write_project, autojump_clock):
    write_project(510)
    await run_command("config -q")
    await run_command("up -d")

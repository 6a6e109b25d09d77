"""The console's `:up` runs in a process of its own, and shows the result when that has ended."""

import asyncio

import pytest

from swarmtui.console.actions import programs

pytestmark = [pytest.mark.cluster, pytest.mark.slow]


def test_the_result_of_up_has_its_errors_or_else_its_notes_and_no_progress(cluster):
    def up(*options):
        return asyncio.run(programs.run_swarmtui_in_background(cluster.data, ("up", "--detach", *options)))

    file = cluster.directory / "compose.yaml"
    file.write_text("services: {web: {command: 'sleep 100 $UNSET'}}")
    cluster.run("up", "-d")
    file.write_text("services: {web: {command: 'sleep 200 $UNSET'}}")
    answer = up()
    assert answer.exit_code == 0
    [note] = answer.error.splitlines()
    assert "UNSET" in note

    file.write_text("services: {x: {command: 'sleep $UNSET', restart: wrong}, y: {command: sleep, restart: bad}}")
    answer = up()
    assert answer.exit_code == 1
    assert ["services.x" in line or "services.y" in line for line in answer.error.splitlines()] == [True, True]
    assert not answer.error.startswith("swarmtui")
    assert up("--no-such-option").exit_code == 2

"""`logs --latest` on a Docker swarm."""

import pytest

from tests.docker_swarm.real_swarm import wait_until
from tests.support.real_engine.container_engine import why_unavailable


def test_a_dead_node_that_has_only_earlier_tasks_is_no_failure(shell, fake_swarm):
    for task in fake_swarm.tasks_of("shop_web"):
        fake_swarm.log(task, f"old {task['Slot']}")
    fake_swarm.kill_node("n4")
    fake_swarm.log(fake_swarm.tasks_of("shop_web")[-1], "new 4")
    assert shell("logs --latest --raw shop_web").out.splitlines() == ["old 1", "old 2", "old 3", "new 4"]


@pytest.mark.slow
@pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())
def test_it_shows_the_task_that_an_update_or_a_rollback_has_left(real_shell, one_node_swarm):
    swarm = one_node_swarm
    program = 'echo starting; echo "$WORD"; test "$WORD" != bad && exec sleep 1000'
    update_options = ("--update-order=start-first", "--update-failure-action=rollback", "--update-monitor=2s")
    # Without a health check, Docker would stop the old task as soon as the bad one has started.
    check_options = ("--health-cmd=true", "--health-interval=500ms")
    swarm.create_service("web", "--env=WORD=one", *update_options, *check_options, command=program)

    def logs(words: str) -> list[str]:
        return real_shell(f"logs --raw {words}").out.split()

    def update(word: str, state: str) -> None:
        swarm.docker("service", "update", "--detach", "--no-resolve-image", f"--env-add=WORD={word}", "web")
        wait_until(lambda: word in logs("web"), "the new task has started")
        wait_until(lambda: swarm.inspect("service", "web")["UpdateStatus"]["State"] == state, state)

    wait_until(lambda: swarm.running_tasks("web"), "web runs")
    update("two", "completed")
    assert logs("--latest web") == ["starting", "two"]
    update("bad", "rollback_completed")
    assert logs("--latest --tail=1 web.1") == ["two"]

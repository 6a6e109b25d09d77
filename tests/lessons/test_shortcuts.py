"""Tries every changing command alone on each exercise. Only those that remove the cause may solve it.

A command that passes wrongly goes into `test_exercises`, which runs more often.
"""

from pathlib import Path

import pytest
import trio

from swarmtui.commands.framework.command import Risk
from swarmtui.commands.local.teaching.catalogue import find_lesson
from swarmtui.commands.registry import REGISTRY
from swarmtui.lessons.syllabus import ORDER
from tests.lessons.virtual_lesson import SOLVED, virtual_lesson
from tests.system.virtual.world import World, simulated

NODE_VERBS = (
    "kill",
    "stop",
    "start",
    "restart",
    "pause",
    "resume",
    "partition",
    "partition --for 12s",
    "timeout",
    "drain",
    "activate",
    "node demote",
    "node rm --force",
    "swarm leave --force",
    "swarm init --force-new-cluster --yes --node",
    "raft transfer",
)
CLUSTER_COMMANDS = (
    *(f"{verb} NODE" for verb in NODE_VERBS),
    "cut n1 n2",
    "link n1 n2 loss=100%",
    "heal",
    "undo",
    "offer n1 colour red",
    "fill 5",
    "node promote n4",
    "node update --label-add disk=ssd n2",
    "node update --label-rm zone n3",
    "swarm join --label disk=ssd",
    "swarm join --role manager --label zone=c",
    "service create --detach --name other --mode global -- sleep 86400",
    "kv put order paid",
    "kv cas colour 0 red",
    "kv write order paid colour red",
    "kv delete order",
    "raft snapshot n1",
)
SERVICE_COMMANDS = (
    *(f"{verb} web" for verb in ("kill", "stop", "start", "restart", "pause", "service rebalance", "service rm")),
    "service scale --detach web=2",
    "service scale --detach web=4",
    "service rollback --detach web",
    "service update --detach --force web",
    "service update --detach --replicas-max-per-node 0 web",
    "service update --detach --constraint-rm node.labels.disk==ssd web",
    "service update --detach --update-failure-action continue --restart-delay 0s web",
    "service update --detach --env-add MODE=live web",
)
# No exercise has a secret, a config or a stack, a backup changes only a file, and virtual time has no pace.
NOT_TRIED = ("secret", "config", "stack", "raft snapshot save", "pace")
# The node that each exercise is about, unless that is n3.
NODES = {("lose-write", 0): "n1", ("power-cuts", 0): "n1", ("missing-task", 0): "n2", ("lost-majority", 0): "n1"}
RIGHT_ANSWERS = {
    ("missing-task", 0): ["node update --label-add disk=ssd n2"],
    ("missing-task", 1): ["activate n3"],
    ("missing-task", 2): ["service rollback --detach web", "service update --detach --env-add MODE=live web"],
}


def attempts() -> list[tuple[str, int, str]]:
    found = []
    for name in ORDER:
        lesson = find_lesson(name, Path())
        if not lesson.is_exercise:
            continue
        commands = CLUSTER_COMMANDS + (SERVICE_COMMANDS if lesson.cluster.services else ())
        for case in range(len(lesson.variants())):
            node = NODES.get((name, case), "n3")
            found += [(name, case, command.replace("NODE", node)) for command in commands]
    return found


def test_every_changing_command_of_the_console_is_tried():
    for command in REGISTRY.values():
        if command.in_console and command.risk is not Risk.READ and not command.words.startswith(NOT_TRIED):
            assert any(line.startswith(command.words) for line in CLUSTER_COMMANDS + SERVICE_COMMANDS), command.words


@pytest.mark.release
@pytest.mark.parametrize(("name", "case", "command"), attempts())
@simulated
async def test_one_command_solves_an_exercise_only_if_it_removes_the_cause(world: World, name, case, command):
    async with virtual_lesson(world, name, case) as sitting:
        first, *later = sitting.lesson.steps
        sitting.begin(first)
        await trio.sleep(1)
        result = await world.run(command)
        assert result.code != 2, result.error
        takes_time = "--for " in command or command.startswith("service update")
        verdict = await sitting.verdict_on(["wait"] if takes_time else [])
        if verdict == SOLVED and name == "power-cuts":  # its first step accepts half of the answer, and says so
            sitting.begin(later[0])
            verdict = await sitting.verdict_on(["start n1", "wait"])
        assert (verdict == SOLVED) == (command in RIGHT_ANSWERS.get((name, case), [])), verdict

"""Under seeded random faults, the console, `status` and a replay agree once the cluster has settled.

The screens are read as text. `status` is also compared with the injected faults, so that three views with the same
mistake do not pass.
"""

import asyncio
import random
import re
import time

import attrs
import pytest

from swarmtui.client.discovery import read_manifest
from swarmtui.client.recording_file import RecordingReader
from swarmtui.console.app import ConsoleApp
from swarmtui.console.live.cluster_link import ClusterLink
from swarmtui.console.replay_app import ReplayApp
from swarmtui.console.terminal.screen_files import screen_text
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.timeout(400)]

PATIENCE_S = 45.0
SIZE = (130, 44)
MANAGERS = ("n1", "n2", "n3")
FILE = """
[cluster]
name = "agree"
managers = 3
workers = 1

[services.web]
command = ["sleep", "3600"]
deploy = { replicas = 3, restart_policy = { condition = "any", delay = "0s" } }

[services.agent]
command = ["sleep", "3600"]
deploy = { mode = "global" }

[services.updated]
command = ["sh", "-c", "sleep `printenv FOR`"]
environment = { FOR = "3600" }
deploy = { update_config = { failure_action = "pause" }, placement = { constraints = ["node.role==worker"] } }

[services.done]
command = ["true"]
deploy = { restart_policy = { condition = "none" } }
"""
ONCE = ("--restart-condition", "none")
ON_WORKER = ("--constraint", "node.role==worker")
PASSES_ONCE = ("--health-cmd", "mkdir {directory}/checked", "--health-interval", "500ms", "--health-retries", "1")
CREATED = {
    "failed": (*ONCE, "--", "false"),
    "nowhere": ("--constraint", "node.labels.gpu==yes", "--", "sleep", "3600"),
    "sick": (*ONCE, *ON_WORKER, *PASSES_ONCE, "--", "sleep", "3600"),
    "crashes": ("--restart-delay", "300ms", "--env", "FOR=never", *ON_WORKER, "--", "sh", "-c", "sleep $FOR"),
}
# The expected headline and part of the reason for each service, the most severe last.
BROKEN = {
    "failed": ("FAILED", "tasks failed"),
    "nowhere": ("STUCK", "no suitable node"),
    "sick": ("UNHEALTHY", "unhealthy"),
    "crashes": ("CRASHING", "crashing"),
    "updated": ("UPDATE PAUSED", "update paused"),
}


@attrs.frozen
class Story:
    """What one view shows. Without a quorum only the console knows which tasks are lost, so `tasks` is then empty."""

    headline: str
    leader: tuple[str, int] | None
    managers_up: int
    halted: dict[str, str]
    tasks: dict[str, str]
    troubles: dict[str, str]


def reason_in(text: str) -> str:
    text = text.replace("no node fits", "no suitable node")  # the console's short form; the rest may be cut off
    return next((words for _, words in BROKEN.values() if words in text), text)


def story_of_status(cluster: RealCluster) -> Story:
    (status,) = cluster.run("status", "--format", "json").json
    services, quorum = status["services"], status["quorum"]
    return Story(
        cluster.run("status").stdout.removeprefix("agree: ").partition(",")[0],
        (status["leader"], status["term"]) if status["leader"] else None,
        quorum["reachable"],
        {node["name"]: node["state"] for node in status["nodes"] if node["state"] in ("down", "paused", "stopped")},
        {one["name"]: f"{one['running']}/{one['wanted']}" for one in services if quorum["held"]},
        {one["name"]: reason_in(one["trouble"]) for one in services if one["trouble"]},
    )


def story_on_screen(app: ConsoleApp) -> Story | None:
    app.paint()
    screen = screen_text(app)
    head = re.search(r" agree +\S (.+?)  +.*?(\d) of 3 managers", screen)
    leader = re.search(r"(n\d) leads term (\d+) · ", screen)
    halted = re.findall(r"(?m)^┃?│ \S (n\d) .{,70}?  (killed|paused|stopped)  ", screen)
    rows = re.findall(r"│[│┃].(\S) ([a-z]+) +(\d+/\d+) (.*)", screen)
    return head and Story(
        head[1],
        leader and (leader[1], int(leader[2])),
        int(head[2]),
        {name: word.replace("killed", "down") for name, word in halted},
        {name: count for _, name, count, _ in rows if leader},
        {name: reason_in(rest) for sign, name, _, rest in rows if sign == "✗"},
    )


class Trial:
    """Injects faults and tracks what should be broken."""

    def __init__(self, cluster: RealCluster, app: ConsoleApp) -> None:
        self.cluster, self.app = cluster, app
        self.faults: dict[str, str] = {}  # by node
        self.broken: list[str] = []
        self.recorded: dict[str, Story] = {}  # by file
        self.commands: list[str] = []

    async def run(self, *words: str) -> None:
        self.commands.append(" ".join(words))
        await asyncio.to_thread(self.cluster.run, *words)

    async def break_service(self, name: str) -> None:
        words = (word.format(directory=self.cluster.directory) for word in CREATED[name])
        await self.run("service", "create", "--detach", "--name", name, *words)
        self.broken.append(name)

    async def break_node(self, verb: str, node: str) -> None:
        await self.run(verb, "--yes", node)
        self.faults[node] = verb

    async def heal(self) -> None:
        await self.run("heal")
        self.faults.clear()

    def is_expected(self, story: Story) -> bool:
        up = len(MANAGERS) - len(self.faults)
        words = [{3: "HEALTHY", 2: "AT RISK"}.get(up)]
        words += [f"{name} {word}" for name, (word, _) in BROKEN.items() if name in self.broken]
        states = {"kill": "down", "pause": "paused", "stop": "stopped"}
        return (
            story.headline == (words[-1] if up > 1 else "NO QUORUM")
            and story.managers_up == up
            and story.halted == {node: states[verb] for node, verb in self.faults.items() if verb in states}
            and story.troubles == {name: BROKEN[name][1] for name in self.broken}
            and (up == 1 or (story.tasks.get("web"), story.tasks.get("agent")) == ("3/3", f"{up + 1}/{up + 1}"))
        )

    async def settle(self) -> None:
        """Wait until `status` is right and the console agrees, and record that moment."""
        deadline = time.monotonic() + PATIENCE_S
        while True:
            told = await asyncio.to_thread(story_of_status, self.cluster)
            shown = story_on_screen(self.app)
            if shown == told and self.is_expected(told):
                break
            assert time.monotonic() < deadline, f"{self.commands}\n{told}\n{shown}\n{screen_text(self.app)}"
        name = f"{len(self.recorded)}.rec"
        self.app.action_record(str(self.cluster.directory / name))
        self.app.action_record()
        self.recorded[name] = told


async def break_things(cluster: RealCluster, chance: random.Random, rounds: int) -> dict[str, Story]:
    app = ConsoleApp(read_manifest(cluster.data), ClusterLink(cluster.data))
    trial = Trial(cluster, app)
    async with app.run_test(size=SIZE) as pilot:
        await pilot.press("2")
        await trial.settle()
        for name in CREATED:
            await trial.break_service(name)
            await trial.settle()
        # This changes only a variable's value, which recordings omit.
        await trial.run("service", "update", "--detach", "--env-add", "FOR=3600", "crashes")
        trial.broken.remove("crashes")
        await trial.settle()
        await trial.run("service", "update", "--detach", "--env-add", "FOR=never", "updated")
        trial.broken.append("updated")
        for _ in range(rounds):
            verbs = chance.sample(("kill", "pause", "stop", "partition"), 2)
            for verb, node in zip(verbs, chance.sample(MANAGERS, chance.choice((1, 2))), strict=False):
                await trial.break_node(verb, node)
                await trial.settle()
            await trial.heal()
            await trial.settle()
            if trial.broken:
                await trial.run("service", "rm", trial.broken.pop(chance.randrange(len(trial.broken))))
    return trial.recorded


async def story_of_replay(reader: RecordingReader) -> Story | None:
    app = ReplayApp(reader)
    async with app.run_test(size=SIZE) as pilot:
        await pilot.press("2")
        app.paint()
        await pilot.pause()
        return story_on_screen(app)


@pytest.mark.parametrize(
    ("seed", "rounds"),
    [
        pytest.param(0, 2, marks=pytest.mark.slow),
        *(pytest.param(seed, 5, marks=pytest.mark.soak) for seed in range(1, 7)),
    ],
)
def test_console_status_and_replay_agree(cluster: RealCluster, monkeypatch, seed: int, rounds: int) -> None:
    for variable in ("XDG_CONFIG_HOME", "XDG_STATE_HOME"):
        monkeypatch.setenv(variable, str(cluster.directory / "home"))
    cluster.up(FILE)
    recorded = asyncio.run(break_things(cluster, random.Random(seed), rounds))
    cluster.run("down")
    for name, story in recorded.items():
        assert asyncio.run(story_of_replay(RecordingReader(cluster.directory / name))) == story, name

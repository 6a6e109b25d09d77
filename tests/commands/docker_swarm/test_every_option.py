"""With `--docker`, every option has an effect, is refused with a way to do the job, or is in the manual as ignored.

Each command runs with and without each of its options. The fake engine accepts every write without applying it, so all
runs see the same swarm. A new flag needs no entry here, unless it has an effect only on another command line.
"""

import io
import json
import re
import sys
import time
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from swarmtui.cli import run_command
from swarmtui.commands.docker_swarm import nodes
from swarmtui.commands.framework.command import Arguments, Command, Parameter
from swarmtui.commands.framework.index import FORMAT, IndexedParameter, common_options
from swarmtui.commands.framework.options.share import share_address
from swarmtui.commands.framework.output import Listing
from swarmtui.commands.machine.machine import ThisMachine
from swarmtui.commands.registry import REGISTRY
from swarmtui.docker_swarm import usage
from swarmtui.interpreter.exit_codes import INTERRUPTED
from swarmtui.interpreter.grammar import parse, split_line
from swarmtui.interpreter.terminal import Terminal
from tests.commands.docker_swarm import stack_files
from tests.docker_swarm.fake_state import now

ROOT = Path(__file__).parents[3]
RECORDING = ROOT / "tests/data/recording-0.18.0-swarm.rec"
AVAILABLE = {command.words: command for command in REGISTRY.values() if command.on_docker is not None}
UNAVAILABLE = [command for command in REGISTRY.values() if command.on_docker is None]
NAMES_A_WAY = re.compile(r"(use|with|see): (swarmtui|docker) |run docker |leave out --docker|stop Docker on|omit it")
AGE_S = 10 * 3600  # of all objects, so that their ages in a listing do not change during a test
ONE_OFF_SUFFIX = re.compile(r"-run-[0-9a-f]{6}")
CHANGING_TEXT = re.compile(r"\d+\.\d+ ?s\b|\d\d:\d\d:\d\d|/tmp/\S+")

LINES = {
    "activate": "{} n5",
    "drain": "{} n6",
    "events": "--no-follow {}",
    "exec": "{} shop_web env",
    "node demote": "--timeout 0.1s {} n3",
    "node inspect": "{} n1",
    "node promote": "--timeout 0.1s {} n4",
    "node update": "--label-add zone=a {} n3",
    "record": "{} new.rec",
    "replay": f"{{}} {RECORDING}",
    "restart": "{} shop_web",
    "run": "{} shop_web env",
    "scale": "{} shop_web=2",
    "service inspect": "{} shop_web",
    "service logs": "{} shop_web",
    "service ps": "{} shop_web",
    "service rm": "{} shop_web",
    "service rollback": "{} shop_old",
    "service scale": "{} shop_web=2",
    "service update": "--detach {} shop_old",
    "stack deploy": "--resolve-image never --dry-run {}",
    "stack ps": "{} shop",
    "stack rm": "{} values",
    "stack services": "{} shop",
    "stats": "--no-stream {} shop_old",
}
"""The arguments of the commands that need some. `{}` is the place of the option."""

OTHER_LINES = {
    "node demote --format": "--detach {} n3",
    "node promote --format": "--detach {} n4",
    "node update --role": "{} n4",
    "drain --yes": "{} n4",
    "replay --format": f"--events {{}} {RECORDING}",
    "replay --show-key": f"--save run.html {{}} {RECORDING}",
    "service update --detach": "{} shop_old",
    "service update --quiet": "{} shop_old",
    "service update --yes": "--detach --force {} shop_old",
    "events --no-follow": "--until SOON {}",
    "logs --follow": "--until SOON {}",
    "logs --no-task-ids": "--no-trunc {}",
    "service logs --follow": "--until SOON {} shop_web",
    "service logs --latest": "{} shop_old",
    "service logs --no-task-ids": "--no-trunc {} shop_web",
    "stack deploy --detach": "--resolve-image never {}",
    "stack deploy --dry-run": "--resolve-image never --detach {}",
    "stack deploy --quiet": "--resolve-image never --detach {}",
    "stack deploy --timeout": "--resolve-image never -c waiting.yaml --timeout 0.2s {}",
    "stack deploy --no-ordered": "--resolve-image never --dry-run -c ordered.yaml {}",
    "stack deploy --with-registry-auth": "--resolve-image never --dry-run -c unchanged.yaml {}",
    "stack deploy --yes": "--resolve-image never --detach {}",
}
"""For the options that have an effect only beside another."""

VALUES = {
    "drain --detach": "=false",
    "node demote --timeout": "=0s",
    "node promote --timeout": "=0s",
    "run --pull": "=never",
    "run --volume": "=./a:/a",
    "stats --no-stream": "=false",
    "--availability": "=pause",
    "--compose-file": "=waiting.yaml",
    "--filter": "=name=nothing",
    "events --filter": "=text=nothing",
    "--format": "=json",
    "--index": "=5",
    "--label-rm": "=team",
    "node inspect --format": "={{.ID}}",
    "service inspect --format": "={{.ID}}",
    "--order": "=start-first",
    "--profile": "=extra",
    "--replicas": "=2",
    "--resolve-image": "=always",
    "--role": "=manager",
    "--since": "=2099-01-01T00:00:00Z",
    "--size": "=80x24",
    "--status": "=exited",
    "--until": "=2000-01-01T00:00:00Z",
}
VALUES_BY_METAVAR = {
    "CRON": "@daily",
    "DURATION": "1s",
    "EXPR": "node.role==worker",
    "HOST:PORT": "127.0.0.1:7000",
    "HOST[:PORT]": "127.0.0.1:7000",
    "KEY=VALUE": "colour=red",
    "PORT": "8080",
    "PREF": "spread=node.labels.zone",
    "SIGNAL": "SIGINT",
    "SIZE": "64m",
    "ZONE": "UTC",
}

UPDATE_OPTIONS = (
    *("--image", "--env-add", "--env-rm", "--label-add", "--label-rm", "--container-label-add", "--container-label-rm"),
    *("--replicas", "--force", "--rollback", "--with-registry-auth", "--detach", "--quiet", "--yes", "--format"),
    "--constraint-add",
)
"""The options of `service update` that are accepted. The others are refused."""
RUN_OPTIONS = ("--env", "--user", "--workdir", "--entrypoint", "--rm", "--no-deps", "--no-TTY")
REFUSED = ("drain --order", "node update --address", "status --wait", "status --wait-timeout")


class Outcome(NamedTuple):
    """All that a command has done, without what differs between two runs."""

    code: int
    out: str
    err: str
    requests: set[str]
    actions: list[Any]  # its questions, the programs that it has run, and the screens that it has opened


class Machine(ThisMachine):
    """Records the program of `exec` instead of running it."""

    def __init__(self, actions: list[Any]) -> None:
        super().__init__()
        self._actions = actions

    async def run_program(self, argv, *others, **options):
        self._actions.append(argv)
        return 0


class ImpatientTerminal(Terminal):
    """Presses Ctrl-C at a table that would be printed again and again."""

    def show(self, item) -> None:
        if isinstance(item, Listing) and item.live:
            raise KeyboardInterrupt
        super().show(item)


@pytest.fixture
def swarm(fake_swarm, monkeypatch, tmp_path):
    """A swarm with something for every option to show, and a project to deploy."""
    fake_swarm.add_node("n4")
    fake_swarm.find("nodes", "n3")["Spec"]["Labels"]["team"] = "shop"
    fake_swarm.add_service("shop_web", 5, stack="shop")
    old = fake_swarm.add_service("shop_old", stack="shop")
    old["Spec"]["Labels"]["team"] = "shop"
    fake_swarm.add_node("n5")["Spec"]["Availability"] = "pause"
    fake_swarm.add_node("n6")["Spec"]["Availability"] = "drain"
    for kind in ("secret", "config"):
        fake_swarm.add_value(kind, "token", **{"com.docker.stack.namespace": "values"})
        fake_swarm.use_value("shop_old", kind, "token")
    for text in ("one", "two"):
        fake_swarm.log(fake_swarm.tasks_of("shop_web")[0], text)
    for task in fake_swarm.tasks_of("shop_old"):
        fake_swarm.log(task, "started")
    long_ago = now(-AGE_S)
    for table in (fake_swarm.nodes, fake_swarm.services, fake_swarm.tasks, fake_swarm.secrets, fake_swarm.configs):
        for stored in table.values():
            stored |= {"CreatedAt": long_ago, "UpdatedAt": long_ago}
            stored.get("Status", {})["Timestamp"] = long_ago
    fake_swarm.intercept = accept_write
    (tmp_path / "shop").mkdir()
    monkeypatch.chdir(tmp_path / "shop")
    stack_files.write({"web": stack_files.WEB, "extra": stack_files.WEB | {"profiles": ["extra"]}})
    stack_files.write({"web": stack_files.WEB | {"deploy": {"replicas": 9}}}, "waiting.yaml")
    stack_files.write({"web": stack_files.WEB | {"depends_on": ["db"]}, "db": stack_files.WEB}, "ordered.yaml")
    stack_files.write({"web": stack_files.WEB | {"deploy": {"replicas": 5}}}, "unchanged.yaml")
    stack_files.as_deployed_from_file(fake_swarm, "shop_web")
    (fake_swarm.config / "config.json").write_text('{"auths": {"https://index.docker.io/v1/": {"auth": "YTpi"}}}')
    return fake_swarm


def accept_write(request):
    if request.path == "/services/create" and ONE_OFF_SUFFIX.search(request.body["Name"]):
        return 400, {"message": "no room"}  # its command would never end
    return None if request.method in ("GET", "HEAD") else (200, {})


@pytest.fixture
def run(swarm, monkeypatch):
    """Return a function that runs a command line on a terminal, and agrees to every question."""
    actions = []

    def ask(question):
        actions.append(question)
        return True

    def open_screen(command, context, arguments, *others):
        actions.append((context.follow_up, share_address(arguments)))
        return 0

    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setattr("os.isatty", lambda descriptor: True)
    monkeypatch.setattr(run_command, "_confirm", ask)
    monkeypatch.setattr(nodes, "ROLE_TIMEOUT_S", 0.1)
    monkeypatch.setattr(usage, "FIRST_INTERVAL_S", 0)
    monkeypatch.setattr(run_command, "run_follow_up", open_screen)

    def run_line(line: str) -> Outcome:
        for stream in (sys.stdin, sys.stdout, sys.stderr):
            monkeypatch.setattr(stream, "isatty", lambda: True)
        actions.clear()
        swarm.requests.clear()
        words = split_line(line.replace("SOON", str(time.time() + 2)))
        parsed = parse(["--docker", swarm.context, "--write", *words])
        out = io.StringIO()
        err = io.StringIO()
        terminal = ImpatientTerminal(out, err, parsed.format, parsed.is_quiet, 200)
        code = run_command.run(parsed, terminal, Machine(actions))
        requests = set(map(describe_request, swarm.requests))
        texts = (CHANGING_TEXT.sub("", stream.getvalue()) for stream in (out, err))
        return Outcome(code, *texts, requests, [*actions, parsed.is_plain])

    return run_line


def describe_request(request) -> str:
    query = {name: value for name, value in request.query.items() if name not in ("since", "until")}
    body = ONE_OFF_SUFFIX.sub("", json.dumps(request.body, sort_keys=True))
    return f"{request.method} {request.path} {query} {body}"


def options_of(command: Command) -> list[Parameter | IndexedParameter]:
    """Of the common options, `--cluster` is always refused, and `--help` runs no command."""
    common = [option for option in common_options(command) if option is FORMAT]
    return [parameter for parameter in (*command.parameters, *common) if parameter.flags]


def with_value(command: Command, option: Parameter | IndexedParameter) -> str:
    flag = option.flags[-1]
    if value := VALUES.get(f"{command.words} {flag}") or VALUES.get(flag):
        return flag + value
    if option.is_flag:
        return flag
    choice = option.metavar.partition("|")[0] if "|" in option.metavar else "1"
    return f"{flag}={VALUES_BY_METAVAR.get(option.metavar, choice)}"


def is_refused(command: Command, flag: str) -> bool:
    if command.words == "service update":
        return flag not in UPDATE_OPTIONS
    if command.words == "run":
        return flag not in RUN_OPTIONS
    return f"{command.words} {flag}" in REFUSED


def ignored_in_manual() -> set[str]:
    """Return the manual's ignored options, as `--consistent` for every command or as `logs --all` for one."""
    page = (ROOT / "docs/reference/real-swarm.md").read_text()
    section = page.partition("### Options without effect")[2].partition("\n#")[0]
    first_cells = (row.split("|")[1] for row in section.splitlines() if row.startswith("| `"))
    return {name for cell in first_cells for name in re.findall("`(.*?)`", cell)}


@pytest.mark.slow
@pytest.mark.parametrize("words", AVAILABLE)
def test_every_option_has_an_effect_is_refused_or_is_listed_as_ignored(run, words):
    command = AVAILABLE[words]
    ignored = ignored_in_manual()
    without: dict[str, Outcome] = {}
    for option in options_of(command):
        flag = option.flags[-1]
        if flag == "--accept-risk":  # it needs a refusal; the tests of each refusal try it
            continue
        name = f"{words} {flag}"
        line = f"{words} {OTHER_LINES.get(name) or LINES.get(words, '{}')}"
        if line not in without:
            without[line] = run(line.replace("{}", ""))
            assert run(line.replace("{}", "")) == without[line], f"`{line}` is not repeatable"
        outcome = run(line.replace("{}", with_value(command, option)))
        if is_refused(command, flag):
            assert outcome.code in (1, 2), name
            assert NAMES_A_WAY.search(outcome.err), name
            assert not any(request.startswith(("POST", "DELETE")) for request in outcome.requests), name
        elif ignored & {name, flag}:
            assert outcome == without[line], f"{name} has an effect, but is listed as ignored"
        else:
            assert outcome.code in (0, 3, INTERRUPTED, without[line].code), (name, outcome.err)
            assert outcome != without[line], f"{name} is accepted and ignored"


def test_the_manual_lists_only_options_that_exist():
    flags = [(words, option.flags[-1]) for words, command in AVAILABLE.items() for option in options_of(command)]
    ignored = ignored_in_manual()
    assert "--consistent" in ignored
    assert ignored <= {name for words, flag in flags for name in (flag, f"{words} {flag}")}


def test_every_other_command_is_refused_with_a_way(shell):
    for command in UNAVAILABLE:
        values = Arguments.of(command.parameters).values
        parsed = parse(["--docker", "prod", "--write"])._replace(name=command.name, values=values)
        assert NAMES_A_WAY.search(shell.run(parsed, expect=1).err), command.words


@pytest.mark.parametrize("kind", ["secret", "config"])
def test_a_new_value_is_rolled_out_by_a_deploy(shell, kind):
    said = shell(f"--write {kind} update token token.txt", expect=1).err
    assert said.endswith("with: swarmtui --docker prod --write stack deploy STACK\n")

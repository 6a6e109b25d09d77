"""Command lines parse as users type them, and each mistake gives a one-line error with exit code 2."""

import re
from importlib import import_module
from pathlib import Path

import pytest

from swarmtui.commands import registry
from swarmtui.commands.registry import GROUPS, REGISTRY
from swarmtui.interpreter.formats import Style
from swarmtui.interpreter.grammar import UsageProblem, parse, split_line, subcommands
from swarmtui.interpreter.help_text import command_help, group_help


@pytest.mark.parametrize(
    ("line", "name", "values"),
    [
        ("up -d --wait-timeout 1m", "up", {"detach": True, "wait_timeout": 60.0}),
        ("up -f x.toml --managers 5 --workers 2", "up", {"file": ("x.toml",), "managers": 5, "workers": 2}),
        ("up", "up", {"wait_timeout": None, "foreground": False}),
        ("down --volumes", "down", {"volumes": True}),
        ("ls -q", "ls", {"quiet": True}),
        ("console --read-only", "console", {"read_only": True}),
        ("console --watch", "console", {"read_only": True}),
        ("status", "status", {}),
        ("ps -a web.2", "ps", {"all": True, "target": ("web.2",)}),
        ("logs -f web ticker", "logs", {"follow": True, "targets": ("web", "ticker")}),
        ("logs -n 5 --since 1m web", "logs", {"tail": 5}),
        ("events --no-follow --filter kind=election", "events", {"no_follow": True, "filter": (("kind", "election"),)}),
        ("kill leader n2 --for 30s", "kill", {"targets": ("leader", "n2"), "for_s": 30.0}),
        ("start n1", "start", {"targets": ("n1",)}),
        ("partition n1 n2 / n3 n4 --for 1m30s", "partition", {"nodes": ("n1", "n2", "/", "n3", "n4"), "for_s": 90.0}),
        ("cut n1 n2 --one-way", "cut", {"source": "n1", "target": "n2", "one_way": True}),
        (
            "link n1 n2 delay=200ms jitter=50ms loss=10%",
            "link",
            {"amounts": (("delay_ms", 200.0), ("jitter_ms", 50.0), ("loss", 0.1))},
        ),
        ("heal", "heal", {"nodes": ()}),
        ("undo", "undo", {}),
        ("drain n2 n3", "drain", {"nodes": ("n2", "n3")}),
        ("node update --label-add a=b --availability drain n1", "node update", {"label_add": (("a", "b"),)}),
        ("service scale web=5 api=0", "service scale", {"services": (("web", 5), ("api", 0))}),
        ("service update --env-add A=b web -- sleep --x 1", "service update", {"command": ("sleep", "--x", "1")}),
        ("run web -- a --help", "run", {"service": "web", "command": ("a", "--help")}),
        ("run -f x.toml -e A=b --rm web a -- -x", "run", {"env": ("A=b",), "command": ("a", "--", "-x")}),
        ("run --file=x.toml web", "run", {"file": ("x.toml",), "command": ()}),
        ("kv put color green", "kv put", {"key": "color", "value": "green"}),
        ("kv put color -", "kv put", {"value": "-"}),
        ("kv put -- color -5", "kv put", {"value": "-5"}),
        ("kv cas color 0 x", "kv cas", {"version": 0}),
        ("raft log -n 3 n2", "raft log", {"tail": 3, "node": "n2"}),
    ],
)
def test_valid_command_lines_are_parsed(line, name, values):
    parsed = parse(split_line(line))
    assert parsed.command is not None
    assert parsed.command.words == name
    assert {key: parsed.arguments.values[key] for key in values} == values


@pytest.mark.parametrize(
    ("line", "sentence"),
    [
        ("statsu", "unknown command 'statsu'; did you mean 'status'? See 'swarmtui --help'"),
        ("stauts", "did you mean 'status'?"),
        ("inspect web", "did you mean 'node inspect' or 'service inspect'?"),
        ("init", "unknown command 'init'; use: swarmtui up."),
        ("compose up -d", "unknown command 'compose'; leave that word out, as in: swarmtui up."),
        ("docker-compose up", "leave that word out"),
        ("kill -9 web", "no such option '-9'; kill always sends SIGKILL. To stop gracefully: swarmtui stop TARGET."),
        ("stack deploy --env-file a", "--env-file goes before the command: swarmtui --env-file FILE stack deploy."),
        ("stack config --env-file=a", "--env-file goes before the command: swarmtui --env-file FILE stack config."),
        ("--docker m1 stack deploy --env-file a", "swarmtui --docker CONTEXT [--write] --env-file FILE stack deploy."),
        ("ps --env-file a", "no such option '--env-file'"),
        ("kill -TERM web", "kill always sends SIGKILL"),
        ("logs -5 web", "no such option '-5'. See"),
        ("stat", "unknown command 'stat'; did you mean 'stats'?"),
        ("put", "did you mean 'kv put'?"),  # not the harmful 'cut'
        ("kil n1", "unknown command 'kil'; did you mean 'kill'?"),
        ("rollback web", "unknown command 'rollback'; did you mean 'service rollback'?"),
        ("xyzzy", "unknown command 'xyzzy'. See 'swarmtui --help'"),
        ("service crate", "unknown service command 'crate'; did you mean 'create'?"),
        ("plugin ls", "unknown command 'plugin'"),
        ("kv get", "missing argument 'KEY'. See 'swarmtui kv get --help'"),
        ("kv get a b", "got unexpected extra argument (b)"),
        (
            "kv put neg -5",
            "no such option '-5'; put -- before a value that starts with a dash: swarmtui kv put -- KEY VALUE. See",
        ),
        ("logs --index 2 web", "web.2"),
        ("up --managers x", "'x' is not a whole number"),
        ("up --wait-timeout 5x", "invalid duration '5x'"),
        ("up --managers", "requires an argument"),
        ("--cluster '' down", "--cluster needs a value"),
        ("down --cluster ''", "--cluster needs a value"),
        ("service scale web", "expected SERVICE=REPLICAS, such as web=5"),
        ("service scale web=-1", "must be a whole number from 0 to"),
        ("service update web sleep 100", "the command to run goes after --"),
        ("service create web:1 --", "missing command after --"),
        ("service create web:1 --nmae x -- serve", "no such option '--nmae'"),
        ("service create --name a/b -- x", "invalid service name"),
        ("service create -p 80:x -- x", "invalid port '80:x'"),
        ("service create --constraint node.lables.a==b -- x", "unknown key 'node.lables.a'"),
        ("service create --restart-condition always -- x", "must be one of none, on-failure, any"),
        ("service create --reserve-memory 1MB -- x", "at least 4MB"),
        ("service create --stop-signal KILLL -- x", "did you mean SIGKILL"),
        ("service create --mode job -- x", "must be replicated, global, replicated-job or global-job"),
        ("service ls --filter web", "invalid filter 'web': expected KEY=VALUE"),
        ("kv cas k v x", "invalid version"),
        ("kv cas k 9999999999999999999 x", "invalid version"),
        ("link n1 n2 delay=2", "invalid duration"),
        ("link n1 n2 loss=200%", "expected 0% to 100%"),
        ("link n1 n2 speed=3", "unknown link setting"),
        ("logs --since yesterday web", "invalid time"),
        ("logs -n many web", "invalid number of lines"),
        ("kill n1 --for 0s", "must be greater than zero"),
        ("raft log -n 0", "invalid number of entries"),
        ("node update --availability gone n1", "must be one of active, pause, drain"),
        ("status --format {{range}}", "unsupported tag {{range}}"),
        ("status --format tabel", "expected table, json, plain"),
        ("status --format {{.A", "is missing a closing"),
        (
            "service create --mount type=bind,src=/,dst=/x -- x",
            "Docker's --mount is not supported: use: swarmtui docker service create. See",
        ),
        (
            "service create --no-resolve-image -- x",
            "Docker's --no-resolve-image is not supported: use: swarmtui docker service create",
        ),
        (
            "service create -ud -- x",
            "Docker's -u is not supported: use: swarmtui docker service create. See",
        ),
        (
            "service update --sysctl-add x web",
            "Docker's --sysctl-add is not supported:",
        ),
        (
            "service update --rollback-failure-action rollback web",
            "'rollback' must be pause or continue: a rollback cannot be rolled back",
        ),
        ("service logs --details web", "Docker's --details is not supported: there are no log driver details"),
        ("service update --network-add x web", "use: swarmtui docker service update"),
        ("--docker prod service update --network-add x web", "use: docker --context prod service update"),
        ("network ls", "use: swarmtui docker network"),
        ("service remove web", "use: swarmtui docker service remove"),
        ("service update --nonsense web", "no such option '--nonsense'"),
        ("--claster x status", "no such option: --claster; did you mean '--cluster'?"),
        ("--cluster", "--cluster needs a value"),
        ("kv put 'a b", "cannot parse the command line"),
    ],
)
def test_a_mistake_gives_a_one_line_usage_error(line, sentence):
    with pytest.raises(UsageProblem) as problem:
        parse(split_line(line))
    text = str(problem.value)
    assert sentence in text
    assert "\n" not in text
    assert problem.value.exit_code == 2


def test_options_after_dashes_belong_to_the_services_command():
    parsed = parse(["service", "create", "--name", "x", "--", "prog", "--help", "-d", "--", "y"])
    assert parsed.help is None
    assert parsed.arguments.get_texts("command") == ("prog", "--help", "-d", "--", "y")
    assert parsed.arguments.by_name("image") is None


def test_global_options_work_before_and_after_the_command():
    for line in (
        "--cluster dev --format json status",
        "status --cluster dev --format=json",
        "--cluster=dev status --format json",
    ):
        parsed = parse(split_line(line))
        assert parsed.cluster == "dev"
        assert parsed.format.style is Style.JSON


def test_swarmtui_in_front_is_allowed_in_a_line():
    assert parse(split_line("swarmtui status")).command is REGISTRY[("status",)]


def test_help_is_returned_for_groups_help_flags_and_the_help_command():
    assert parse([]).command is None
    assert parse([]).help is None
    assert parse(["--help"]).help == group_help()
    assert parse(["help"]).help == group_help()
    assert parse(["--version"]).help.startswith("swarmtui ")
    assert parse(["service"]).help == group_help(("service",))
    assert parse(["service", "--help"]).help == group_help(("service",))
    assert parse(["help", "service", "scale"]).help == command_help(REGISTRY[("service", "scale")])
    assert parse(["service", "scale", "--help"]).help == command_help(REGISTRY[("service", "scale")])
    assert parse(["kv", "get", "-h"]).help == command_help(REGISTRY[("kv", "get")])


@pytest.mark.parametrize("command", REGISTRY.values(), ids=lambda command: command.words)
def test_every_command_has_help_that_names_its_parameters(command):
    text = command_help(command)
    assert text.startswith(f"Usage:  swarmtui {command.words}")
    assert command.summary.split()[0] in text
    for parameter in command.parameters:
        for name in parameter.flags:
            assert name in text
    assert max(len(line) for line in text.splitlines()) <= 100


def test_every_example_parses():
    for command in REGISTRY.values():
        for example in command.examples:
            parsed = parse(split_line(re.sub("[<>] .*", "", example)))
            assert parsed.command is command


def test_the_registry_names_every_command_of_every_module():
    modules = [import_module(f"swarmtui.commands.verbs.{module}") for module, _ in registry.MODULES]
    assert dict(REGISTRY) == {command.name: command for module in modules for command in module.COMMANDS}
    for file in Path(registry.__file__).parent.rglob("*.py"):  # no module with commands is missing from the registry
        assert not re.search(r"^COMMANDS\b", file.read_text(), re.MULTILINE) or file.stem in dict(registry.MODULES)


def test_every_command_group_has_a_summary():
    assert {name[0] for name in REGISTRY if len(name) > 1} == set(GROUPS)
    assert subcommands(("node",)) == ("ls", "inspect", "ps", "update", "promote", "demote", "rm")


def test_swarm_join_token_is_not_a_command():
    words = {command.words for command in REGISTRY.values()}
    for later in ("swarm join-token",):
        assert later not in words


def test_every_fault_command_says_how_to_undo_it():
    for command in REGISTRY.values():
        if command.risk == "fault":
            assert command.undo or command.words == "restart"


@pytest.mark.parametrize("line", ["run --help", "run -e A=b --help", "run -h web ls"])
def test_help_before_the_program_shows_the_help_of_run(line):
    assert (parse(split_line(line)).help or "").startswith("Usage:  swarmtui run [OPTIONS] SERVICE [COMMAND [ARG...]]")

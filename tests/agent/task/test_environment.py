"""A task's environment and command line: precedence, templates, program lookup and error messages."""

import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from swarmtui.agent.task.environment import Program, TaskEnvironment, expand_templates, make_program
from swarmtui.agent.task.executor import TaskRejected
from swarmtui.manager.tasks import new_task
from swarmtui.objects.health import needs_task_port
from swarmtui.objects.records import Service, Task
from swarmtui.objects.specs import HOSTNAME_LABEL, ContainerSpec, HealthConfig, Mount, PortConfig, ServiceSpec, TaskSpec
from swarmtui.objects.states import MountType, TaskState
from tests.agent.fakes import NODE, make_task
from tests.agent.task.environments import task_environment


def task_of(*args: str, env: tuple[str, ...] = (), **more: Any) -> Task:
    container = ContainerSpec(args=args or ("true",), env=env, dir=more.pop("dir", ""), labels=more.pop("labels", {}))
    return make_task("t1", spec=TaskSpec(container_spec=container), **more)


def make(task: Task, task_env: TaskEnvironment, port: int = 0, addresses: dict[str, str] | None = None) -> Program:
    return make_program(task, task_env, port, task_env.directory / "tasks/t1/private", addresses or {})


def test_variables_from_later_sources_override_earlier_ones(tmp_path: Path) -> None:
    (tmp_path / ".env").write_text("A=env file\nB=env file\nPORT=1\n")
    task_env = task_environment(tmp_path, A="shell", B="shell", C="shell", PORT="0", SWARMTUI_SLOT="9")
    env = make(task_of(env=("B=service", "GREETING=slot {{.Task.Slot}}")), task_env, port=20_001).env
    assert (env["A"], env["B"], env["C"]) == ("env file", "service", "shell")
    assert (env["PORT"], env["SWARMTUI_SLOT"], env["GREETING"]) == ("20001", "1", "slot 1")
    assert make(task_of(env=("PORT=7",)), task_env, port=20_001).env["PORT"] == "7"


def test_swarmtui_sets_its_own_variables_and_drops_inherited_ones(tmp_path: Path) -> None:
    task_env = task_environment(tmp_path, SWARMTUI_TASK="outer", SWARMTUI_OLD_ADDR="outer", SWARMTUI_VOLUME_A="outer")
    task = task_of(ports=(PortConfig(8080),))
    env = make(task, task_env, addresses={"web": "127.0.0.1:8080", "my-api": "127.0.0.1:9090"}).env
    own = {key: value for key, value in env.items() if key.startswith("SWARMTUI_")}
    assert own == {
        "SWARMTUI_NODE": "n1",
        "SWARMTUI_SERVICE": "web",
        "SWARMTUI_SLOT": "1",
        "SWARMTUI_TASK": "c1/node1/t1",
        "SWARMTUI_TASK_DIR": str(task_env.directory / "tasks/t1/private"),
        "SWARMTUI_CLUSTER": str(task_env.directory / "tasks/t1/private/cluster"),
        "SWARMTUI_NODE_STATE": str(task_env.directory / "agent.json"),
        "SWARMTUI_WEB_ADDR": "127.0.0.1:8080",
        "SWARMTUI_MY_API_ADDR": "127.0.0.1:9090",
    }
    assert env["PYTHONUNBUFFERED"] == "1"
    assert "PORT" not in env


def test_nothing_overrides_the_mark_by_which_processes_are_found(tmp_path: Path) -> None:
    program = make(task_of(env=("SWARMTUI_TASK=hidden",)), task_environment(tmp_path))
    assert program.env["SWARMTUI_TASK"] == "c1/node1/t1"


def test_the_interpreters_directory_comes_last_in_path(tmp_path: Path) -> None:
    own = os.path.dirname(sys.executable)
    assert make(task_of(), task_environment(tmp_path, PATH="/usr/bin:/bin")).env["PATH"] == f"/usr/bin:/bin:{own}"
    assert make(task_of(env=("PATH=/bin",)), task_environment(tmp_path)).env["PATH"] == f"/bin:{own}"


def test_templates_are_filled_in_as_docker_does(tmp_path: Path) -> None:
    text = (
        "{{.Service.ID}} {{.Service.Name}} {{.Node.ID}} {{ .Node.Hostname }} {{.Task.ID}} {{.Task.Name}} "
        '{{.Task.Slot}} {{.Task.Port}} {{index .Service.Labels "tier"}} {{add 4999 .Task.Slot}} {{"{{"}}.Task.Slot}}'
    )
    argv = make(task_of("echo", text, labels={"tier": "front"}), task_environment(tmp_path), port=20_001).argv
    assert argv[1] == "s1 web node1 n1 t1 web.1.t1 1 20001 front 5000 {{.Task.Slot}}"
    assert make(task_of("echo", "{{.Task.Slot}}", slot=0), task_environment(tmp_path)).argv[1] == "node1"


LABEL = '{{index .Service.Labels "tier"}}'


@pytest.mark.parametrize(
    "fields",
    [
        {"command": (LABEL,)},
        {"args": (LABEL,)},
        {"env": (f"A={LABEL}",)},
        {"dir": LABEL},
        {"healthcheck": HealthConfig(("CMD", LABEL))},
        {"mounts": (Mount(MountType.VOLUME, LABEL, "/data"),)},
        {"engine_options": {"Hostname": LABEL}},
        {"labels": {HOSTNAME_LABEL: LABEL, "tier": "of the container"}},
    ],
)
def test_a_template_gets_the_label_of_the_service(fields: dict[str, Any]) -> None:
    spec = ServiceSpec("web", labels={"tier": "front", "unused": "x"}, task_template=TaskSpec(ContainerSpec(**fields)))
    task = new_task(
        Service(id="s1", spec=spec), "t1", slot=1, node_id="", history=(), desired=TaskState.RUNNING, wall=0
    )
    assert expand_templates(LABEL, task, NODE, 0, str) == "front"
    assert task.service_labels == {"tier": "front"}


@pytest.mark.parametrize("text", ["{{.Task.Slto}}", "{{.Secret}}", "{{"])
def test_an_unknown_template_is_refused(tmp_path: Path, text: str) -> None:
    for task in (task_of("echo", text), task_of(env=(f"A={text}",)), task_of(dir=text)):
        with pytest.raises(TaskRejected, match=r"unknown template|template is missing its closing"):
            make(task, task_environment(tmp_path))


def test_programs_are_found_in_the_tasks_own_path_and_directory(tmp_path: Path) -> None:
    task_env = task_environment(tmp_path)
    tool = tmp_path / "bin" / "tool"
    tool.parent.mkdir()
    tool.write_text("#!/bin/sh\n")
    tool.chmod(0o755)
    (tmp_path / "sub").mkdir()
    assert make(task_of("tool", env=(f"PATH={tmp_path}/bin",)), task_env).argv[0] == str(tool)
    assert make(task_of("tool", env=("PATH=bin",)), task_env).argv[0] == str(tool)
    assert make(task_of("tool", env=("PATH=../bin",), dir="sub"), task_env).argv[0] == f"{tmp_path}/sub/../bin/tool"
    assert make(task_of("./bin/tool"), task_env).argv[0] == f"{tmp_path}/./bin/tool"
    program = make(task_of("../bin/tool", dir="sub"), task_env)
    assert (program.cwd, program.argv[0]) == (f"{tmp_path}/sub", f"{tmp_path}/sub/../bin/tool")
    assert make(task_of(), task_env).cwd == str(tmp_path)


@pytest.mark.parametrize(
    ("task", "reason"),
    [
        (task_of("no-such-program"), 'exec: "no-such-program": executable file not found in $PATH'),
        (task_of("./nothing"), 'exec: "./nothing": no such file'),
        (task_of("./.swarmtui"), "permission denied"),
        (task_of("true", dir="nowhere"), r"working directory .*/nowhere does not exist"),
        (task_of(""), "the command is empty"),
        (make_task("t1"), "has no command"),
    ],
)
def test_an_invalid_command_or_directory_rejects_the_task(tmp_path: Path, task: Task, reason: str) -> None:
    with pytest.raises(TaskRejected, match=reason.replace("$", r"\$")):
        make(task, task_environment(tmp_path))


def test_an_invalid_dotenv_line_is_skipped_with_a_warning(tmp_path: Path) -> None:
    (tmp_path / ".env").write_bytes(b'\xef\xbb\xbfA=1\r\nwhat is this\r\nB="$A and ${HOME}" # na\xefve\r\n')
    program = make(task_of(), task_environment(tmp_path, HOME="/home/me"))
    assert (program.env["A"], program.env["B"]) == ("1", "1 and /home/me")
    (note,) = program.notes
    assert note.startswith(f"{tmp_path / '.env'}: line 2")
    assert note.endswith("is not a valid variable; expected KEY=value; the line is ignored")


def test_programs_of_swarmtui_run_under_its_own_interpreter(tmp_path: Path) -> None:
    task_env = task_environment(tmp_path)
    program = make(task_of("python", "-m", "swarmtui.demo.web"), task_env)
    assert program.argv == (
        sys.executable,
        "-P",
        str(Path(__file__).parents[3] / "swarmtui/program.py"),
        "swarmtui.demo.web",
    )
    assert "PYTHONPATH" not in program.env  # `swarmtui lock` would pass it on to the user's program.
    other = make(task_of("python3", "-m", "swarmtuition"), task_env)
    assert other.argv[1:] == ("-m", "swarmtuition")
    assert "PYTHONPATH" not in other.env


def test_only_tasks_that_publish_or_mention_a_port_get_one() -> None:
    assert not needs_task_port((), ContainerSpec(args=("serve",)))
    assert needs_task_port((PortConfig(8080),), ContainerSpec())
    assert needs_task_port((), ContainerSpec(args=("serve", "{{.Task.Port}}")))
    assert needs_task_port((), ContainerSpec(env=("ADDRESS=:{{.Task.Port}}",)))


def test_a_volume_is_created_when_a_service_mentions_it(tmp_path: Path) -> None:
    task_env = task_environment(tmp_path)
    volumes = tmp_path / ".swarmtui" / "volumes"
    program = make(task_of("true", '--data={{.Volume "pg-data"}}', env=("LOGS=$SWARMTUI_VOLUME_LOGS",)), task_env)
    assert program.argv[1] == f"--data={volumes}/pg-data"
    assert program.env["SWARMTUI_VOLUME_PG_DATA"] == f"{volumes}/pg-data"
    assert program.env["SWARMTUI_VOLUME_LOGS"] == f"{volumes}/logs"
    assert sorted(path.name for path in volumes.iterdir()) == ["logs", "pg-data"]
    again = make(task_of("sh", "-c", "ls $SWARMTUI_VOLUME_PG_DATA"), task_env)
    assert again.env["SWARMTUI_VOLUME_PG_DATA"] == f"{volumes}/pg-data"
    assert len(list(volumes.iterdir())) == 2


def test_volumes_that_share_a_variable_are_kept_apart(tmp_path: Path) -> None:
    task_env, variable = task_environment(tmp_path), "SWARMTUI_VOLUME_PG_DATA"
    for name in ("pg-data", "pg_data", "pg.data") * 2:
        container = ContainerSpec(args=("echo", f"${variable}"), mounts=(Mount(MountType.VOLUME, name, "/data"),))
        program = make(make_task("t1", spec=TaskSpec(container)), task_env)
        assert program.env[variable] == f"{tmp_path}/.swarmtui/volumes/{name}"
    assert variable not in make(task_of(), task_env).env
    with pytest.raises(TaskRejected, match=r"could be the volume pg-data or pg\.data or pg_data; name the one"):
        make(task_of("echo", f"${variable}"), task_env)


@pytest.mark.parametrize("directory", ["plain", "Application Support", 'it\'s "$HOME" `id` \\ (*)'])
@pytest.mark.parametrize(
    "line",
    [
        "printf %s VOLUME/file",
        'printf %s "VOLUME/file"',
        "printf %s 'VOLUME/file'",
        'printf %s "$(printf %s VOLUME)/file"',
        'printf %s "$(true)VOLUME/file"',
        """: "it's" \\" VOLUME; printf %s VOLUME/file""",
        "# it's a comment\nprintf %s VOLUME/file",
        "tr -d '\\n' <<'END'\nVOLUME/file\nEND",
        ": <<-END\nit's\n\tEND\nprintf %s VOLUME/file",
        "printf %s <<END VOLUME/file\nEND",
        ": $((1 << 2))\nprintf %s VOLUME/file",
    ],
)
def test_a_shell_reads_the_path_of_a_volume_as_one_word(tmp_path: Path, directory: str, line: str) -> None:
    line = line.replace("VOLUME", '{{.Volume "data"}}')
    container = ContainerSpec(args=("sh", "-ec", line), healthcheck=HealthConfig(test=("CMD-SHELL", line)))
    program = make(make_task("t1", spec=TaskSpec(container)), task_environment(tmp_path / directory))
    for argv in (program.argv, program.test[1:]):
        assert subprocess.check_output(argv, text=True) == f"{tmp_path / directory}/.swarmtui/volumes/data/file"


@pytest.mark.parametrize(
    "words",
    [
        "bash -euo pipefail -c LINE",
        "bash -Eeuco pipefail LINE",
        "bash --norc --rcfile none +O extglob -c -e -- LINE",
        "env A=1 nice sh -c LINE",
        "sh -c ARGUMENT sh -c PATH",
        "sh script.sh -c PATH",
    ],
)
def test_only_the_line_that_a_shell_parses_is_quoted(tmp_path: Path, words: str) -> None:
    task_env, path = task_environment(tmp_path / "my shop"), '{{.Volume "data"}}'
    (task_env.base / "script.sh").write_text('printf %s "$2"')
    texts = {"LINE": f'printf %s "`printf %s {path}`"', "ARGUMENT": 'printf %s "$2"', "PATH": path}
    program = make(task_of(*(texts.get(word, word) for word in words.split())), task_env)
    said = subprocess.check_output(program.argv, text=True, cwd=program.cwd)
    assert said == f"{task_env.state_directory}/volumes/data"


@pytest.mark.parametrize("name", ["../x", "", ".hidden", "a/b"])
def test_a_volume_name_cannot_escape_the_volumes_directory(tmp_path: Path, name: str) -> None:
    with pytest.raises(TaskRejected, match="unknown template"):
        make(task_of("true", f'{{{{.Volume "{name}"}}}}'), task_environment(tmp_path))


def test_a_compose_volume_of_a_process_gets_a_variable(tmp_path: Path) -> None:
    container = ContainerSpec(args=("true",), mounts=(Mount(MountType.VOLUME, "pgdata", "/var/lib/postgresql/data"),))
    program = make(make_task("t1", spec=TaskSpec(container)), task_environment(tmp_path))
    assert program.env["SWARMTUI_VOLUME_PGDATA"] == str(tmp_path / ".swarmtui/volumes/pgdata")


def test_a_task_runs_as_another_user_only_for_root(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    task = make_task("t1", spec=TaskSpec(ContainerSpec(args=("true",), user="nobody")))
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    program = make(task, task_environment(tmp_path))
    assert program.argv[0].endswith("/true")
    assert program.notes == ("user nobody is ignored: swarmtui must run as root to run tasks as another user",)
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    program = make(task, task_environment(tmp_path))
    assert program.argv[0].endswith("/setpriv")
    assert (program.env["USER"], program.notes) == ("nobody", ())

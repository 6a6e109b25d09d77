"""Tab completion, as a table of cases and in real bash, zsh and fish."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from swarmtui.client.discovery import default_cluster_parent
from swarmtui.commands.framework.index import INDEX
from swarmtui.commands.verbs.completion import SCRIPTS
from swarmtui.interpreter.completion import FILE, Completion, completions, split_line
from swarmtui.interpreter.completion_names import cluster_seems_running, complete_names, fetch_names
from swarmtui.objects.identifiers import new_id
from swarmtui.objects.operations import Create, Put
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ContainerSpec, ReplicatedMode, ServiceSpec, TaskSpec
from tests.commands.fakes import FakeCluster

NAMES = {
    "node": ("n1", "n2"),
    "service": ("web", "worker"),
    "target": ("n1", "n2", "web", "web.1"),
    "task": ("web", "web.1"),
    "key": ("color", "count"),
    "cluster": ("shop",),
}


def offered(line: str, cluster: str = "") -> list[str]:
    def names(where: str, kind: str, begun: str) -> list[Completion]:
        assert where == cluster
        return [Completion(name) for name in NAMES[kind]]

    return [found.word for found in completions(split_line(f"swarmtui {line}"), names)]


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("serv", ["service"]),
        ("service s", ["scale"]),
        ("service rm ", ["web", "worker"]),
        ("service rm web ", ["worker"]),  # web is already on the line
        ("service rm we", ["web"]),
        ("service scale w", ["web=", "worker="]),
        ("help serv", ["service"]),
        ("help service sc", ["scale"]),
        ("kill ", ["n1", "n2", "web", "web.1"]),
        ("exec ", ["web", "web.1"]),
        ("run web python ma", [FILE.word]),
        ("exec web.1 cat ", [FILE.word]),
        ("kill --f", ["--for", "--format"]),
        ("kill --for ", []),  # a duration
        ("kill --for 5s w", ["web", "web.1"]),
        ("kill -y --y", []),
        ("cut n1 ", ["n2", "web", "web.1"]),
        ("cut n1 n2 ", []),
        ("link n1 n2 d", ["delay="]),
        ("partition n1 ", ["/", "n2", "web", "web.1"]),
        ("kv get c", ["color", "count"]),
        ("kv put color ", []),
        ("raft snapshot s", ["save"]),
        ("raft snapshot n", ["n1", "n2"]),
        ("node update --role ", ["manager", "worker"]),
        ("node update --role=m", ["--role=manager"]),
        ("node update --availability d", ["drain"]),
        ("service create --mode g", ["global", "global-job"]),
        ("service update --label-add a=b --label-a", ["--label-add"]),  # may be repeated
        ("service update --label-add a=b w", ["web", "worker"]),
        ("up --file ", [FILE.word]),
        ("up --file=", []),  # the shell completes files itself
        ("lock deploy -- ", [FILE.word]),
        ("lock deploy -- ./deploy.sh --he", [FILE.word]),
        ("--cl", ["--cluster"]),
        ("--cluster ", ["shop"]),
        ("completion z", ["zsh"]),
        ("nonsense ", []),
        ("nonsense --", []),
    ],
)
def test_a_partial_line_gets_the_expected_completions(line: str, words: list[str]) -> None:
    assert offered(line) == words


def test_names_come_from_the_cluster_selected_on_the_line() -> None:
    assert offered("--cluster shop kill w", "shop") == ["web", "web.1"]
    assert offered("kill --cluster=shop w") == offered("kill w")
    assert offered("kill --cluster shop w", "shop") == ["web", "web.1"]


def test_every_command_and_option_is_offered_with_what_it_does() -> None:
    for entry in INDEX.values():
        *before, last = entry.name
        found = {one.word: one.text for one in completions([*before, last], lambda *_: ())}
        assert found[last] == entry.summary
        flags = {one.word for one in completions([*entry.name, "--"], lambda *_: ())}
        assert {option.flags[-1] for option in entry.parameters if option.flags} <= flags


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("swarmtui", []),
        ("swarmtui ", [""]),
        ("swarmtui kv get 'my k", ["kv", "get", "my k"]),
        ('swarmtui kv get "my key" ', ["kv", "get", "my key", ""]),
        ("swarmtui kv get my\\ ", ["kv", "get", "my "]),
    ],
)
def test_a_partial_line_is_split_as_bash_would(line: str, words: list[str]) -> None:
    assert split_line(line) == words


async def test_names_come_from_the_cluster(tmp_path: Path) -> None:
    cluster = FakeCluster(tmp_path, 1, 1)
    spec = ServiceSpec("web", task_template=TaskSpec(ContainerSpec(args=("x",))), mode=ReplicatedMode(1))
    cluster.write(Create(Service(id=new_id(), spec=spec)), Put("color", b"red"))
    cluster.run_services()
    for kind, names in {
        "node": ["n1", "n2", "leader", "follower", "worker"],
        "service": ["web"],
        "target": ["n1", "n2", "leader", "follower", "worker", "web", "web.1"],
        "task": ["web", "web.1"],
        "key": ["color"],
    }.items():
        assert [found.word for found in await fetch_names(cluster, kind, "")] == names


def test_a_cluster_is_asked_only_where_one_seems_to_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The check must agree with `find_cluster`, which is too slow to import."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    below = tmp_path / "project" / "src"
    below.mkdir(parents=True)
    monkeypatch.chdir(below)
    assert not cluster_seems_running()
    for base in (default_cluster_parent(), below.parent):
        host = base / ".swarmtui" / "host.json"
        host.parent.mkdir(parents=True)
        host.touch()
        assert cluster_seems_running()
        host.unlink()
        assert not cluster_seems_running()


def test_a_directory_that_was_deleted_has_no_cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.delenv("SWARMTUI_CLUSTER", raising=False)
    (gone := tmp_path / "gone").mkdir()
    monkeypatch.chdir(gone)
    gone.rmdir()
    assert list(complete_names("", "node", "")) == []
    assert list(complete_names("shop", "node", "")) == []


def test_without_a_cluster_little_is_imported(tmp_path: Path) -> None:
    """Completion runs on every press of Tab, and takes 30 ms on an idle machine."""
    program = (
        "import sys; from swarmtui.cli.start import main; sys.argv[1:] = ['__complete', 'zsh', 'kill', '']; main(); "
        "print(*sys.modules)"
    )
    environment = {**os.environ, "XDG_STATE_HOME": str(tmp_path), "SWARMTUI_CLUSTER": ""}
    done = subprocess.run(
        [sys.executable, "-c", program], cwd=tmp_path, env=environment, capture_output=True, text=True
    )
    assert not {"attr", "attrs", "click", "trio", "pathlib", "platformdirs"} & set(done.stdout.split()), done.stderr


# --------------------------------------------------------------------------------------------------------- the shells

IN_A_SHELL = {
    "bash": """source completion
        COMP_LINE="$1" COMP_POINT=${#1} COMP_WORDS=($(printf %s "$1")) COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
        _swarmtui "${1%% *}"; printf '%s\\n' "${COMPREPLY[@]}" """,
    "zsh": """autoload -Uz compinit; compinit -D; source ./completion
        compadd() { local -a found; [[ $1 = -l ]] && found=($plain) || found=($open)
            (( $#found )) && print -l -- $found }
        _files() { print -- "<files>" }
        words=("${(z)1}"); [[ $1 = *" " ]] && words+=("")
        CURRENT=$#words; PREFIX=${words[CURRENT]#[\\"\\']}; _swarmtui""",
    "fish": "source completion; complete -C $argv[1]",
}


@pytest.mark.parametrize("shell", SCRIPTS)
@pytest.mark.parametrize(
    ("line", "words"),
    [
        pytest.param("swarmtui serv", ["service"], marks=pytest.mark.slow),
        pytest.param("swarmtui service sc", ["scale"], marks=pytest.mark.slow),
        ("swarmtui link n1 n2 d", ["delay="]),
        pytest.param("swarmtui node update --role ", ["manager", "worker"], marks=pytest.mark.slow),
        ("swarmtui node update --availability=d", ["drain"]),
        ("swarmtui node update --role 'ma", ["manager"]),
        pytest.param('swarmtui node update --role "ma', ["manager"], marks=pytest.mark.slow),
        ("~/bin/swarmtui serv", ["service"]),
        ("~/nothing/swarmtui serv", []),
    ],
)
def test_the_completion_script_works_in_a_real_shell(tmp_path: Path, shell: str, line: str, words: list[str]) -> None:
    if (program := shutil.which(shell)) is None:
        pytest.skip(f"no {shell} here")
    (tmp_path / "completion").write_text(SCRIPTS[shell])
    swarmtui = tmp_path / "bin" / "swarmtui"
    swarmtui.parent.mkdir()
    swarmtui.write_text("#!/usr/bin/env python3\nimport sys\nfrom swarmtui.cli.start import main\nsys.exit(main())\n")
    swarmtui.chmod(0o700)
    environment = {
        **os.environ,
        "PATH": f"{swarmtui.parent}:{os.environ['PATH']}",
        "HOME": str(tmp_path),
        "XDG_STATE_HOME": str(tmp_path),
        "SWARMTUI_CLUSTER": "",
    }
    arguments = ["-c", IN_A_SHELL[shell], *(["shell"] if shell != "fish" else []), line]
    done = subprocess.run([program, *arguments], cwd=tmp_path, env=environment, capture_output=True, text=True)
    offered = [
        word.partition("\t")[0].rpartition("=")[2] or word.partition("\t")[0] for word in done.stdout.splitlines()
    ]
    assert ([word for word in offered if word], done.stderr) == (words, "")


@pytest.mark.parametrize(
    ("begun", "words"),
    [("", r"two\ words \$x"), ("'", "two words $x"), ('"', "two words")],
    ids=["no", "single", "double"],
)
def test_bash_completions_are_quoted_to_match_the_open_quote(tmp_path: Path, begun: str, words: str) -> None:
    """Between double quotes a dollar would need a backslash, which readline would double."""
    program = tmp_path / "swarmtui"
    program.write_text("#!/bin/sh\nprintf 'two words\\t\\n$x\\t\\n'\n")
    program.chmod(0o700)
    script = f"""{SCRIPTS["bash"]}
        COMP_WORDS=(swarmtui "$1") COMP_CWORD=1; _swarmtui "$0"; echo "${{COMPREPLY[*]}}" """
    done = subprocess.run(["bash", "-c", script, program, begun], capture_output=True, text=True, check=True)
    assert done.stdout == f"{words}\n"


@pytest.mark.skipif(shutil.which("zsh") is None, reason="no zsh here")
def test_zsh_finds_the_script_among_its_functions(tmp_path: Path) -> None:
    """zsh loads the file on the first Tab, which must already complete."""
    (tmp_path / "_swarmtui").write_text(SCRIPTS["zsh"])
    (tmp_path / "swarmtui").write_text("#!/bin/sh\nprintf 'service\\t\\n'\n")
    (tmp_path / "swarmtui").chmod(0o700)
    script = """fpath=($PWD $fpath); autoload -Uz compinit; compinit -D
        compadd() { [[ $1 = -l ]] && print -- $plain }
        words=($PWD/swarmtui s) CURRENT=2 PREFIX=s; $_comps[swarmtui]"""
    done = subprocess.run(["zsh", "-f", "-c", script], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert (done.stdout, done.stderr) == ("service\n", "")

"""Several Git worktrees of one project, with real processes. Each row must reach the database of its own checkout."""

import shlex
import shutil
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from swarmtui.datadir.markers.own_ports import read_own_ports
from swarmtui.platforms import IS_LINUX
from tests.support.ports import free_port
from tests.support.shell import PYTHON
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster, ended

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.slow,
    pytest.mark.skipif(not shutil.which("git"), reason="needs git"),
]

# Without SO_REUSEADDR, as in many small servers: choosing the port must leave nothing on it.
DATABASE = """
import os, socket, sys
server = socket.socket()
server.bind(("127.0.0.1", int(sys.argv[1] if sys.argv[1:] else os.environ["PORT"])))
server.listen()
while True:
    with server.accept()[0] as caller, open("rows", "ab") as rows:
        rows.write(b"".join(iter(lambda: caller.recv(99), b"")))
"""
WRITER = """
import os, socket, time
while True:
    try:
        with socket.create_connection(("127.0.0.1", int(os.environ["DATABASE_URL"].rpartition(":")[2]))) as db:
            db.sendall(os.path.basename(os.getcwd()).encode() + b"\\n")
            db.shutdown(socket.SHUT_WR)
            db.recv(1)
        break
    except OSError:
        time.sleep(0.1)
"""
CALLER = """
import contextlib, os, socket
with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", {port})) as db:
    db.sendall(os.path.basename(os.getcwd()).encode() + b"\\n")
    db.shutdown(socket.SHUT_WR)
    db.recv(1)
"""
WRITE = ("python", "-S", "write.py")
Worktree = Callable[[str], RealCluster]


def git(directory: Path, *words: str) -> None:
    identity = ("-c", "user.name=a", "-c", "user.email=a@example.com")
    subprocess.run(["git", *identity, *words], cwd=directory, check=True, capture_output=True)


@pytest.fixture
def port() -> int:
    return free_port()


@pytest.fixture
def checkout(tmp_path: Path, port: int) -> Iterator[Worktree]:
    """`checkout("shop")` is the main checkout. Any other path becomes a linked worktree, with the main one's files."""
    main = tmp_path / "shop"
    main.mkdir()
    (main / "db.py").write_text(DATABASE)
    (main / "write.py").write_text(WRITER)
    (main / ".env").write_text(f"PORT={port}\nDATABASE_URL=db://:sesame@localhost:{port}\n")
    git(main, "init")
    clusters = []

    def add(path: str) -> RealCluster:
        if path != "shop":
            git(main, "add", "*.py", ".env", *(file.name for file in main.glob("[cP]*")))
            git(main, "commit", "--allow-empty", "-m", "files")
            git(main, "worktree", "add", "--detach", str(tmp_path / path))
        clusters.append(RealCluster(tmp_path / path))
        clusters[-1].environment["XDG_STATE_HOME"] = str(tmp_path / "state")
        return clusters[-1]

    yield add
    for cluster in reversed(clusters):
        ended(cluster)


def rows(cluster: RealCluster) -> list[str]:
    path = cluster.directory / "rows"
    return path.read_text().split() if path.exists() else []


def write_compose_file(cluster: RealCluster, db_ports: str) -> None:
    (cluster.directory / "compose.yaml").write_text(f"""
services:
  db: {{command: python -S db.py, ports: ["{db_ports}"]}}
  migrate: {{command: python -S write.py, depends_on: [db]}}
  docs: {{command: sleep 300}}
""")


def test_worktrees_of_a_procfile_start_at_once_and_keep_their_own_data(checkout: Worktree, port: int) -> None:
    main = checkout("shop")
    (main.directory / "Procfile").write_text(f"db: exec {PYTHON} -S db.py\nworker: {PYTHON} -S write.py; sleep 300\n")
    second = checkout("second")
    third = checkout("third")
    third.environment["SWARMTUI_FREE_PORTS"] = "1"
    starts = [(main, ()), (second, ("--free-ports",)), (second, ("--free-ports",)), (third, ())]
    with ThreadPoolExecutor(len(starts)) as pool:
        list(pool.map(lambda start: start[0].run("up", "-d", *start[1]), starts))
    wait_for(lambda: rows(main) and rows(second) and rows(third), "a row from each worker")

    said = second.run("up", "-d").stderr
    assert "holds the old port" not in said  # no number is chosen
    assert "DATABASE_URL" not in said  # it is neither shared nor outdated
    second.environment["DATABASE_URL"] = f"db://localhost:{port}"
    for verb in (("run",), ("exec",), ("run", "-e", "DATABASE_URL"), ("exec", "-e", "DATABASE_URL")):
        count = len(rows(second))
        second.run(*verb, "worker", "--", *WRITE)
        wait_for(lambda count=count: len(rows(second)) == count + 1, f"the row of {verb}")
    said = second.run("run", "-e", f"OPTIONS=-p {port}", "worker", "--", "true", "-p", str(port)).stderr
    assert f"worker still has {port} in OPTIONS;" in said
    assert f"the command has port {port}, but db is at" in said

    address = second.run("port", "db", str(port)).stdout.strip()
    assert second.ask(lambda cluster: cluster.services.address("db", port)) == address
    second.run("down")
    taken = int(address.rpartition(":")[2])
    with socket.create_server(("127.0.0.1", taken)):
        count = len(rows(second))
        said = second.run("up", "-d").stderr
        assert f"port {taken} of db is taken now, so it moves to" in said
        assert f"holds the old port {port} of db" in said
        wait_for(lambda: len(rows(second)) > count, "a row at the new port")
    assert [set(rows(cluster)) for cluster in (main, second, third)] == [{"shop"}, {"second"}, {"third"}]


def follow(cluster: RealCluster, refusal: str) -> None:
    """Run the command with which the refusal ends."""
    for command in refusal.strip().rpartition(": ")[2].split(" && "):
        program, *words = shlex.split(command)
        if program == "swarmtui":
            cluster.run(*words)
        else:
            subprocess.run([program, *words], cwd=cluster.directory, check=True)


def test_a_worktree_gets_its_own_database_by_following_the_refusals(checkout: Worktree, port: int) -> None:
    main = checkout("shop")
    write_compose_file(main, f"{port}:auto")
    nested = checkout("shop/trees/task")
    (nested.directory / ".env").unlink()
    main.run("up", "-d")
    wait_for(lambda: rows(main), "the first migration")
    assert "no cluster here" in nested.run("port", "db", str(port), expect=4).stderr
    (main.directory / "e2e").mkdir()
    assert not RealCluster(main.directory / "e2e").run("port", "db", str(port)).stderr

    assert "lacks the .env" in nested.run("up", "-d", "--free-ports", expect=1).stderr
    copy_env, *_, free_ports = nested.run("up", "-d", expect=1).stderr.splitlines()
    assert free_ports.endswith("swarmtui up --free-ports -d"), "one refusal has every step"
    follow(nested, copy_env)
    assert "--free-ports migrate" in nested.run("run", "migrate", expect=1).stderr
    for words in (("run", "docs", "true"), ("up", "-d", "docs")):
        refusal = nested.run(*words, expect=1).stderr
        assert f"DATABASE_URL has a port of the other checkout in {main.directory}" in refusal
        assert "sesame" not in refusal
    assert not nested.data.exists()
    follow(nested, nested.run("up", "-d", expect=1).stderr)
    wait_for(lambda: rows(nested), "the second migration")
    assert (rows(main), rows(nested)) == (["shop"], ["task"])

    unrelated = main.directory.parent / "unrelated"
    shutil.copytree(nested.directory, unrelated, ignore=shutil.ignore_patterns(".git", ".swarmtui"))
    assert not nested.run("--project-directory", str(unrelated), "run", "--no-deps", "docs", "true").stderr


def test_a_missing_env_file_is_named_only_if_another_checkout_holds_a_port(checkout: Worktree, port: int) -> None:
    main = checkout("shop")
    (main.directory / "compose.yaml").write_text(
        f"services: {{db: {{command: python -S db.py, ports: ['{port}:auto']}}}}"
    )
    second = checkout("second")
    (second.directory / ".env").unlink()
    second.run("up", "-d")
    second.run("down")
    main.run("up", "-d")
    assert "copy it with: cp ../shop/.env .env\n" in second.run("up", "-d", expect=1).stderr
    second.run("up", "-d", "--free-ports")


def test_a_process_with_an_address_in_its_code_is_refused_beside_another_checkout(
    checkout: Worktree, port: int
) -> None:
    main = checkout("shop")
    (main.directory / ".env").write_text(f"PORT={port}\n")
    (main.directory / "Procfile").write_text(f"db: {PYTHON} -S db.py\nworker: sleep 300\n")
    second = checkout("second")
    main.run("up", "-d")
    for words in (("up", "-d"), ("run", "worker", "true")):
        assert "--free-ports" in second.run(*words, expect=1).stderr
    assert not second.data.exists()
    second.run("run", "--no-deps", "worker", "true")
    second.run("up", "-d", "--scale", "db=0")
    (second.directory / ".env").write_text(f"PORT={free_port()}\n")
    second.run("up", "-d", "--scale", "db=1")


def test_a_service_without_replicas_refuses_no_start_of_another_one(checkout: Worktree, port: int) -> None:
    main = checkout("shop")
    write_compose_file(main, f"{port}:auto")
    second = checkout("second")
    main.run("up", "-d", "db")
    (second.directory / ".env").write_text("")
    assert f"has port {port} of db" in second.run("up", "-d", "docs", expect=1).stderr
    file = second.directory / "compose.yaml"
    file.write_text(file.read_text().replace("db: {", "db: {deploy: {replicas: 0}, "))
    second.run("up", "-d", "docs")


def test_only_a_checkout_of_the_same_repository_is_turned_away(checkout: Worktree, port: int) -> None:
    main = checkout("shop")
    write_compose_file(main, f"{port}:auto")
    (main.directory / "call.py").write_text(CALLER.format(port=port))
    worktree = checkout("second")
    unrelated = RealCluster(shutil.copytree(worktree.directory, main.directory.with_name("blog")))
    (unrelated.directory / ".git").unlink()
    git(unrelated.directory, "init")
    git(unrelated.directory, "commit", "--allow-empty", "-m", "another project")
    unrelated.environment = main.environment
    main.run("up", "-d", "db")
    try:
        for caller in (worktree, unrelated):
            caller.run("run", "--free-ports", "docs", "python", "-S", "call.py", expect=None)
    finally:
        ended(unrelated)
    assert rows(main) == ["blog"]


def test_the_other_checkouts_database_can_be_asked_for(checkout: Worktree, port: int) -> None:
    main = checkout("shop")
    write_compose_file(main, f"{port}:auto")
    second = checkout("second")
    main.run("up", "-d", "db")
    commands = [
        ("run", "--no-deps", "migrate"),
        ("up", "-d", "--no-deps", "migrate"),
        ("up", "-d", "--scale", "db=0"),
        ("run", "migrate"),
        ("up", "-d"),
    ]
    for count, words in enumerate(commands, start=1):
        second.run(*words)
        wait_for(lambda count=count: len(rows(main)) == count, f"the row of {words}")
        if words[0] == "up":
            second.run("down")
    assert "--free-ports" in second.run("up", "-d", "--reset", "db", expect=1).stderr


@pytest.mark.skipif(not IS_LINUX, reason="only Linux refuses another checkout's tasks")
def test_the_other_checkouts_database_is_refused_again_after_scale(checkout: Worktree, port: int) -> None:
    main = checkout("shop")
    write_compose_file(main, f"{port}:auto")
    (main.directory / "call.py").write_text(CALLER.format(port=port))
    second = checkout("second")
    main.run("up", "-d", "db")
    second.run("up", "-d", "--scale", "db=0", "db", "docs")
    second.run("exec", "docs", "python", "-S", "call.py")
    wait_for(lambda: rows(main) == ["second"], "the row that was asked for")
    second.run("scale", "--detach", "db=1")
    wait_for(lambda: read_own_ports(second.data).find(port), "the guard")
    second.run("exec", "docs", "python", "-S", "call.py")
    assert rows(main) == ["second"]


@pytest.mark.skipif(not IS_LINUX, reason="only Linux refuses another checkout's tasks")
def test_only_a_scale_to_0_lets_run_use_another_checkouts_database(checkout: Worktree, port: int) -> None:
    main = checkout("shop")
    write_compose_file(main, f"{port}:auto")
    (main.directory / "call.py").write_text(CALLER.format(port=port))
    second = checkout("second")
    main.run("up", "-d", "db")
    second.run("up", "-d", "--free-ports", "db", "docs")
    second.run("stop")
    second.run("run", "docs", "python", "-S", "call.py")
    assert rows(main) == []
    second.run("stop", "db")
    second.run("run", "docs", "python", "-S", "call.py")
    assert rows(main) == []
    second.run("up", "-d", "--scale", "db=0", "db", "docs")
    second.run("run", "docs", "python", "-S", "call.py")
    assert rows(main) == ["second"]


@pytest.mark.skipif(not IS_LINUX, reason="only Linux refuses another checkout's tasks")
@pytest.mark.parametrize("replicas", [0, 1])
def test_a_refusal_at_the_old_port_is_announced_only_for_a_service_with_replicas(
    checkout: Worktree, port: int, replicas: int
) -> None:
    main = checkout("shop")
    (main.directory / "compose.yaml").write_text(f"""
services:
  db: {{command: python -S db.py, ports: ["{port}:auto"]}}
  web: {{command: sleep 300, depends_on: [db]}}
""")
    second = checkout("second")
    (second.directory / ".env").write_text("")
    main.run("up", "-d", "db")
    notes = second.run("up", "-d", "--free-ports", "--scale", f"db={replicas}").stderr
    assert ("refuses this project's tasks there" in notes) == bool(replicas)


def test_a_service_that_scale_has_raised_from_the_files_zero_needs_its_port(checkout: Worktree, port: int) -> None:
    main = checkout("shop")
    write_compose_file(main, f"{port}:auto")
    second = checkout("second")
    file = second.directory / "compose.yaml"
    file.write_text(file.read_text().replace("db: {", "db: {deploy: {replicas: 0}, "))
    (second.directory / ".env").write_text("")
    for words in (("up", "-d", "db", "docs"), ("scale", "db=1"), ("down",)):
        second.run(*words)
    main.run("up", "-d", "db")
    assert f"has port {port} of db" in second.run("up", "-d", "docs", expect=1).stderr
    second.run("up", "-d", "--reset", "db", "db", "docs")


def test_a_process_without_an_address_is_refused_beside_a_server_that_would_serve_it(
    checkout: Worktree, port: int
) -> None:
    main = checkout("shop")
    write_compose_file(main, f"{port}:auto")
    (main.directory / ".env").write_text("DB_HOST=localhost\n")
    with socket.create_server(("127.0.0.1", port)):
        for words in (("up", "-d", "--free-ports"), ("run", "--free-ports", "migrate", "true")):
            refusal = main.run(*words, expect=1).stderr
            assert refusal.endswith(f"and add to .env: DB_PORT={port}\n")
        assert not main.data.exists()
        (main.directory / ".env").write_text(f"DB_HOST=localhost\nDB_PORT={port}\n")
        assert int(main.run("run", "--free-ports", "migrate", "printenv", "DB_PORT").stdout) != port


def test_the_flag_refuses_a_port_that_cannot_move_only_while_it_is_taken(checkout: Worktree, port: int) -> None:
    bound = free_port()
    main = checkout("shop")
    (main.directory / "Procfile").write_text(f"docs: sleep 300\ndb: exec {PYTHON} -S db.py {bound}\n")
    (main.directory / ".env").write_text(f"PORT={port}\nDATABASE_URL=db://localhost:{bound}\n")
    second = checkout("second")
    main.run("up", "-d", "--free-ports")
    wait_for(lambda: main.run("run", "docs", "--", *WRITE) and rows(main), "the database")
    refusal = second.run("up", "-d", "--free-ports", expect=1).stderr
    assert f"have db listen on $PORT, and put its port {port + 100} in DATABASE_URL" in refusal
    assert second.run("up", "-d", expect=1).stderr.endswith("swarmtui up --free-ports -d\n")
    assert "DATABASE_URL has a port" in second.run("up", "-d", "--free-ports", "docs", expect=1).stderr

    write_compose_file(second, f"{bound}:{bound}")
    refusal = second.run("up", "-d", "--free-ports", "db", expect=1).stderr
    assert f"port {bound} of db cannot move" in refusal
    assert f'taken by the cluster in {main.directory}; use "{bound}:auto"' in refusal
    write_compose_file(second, f"{port}:{port}")
    (second.directory / ".env").unlink()
    assert f"port {port} of db cannot move" in second.run("up", "-d", "--free-ports", "db").stderr


def test_the_flag_only_warns_of_a_port_that_a_health_check_alone_has(checkout: Worktree) -> None:
    bound = free_port()
    main = checkout("shop")
    (main.directory / "compose.yaml").write_text(
        f"""
        services:
          worker:
            command: [sh, -c, '"$$0" -S db.py {bound}; exec sleep 300', {sys.executable!r}]
            healthcheck: {{test: [CMD, echo, "http://localhost:{bound}/"]}}
        """
    )
    second = checkout("second")
    main.run("up", "-d")
    main.run("run", "-e", f"DATABASE_URL=db://localhost:{bound}", "worker", "--", *WRITE)  # waits until it listens
    warning = second.run("up", "-d", "--free-ports").stderr
    assert "the health check has a port of the other checkout" in warning
    assert "so worker may count as healthy because of that checkout's server" in warning


def test_cleaning_up_after_a_removed_worktree_spares_the_main_checkout(checkout: Worktree, tmp_path: Path) -> None:
    main = checkout("shop")
    (main.directory / "compose.yaml").write_text("""
services: {db: {command: [sh, -c, 'echo row > {{.Volume "data"}}/rows']}}
""")
    outside = RealCluster(tmp_path)
    outside.environment = main.environment

    def run_in_removed_worktree(path: str) -> RealCluster:
        worktree = checkout(path)
        worktree.run("run", "db")
        git(main.directory, "worktree", "remove", "--force", str(worktree.directory))
        return worktree

    older = run_in_removed_worktree("older/shop")
    main.run("up", "-d")
    later = run_in_removed_worktree("later/shop")
    said = outside.run("-p", "shop", "down", "-v", expect=4).stderr
    assert f"swarmtui --project-directory {later.directory} down --volumes" in said
    assert f"swarmtui --project-directory {main.directory} down --volumes" in said
    assert str(older.directory) not in said
    outside.run("-p", "shop", "down")
    outside.run("--project-directory", str(later.directory), "down", "--volumes")
    assert (main.data / "volumes" / "data" / "rows").exists()
    outside.run("--project-directory", "never/shop", "down", "--volumes", expect=1)
    outside.run("-p", "shop", "down", "-v")  # only the older one is left
    assert not main.data.exists()

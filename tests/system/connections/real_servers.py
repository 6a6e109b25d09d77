"""Servers that we did not write, each with a real client, and a way to break and repair it as in development."""

import http.client
import os
import shlex
import shutil
import signal
import socket
import subprocess
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import ClassVar

from tests.support.ports import free_port
from tests.support.shell import PYTHON
from tests.support.waiting import wait_for

HELLO = "hello"
NO_ANSWER = "no answer"
CALL_TIMEOUT_S = 3
PATIENCE_S = 60


class RealServer:
    """A program in its own directory. The script `start` runs it, with its addresses in $BIND, $MAIN and $DEBUG."""

    name: str
    command: str
    files: ClassVar[dict[str, str]] = {}
    answer_when_broken = NO_ANSWER
    port_names = ("MAIN",)

    def __init__(self, parent: Path, address: str, find_pid: Callable[[str], int], *, is_forwarded: bool) -> None:
        self.directory = parent / self.name
        self.own_ports = [free_port() for _ in self.port_names]
        self.ports = [free_port() for _ in self.port_names] if is_forwarded else self.own_ports
        self._find_pid = find_pid
        variables = " ".join(f"{name}={port}" for name, port in zip(self.port_names, self.own_ports, strict=True))
        # Flask would watch all files on the tests' PYTHONPATH.
        start = f'cd "${{0%/*}}"\nexport PYTHONPATH= BIND={address} {variables}\nexec {self.command}\n'
        self.directory.mkdir()
        for name, text in {**self.files, "start": start}.items():
            (self.directory / name).write_text(text)
        self.prepare()

    def prepare(self) -> None:
        """Create what the program needs besides its files."""

    def call(self) -> str:
        try:
            with closing(http.client.HTTPConnection("127.0.0.1", self.ports[0], CALL_TIMEOUT_S)) as connection:
                connection.request("GET", "/")
                response = connection.getresponse()
                return response.read().decode() if response.status == 200 else f"status {response.status}"
        except OSError, http.client.HTTPException:
            return NO_ANSWER

    def set_broken(self, is_broken: bool) -> None:
        """Save the first file with or without a typing mistake."""
        name, text = next(iter(self.files.items()))
        with open(self.directory / name, "r+") as file:  # a reloader must not see an empty file
            file.write(f"{text})" if is_broken else text)
            file.truncate()

    def set_frozen(self, is_frozen: bool) -> None:
        """Stop or continue the program, as a native debugger does."""
        os.kill(self._find_pid(self.name), signal.SIGSTOP if is_frozen else signal.SIGCONT)


def program(name: str) -> str:
    return shlex.quote(os.path.realpath(shutil.which(name) or name))


ASGI_APP = """
async def app(scope, receive, send):
    await send({"type": "http.response.start", "status": 200})
    await send({"type": "http.response.body", "body": b"hello"})
"""
DJANGO_URLS = """
from django import http, urls
urlpatterns = [urls.path("", lambda request: http.HttpResponse("hello"))]
"""
DJANGO_SETTINGS = """
DEBUG = True
SECRET_KEY = "test"
ROOT_URLCONF = "urls"
"""
FLASK_APP = """
import flask
app = flask.Flask(__name__)
app.get("/")(lambda: "hello")
"""
NODE_APP = """
require("http").createServer((request, response) => response.end("hello")).listen(process.env.MAIN, process.env.BIND);
"""
APP_WITH_BREAKPOINT = """
import os, remote_pdb, wsgiref.simple_server
def app(environ, start_response):
    if os.path.exists("breakpoint"):
        remote_pdb.set_trace(os.environ["BIND"], int(os.environ["DEBUG"]))
    start_response("200 OK", [])
    return [b"hello"]
wsgiref.simple_server.make_server(os.environ["BIND"], int(os.environ["MAIN"]), app).serve_forever()
"""
DEBUGGED_SCRIPT = """
import os, remote_pdb
remote_pdb.set_trace(os.environ["BIND"], int(os.environ["MAIN"]))
print("done")
"""


class Uvicorn(RealServer):
    """After a mistake, the reloader keeps the socket, and nobody accepts."""

    name = "uvicorn"
    command = f"{PYTHON} -m uvicorn app:app --reload --lifespan off --host $BIND --port $MAIN"
    files: ClassVar = {"app.py": ASGI_APP}


class Django(RealServer):
    name = "web"
    command = f"{PYTHON} -m django runserver --settings settings $BIND:$MAIN"
    files: ClassVar = {"urls.py": DJANGO_URLS, "settings.py": DJANGO_SETTINGS}


class Flask(RealServer):
    """After a mistake, it answers with the traceback."""

    name = "flask"
    command = f"{PYTHON} -m flask --debug run --host $BIND --port $MAIN"
    files: ClassVar = {"app.py": FLASK_APP}
    answer_when_broken = "status 500"


class Node(RealServer):
    name = "node"
    command = f"{program('node')} --watch app.js"
    files: ClassVar = {"app.js": NODE_APP}


class Breakpoint(RealServer):
    """A web server with one thread. Its second port is open only while remote-pdb waits for its user."""

    name = "breakpoint"
    command = f"{PYTHON} app.py"
    files: ClassVar = {"app.py": APP_WITH_BREAKPOINT}
    port_names = ("MAIN", "DEBUG")

    def set_broken(self, is_broken: bool) -> None:
        if is_broken:
            (self.directory / "breakpoint").touch()
            return
        (self.directory / "breakpoint").unlink()
        with attach(self.ports[1]) as session:
            session.sendall(b"continue\n")


class Debugged(RealServer):
    """A script under remote-pdb, which accepts one client and then closes its only port. That client stays."""

    name = "debugged"
    command = f"{PYTHON} script.py"
    files: ClassVar = {"script.py": DEBUGGED_SCRIPT}
    answer_when_broken = HELLO
    session: socket.socket | None = None

    def call(self) -> str:
        self.session = self.session or attach(self.ports[0])
        self.session.sendall(b"p 'HELLO'.lower()\n")
        return HELLO if HELLO in read_to_prompt(self.session) else NO_ANSWER

    def set_broken(self, is_broken: bool) -> None:
        """The closed port is this program's normal state."""


class Redis(RealServer):
    name = "redis"
    # Its file is a link, and the name selects the program.
    command = f"{shutil.which('redis-server')} --bind $BIND --port $MAIN --save '' --protected-mode no"
    set_broken = RealServer.set_frozen

    def call(self) -> str:
        return run_client("redis-cli", "-p", str(self.ports[0]), "echo", HELLO)


class Postgres(RealServer):
    name = "postgres"
    as_user = "/usr/bin/setpriv --reuid nobody" if os.geteuid() == 0 else ""  # it refuses to run as root
    command = f"{as_user} {program('postgres')} -D data -h $BIND -p $MAIN -k '' -F"
    set_broken = RealServer.set_frozen

    def prepare(self) -> None:
        if self.as_user:
            shutil.chown(self.directory, "nobody")
        initdb = f"{self.as_user} {program('initdb')} -D data -U postgres --no-sync --no-locale"
        subprocess.run(shlex.split(initdb), cwd=self.directory, capture_output=True, check=True)
        (self.directory / "data/pg_hba.conf").write_text("host all all all trust\n")

    def call(self) -> str:
        return run_client("psql", f"postgres://postgres@127.0.0.1:{self.ports[0]}", "-XAtc", f"select '{HELLO}'")


KINDS = (Uvicorn, Django, Flask, Node, Breakpoint, Debugged, Redis, Postgres)


def run_client(*command: str, timeout_s: float = CALL_TIMEOUT_S) -> str:
    try:
        return subprocess.run(command, capture_output=True, text=True, timeout=timeout_s, check=True).stdout.strip()
    except subprocess.SubprocessError:
        return NO_ANSWER


def attach(port: int) -> socket.socket:
    """Return a connection to remote-pdb that has got its first prompt."""

    def connect() -> socket.socket | None:
        session = socket.socket()
        session.settimeout(PATIENCE_S)
        if session.connect_ex(("127.0.0.1", port)) == 0 and read_to_prompt(session):
            return session
        session.close()
        return None

    return wait_for(connect, "the debugger's prompt", PATIENCE_S)


def read_to_prompt(session: socket.socket) -> str:
    text = ""
    while not text.endswith("(Pdb) ") and (data := session.recv(4096)):
        text += data.decode()
    return text

"""Prints what a client observes under each fault, as JSON. `swarmtui` or `kernel` is the argument, and makes them.

The kernel's faults are nftables rules, so this must then run in a network namespace of its own.
"""

import json
import os
import select
import socket
import subprocess
import sys
import time
from contextlib import contextmanager
from pathlib import Path

SERVER = """import os, socket, socketserver, struct
class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            with open("received", "ab") as received:
                received.write(line)
            self.wfile.write(line)
            if line == b"reset\\n":
                self.request.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                return os.close(self.request.detach())
socketserver.ThreadingTCPServer.daemon_threads = True
socketserver.ThreadingTCPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
"""
SILENCE_S, PATIENCE_S = 1.0, 30.0


class Kernel:
    port = 5432

    @contextmanager
    def running(self):
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        with subprocess.Popen([sys.executable, "server.py"], env={**os.environ, "PORT": str(self.port)}) as self.server:
            try:
                wait_until(lambda: outcome(lambda: connect(self.port).close()) is None)
                yield
            finally:
                self.server.kill()

    def add_rules(self, *rules):
        lines = "\n".join(["type filter hook input priority 0", *rules])
        subprocess.run(["nft", "-f", "-"], input=f"table inet t {{\nchain c {{\n{lines}\n}}\n}}", text=True, check=True)

    def cut(self):
        self.add_rules(f"tcp dport {self.port} drop", f"tcp sport {self.port} drop")

    def refuse(self):
        self.add_rules(f"tcp dport {self.port} tcp flags syn reject with tcp reset")

    def reset(self, connection):
        self.add_rules(f"tcp sport {connection.getsockname()[1]} reject with tcp reset")

    def heal(self):
        subprocess.run(["nft", "flush", "ruleset"], check=True)

    def kill(self):
        self.server.kill()
        self.server.wait()


class Swarmtui:
    @contextmanager
    def running(self):
        import swarmtui

        service = {"command": [sys.executable, "server.py"], "ports": ["0:auto"], "restart": "no"}
        Path("compose.yaml").write_text(json.dumps({"services": {"db": service}}))
        with swarmtui.start() as cluster:
            self.host, self.port = cluster.host, int(cluster.services.address("db").split(":")[1])
            yield

    def cut(self):
        self.host.link("@outside", "db", cut=True)

    def refuse(self):
        self.host.link("@outside", "db", refuse=True)

    def reset(self, connection):
        self.host.link("@outside", "db", reset=True)

    def heal(self):
        self.host.heal()

    def kill(self):
        self.host.power("db", "kill")
        wait_until(lambda: not self.host.report(PATIENCE_S).published[0].listening)


def wait_until(check):
    deadline = time.monotonic() + PATIENCE_S
    while not check():
        assert time.monotonic() < deadline
        time.sleep(0.01)


def outcome(action):
    try:
        return action()
    except OSError as error:
        return type(error).__name__


def connect(port, timeout_s=PATIENCE_S):
    return socket.create_connection(("127.0.0.1", port), timeout_s)


def ask(connection, word, timeout_s=PATIENCE_S):
    connection.settimeout(timeout_s)
    connection.sendall(f"{word}\n".encode())
    return read(connection)


def read(connection):
    return connection.recv(100).decode().strip() or "end-of-file"


def call(port, word, timeout_s=PATIENCE_S):
    with connect(port, timeout_s) as connection:
        return ask(connection, word, timeout_s)


def established(port):
    connection = connect(port)
    assert ask(connection, "hello") == "hello"
    return connection


def has_received(word):
    return word in Path("received").read_text().split()


def observe(world):
    port = world.port
    with established(port) as connection:
        yield "the server resets after half a reply", [ask(connection, "reset"), outcome(lambda: read(connection))]

    with established(port) as waiting, established(port) as leaving, established(port) as impatient:
        impatient.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 500)
        world.cut()
        leaving.sendall(b"left\n")
        leaving.close()
        yield "cut: a request", outcome(lambda: ask(waiting, "waited", SILENCE_S))
        impatient.sendall(b"impatient\n")
        select.select([impatient], [], [], PATIENCE_S)
        yield "cut: TCP_USER_TIMEOUT", os.strerror(impatient.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR))
        yield "cut: a new call", outcome(lambda: call(port, "abandoned", SILENCE_S))
        yield "cut: connect", outcome(lambda: connect(port, SILENCE_S).close())
        world.heal()
        waiting.settimeout(PATIENCE_S)
        yield "healed: the waiting request", read(waiting)
        wait_until(lambda: has_received("left"))

    with established(port) as connection:
        world.refuse()
        yield "refuse: an open connection", outcome(lambda: ask(connection, "open"))
        yield "refuse: a new call", outcome(lambda: call(port, "refused"))
        world.heal()
        world.reset(connection)
        yield "reset: an open connection", outcome(lambda: ask(connection, "open"))
        yield "reset: a new call", outcome(lambda: call(port, "new"))
        world.heal()

    with established(port) as connection:
        world.kill()
        yield "kill: an open connection", outcome(lambda: read(connection))
        yield "kill: a new call", outcome(lambda: call(port, "killed"))
    yield "the server received", [word for word in ("left", "waited", "abandoned", "refused") if has_received(word)]


if __name__ == "__main__":
    Path("server.py").write_text(SERVER)
    world = {"kernel": Kernel, "swarmtui": Swarmtui}[sys.argv[1]]()
    with world.running():
        print(json.dumps(dict(observe(world))))

"""Answers HTTP requests with `web.2 on n3, term 7`. It avoids http.server, which takes three times as long to start."""

import contextlib
import json
import os
import select
import signal
import socket

SLOT = os.environ["SWARMTUI_SLOT"].lstrip("0") or os.environ["SWARMTUI_NODE"]  # a global service's slots are nodes
NAME = "{SWARMTUI_SERVICE}.{slot} on {SWARMTUI_NODE}".format(slot=SLOT, **os.environ)
WAITING_MAX = 100  # idle connections: browsers open some in advance


def answer(connection: socket.socket) -> None:
    with connection, open(os.environ["SWARMTUI_NODE_STATE"], encoding="utf-8") as state:
        if connection.recv(65536):
            body = f"{NAME}, term {json.load(state)['term']}\n"
            head = f"HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: {len(body)}\r\nConnection: close"
            connection.sendall(f"{head}\r\n\r\n{body}".encode())


def main() -> None:
    listener = socket.create_server(("127.0.0.1", int(os.environ["PORT"])), backlog=128)
    stop, stopper = socket.socketpair()
    signal.signal(signal.SIGTERM, lambda *_: stopper.close())
    print(f"{NAME}: listening on port {os.environ['PORT']}")
    waiting: list[socket.socket] = []
    while (ready := select.select([listener, stop, *waiting], [], [])[0]) != [stop]:  # finish requests on SIGTERM
        if listener in ready:
            waiting = [*waiting, listener.accept()[0]][-WAITING_MAX:]
        for connection in [ready_socket for ready_socket in ready if ready_socket in waiting]:
            waiting.remove(connection)
            with contextlib.suppress(OSError):  # the client disconnected
                answer(connection)


if __name__ == "__main__":
    main()

"""A stand-in for a task. It evaluates each line of its input and prints the result."""

import socket
import sys

connections: list[socket.socket] = []


def connect(port: int) -> None:
    connections.append(socket.create_connection(("127.0.0.1", port)))


def send(text: str) -> None:
    connections[-1].sendall(text.encode())


def send_and_close(port: int, count: int) -> None:
    for _ in range(count):
        with socket.create_connection(("127.0.0.1", port)) as connection:
            connection.sendall(b"note")


def receive(port: int = 0) -> object:
    """Read from the last connection, or from a new one to `port`. Return the data, or the name of the error."""
    try:
        if port:
            connect(port)
        return connections[-1].recv(100)
    except OSError as error:
        return type(error).__name__


def listen() -> int:
    connections.append(socket.create_server(("127.0.0.1", 0)))
    return int(connections[-1].getsockname()[1])


def accept() -> None:
    connections.append(connections[-1].accept()[0])


if __name__ == "__main__":
    for line in sys.stdin:
        print(eval(line), flush=True)

"""Requests a page from the given local port twice a second and prints each response."""

import sys
import time
from contextlib import closing
from http.client import HTTPConnection, HTTPException

INTERVAL_S = 0.5
TIMEOUT_S = 2.0


def visit(port: int) -> str:
    try:
        with closing(HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_S)) as connection:
            connection.request("GET", "/")
            response = connection.getresponse()
            return f"{response.status} {response.reason} from {response.read().decode().strip()}"
    except (OSError, HTTPException) as error:
        return f"failed: {error}"


def main() -> None:
    while True:
        time.sleep(INTERVAL_S - time.time() % INTERVAL_S)
        print(f"GET / {visit(int(sys.argv[1]))}", flush=True)


if __name__ == "__main__":
    main()

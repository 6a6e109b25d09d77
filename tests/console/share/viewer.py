"""A viewer without a browser."""

import json
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection, HTTPResponse
from urllib.parse import urlsplit

from tests.system.cluster.real_cluster import PATIENCE_S


@contextmanager
def request(url: str, method: str = "GET", **headers: str) -> Iterator[HTTPResponse]:
    parts = urlsplit(url)
    with closing(HTTPConnection(parts.netloc, timeout=PATIENCE_S)) as connection:
        connection.request(method, parts.path, headers=headers)
        with connection.getresponse() as response:
            yield response


def changes_until(stream: HTTPResponse, wanted: str) -> list[dict]:
    """Read events until the notice or a changed row contains `wanted`."""
    changes = []
    for line in filter(bytes.strip, stream):
        change = json.loads(line.removeprefix(b"data: "))
        changes.append(change)
        if wanted in change["notice"] + "".join(run[0] for _, row in change["rows"] for run in row):
            return changes
    raise AssertionError(f"the stream ended without {wanted!r}")

"""Bad requests get a quick error, and no failure ends the server. The clock is virtual."""

import json
from contextlib import asynccontextmanager
from functools import partial
from types import SimpleNamespace

import pytest
import trio
from trio.testing import memory_stream_pair

from swarmtui.client.errors import NoQuorum, Unknown
from swarmtui.commands.docker_api import routes
from swarmtui.commands.framework.output import CollectedOutput
from swarmtui.docker_swarm.api_messages import StreamedResponse
from swarmtui.docker_swarm.api_server import BODY_BYTES_MAX, HEAD_BYTES_MAX, REQUEST_TIMEOUT_S, ApiConnection

POST = b"POST /services/create HTTP/1.1\r\nHost: x\r\n"
OVERSIZED = b"x" * (BODY_BYTES_MAX + 1)


def get(path):
    return f"GET {path} HTTP/1.1\r\nHost: x\r\n\r\n".encode()


def post(body):
    return POST + b"Content-Length: %d\r\n\r\n%s" % (len(body), body)


@asynccontextmanager
async def connected(answer=None):
    """Yield a client stream to a server. Leaving the block waits until the server has noticed the disconnect."""
    context = SimpleNamespace(out=CollectedOutput(), wall=lambda: 100.0)
    client, server = memory_stream_pair()
    connection = ApiConnection(
        server, answer or partial(routes.route_request, context), partial(routes.to_api_error, context.out)
    )
    with trio.fail_after(REQUEST_TIMEOUT_S + 0.5):
        async with trio.open_nursery() as nursery, client:
            nursery.start_soon(connection.serve)
            yield client


async def ask(client, data):
    await client.send_all(data)
    head, _, body = (await client.receive_some()).partition(b"\r\n\r\n")
    return int(head.split()[1]), body


BAD = {
    "not HTTP": (b"\x16\x03\x01\r\n\r\n", 400),
    "unfinished head": (POST, 408),
    "unfinished body": (post(b"{}")[:-1], 408),
    "long head": (POST + b"X: " + b"x" * HEAD_BYTES_MAX, 431),
    "long body": (post(OVERSIZED)[:200], 413),
    "long chunk": (POST + b"Transfer-Encoding: chunked\r\n\r\n%x\r\n%s" % (len(OVERSIZED), OVERSIZED), 413),
    "not JSON": (post(b"{"), 400),
    "not an object": (post(b"[]"), 400),
    "not UTF-8": (post(b'{"Name": "\xff"}'), 400),
    "deep JSON": (post(b'{"a":' + b"[" * 100_000), 400),
    "filters": (get("/events?filters=[1]"), 400),
    "filter name": (get('/events?filters={"bogus":["1"]}'), 400),
    "time": (get("/events?since=nan"), 400),
    "old client": (get("/v1.24/nodes"), 400),
    "other route": (get("/v1.44/plugins"), 501),
}


@pytest.mark.parametrize("case", BAD)
async def test_a_bad_request_is_refused_with_a_message(case, autojump_clock):
    async with connected() as client:
        status, body = await ask(client, BAD[case][0])
    assert status == BAD[case][1]
    assert json.loads(body)["message"]


@pytest.mark.parametrize(("error", "status"), [(NoQuorum(1, 2, 3), 503), (Unknown("late"), 504), (KeyError(), 500)])
async def test_the_connection_outlives_an_error(error, status, autojump_clock):
    async def fail(request):
        raise error

    async with connected(fail) as client:
        assert [(await ask(client, get("/")))[0] for _ in range(2)] == [status, status]


async def test_a_quiet_stream_ends_when_its_client_leaves(autojump_clock):
    async def write(send):
        await send(b"")
        await trio.sleep_forever()

    async def answer(request):
        return StreamedResponse("text/plain", write)

    async with connected(answer) as client:
        assert await ask(client, get("/")) == (200, b"")

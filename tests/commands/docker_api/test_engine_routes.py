"""Which requests reach the caller's engine, and whose volume a posted mount means."""

from functools import partial
from pathlib import Path
from types import SimpleNamespace

import h11
import pytest
import trio
from trio.testing import memory_stream_pair

from swarmtui.commands.docker_api import routes
from swarmtui.commands.docker_api.engine_routes import is_upload
from swarmtui.commands.docker_api.volume_choice import InEngine, is_engines_volume, is_owned_by_stack
from swarmtui.commands.framework.output import CollectedOutput
from swarmtui.docker_swarm.api_server import ApiConnection, _forwarded_request
from swarmtui.objects.specs import Mount
from swarmtui.objects.stacks import STACK_LABEL
from swarmtui.objects.states import MountType
from tests.agent.canned_engine import canned_engine, json_response


async def exchange(address: str, line: str, body: bytes = b"") -> bytes:
    """Return the whole response. The cluster has no directory, so only the caller's engine can be known."""
    cluster = SimpleNamespace(manifest=SimpleNamespace(name="test", id="0123456789", compose_project=""))
    context = SimpleNamespace(
        place=SimpleNamespace(environment={"DOCKER_HOST": address}), cluster=cluster, out=CollectedOutput()
    )
    client, server = memory_stream_pair()
    answer, explain = partial(routes.route_request, context), partial(routes.to_api_error, context.out)

    async def serve() -> None:
        async with server:
            await ApiConnection(server, answer, explain, is_upload=is_upload).serve()

    async with trio.open_nursery() as nursery:
        nursery.start_soon(serve)
        await client.send_all(f"{line} HTTP/1.1\r\nHost: x\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body)
        await client.send_eof()
        return b"".join([data async for data in client])


async def test_a_read_only_endpoint_stays_read_only(tmp_path: Path) -> None:
    writes = ("POST /containers/create", "POST /containers/web/exec", "DELETE /volumes/data", "POST /images/load")
    responses = dict.fromkeys(writes, json_response({"message": "read-only"}, 403))
    responses |= {"GET /version": json_response({"ApiVersion": "1.41"}), "GET /containers/json": json_response([])}
    async with canned_engine(tmp_path, **responses) as (engine, address):
        assert (await exchange(address, "GET /v1.44/containers/json?all=1")).startswith(b"HTTP/1.1 200")
        assert engine.requests[-1] == "GET /containers/json?all=1"  # with the engine's version, which is left out
        for line in writes:
            response = await exchange(address, line.replace(" ", " /v1.44"), b"{}")
            assert (response.split()[1], b"read-only" in response) == (b"403", True)
        assert engine.headers[-1]["connection"] == "close"


@pytest.mark.parametrize(
    "line", ["POST /swarm/leave", "POST /plugins/pull", "POST /networks/prune", "POST /volumes/prune"]
)
async def test_other_requests_never_reach_the_engine(tmp_path: Path, line: str) -> None:
    async with canned_engine(tmp_path) as (engine, address):
        assert (await exchange(address, line)).startswith(b"HTTP/1.1 501")
    assert engine.requests == []


def test_a_repeated_header_is_passed_on_each_time() -> None:
    """A build names each method of its session in such a header."""
    head = h11.Request(method="POST", target="/session", headers=[("Host", "x"), ("Method", "a"), ("Method", "b")])
    assert b"method: a\r\nmethod: b\r\n" in _forwarded_request(head, "/session", b"")


@pytest.mark.parametrize("line", ["GET /containers/json", "POST /images/load"])
async def test_a_missing_engine_is_named(tmp_path: Path, line: str) -> None:
    assert f"{tmp_path}/none".encode() in await exchange(f"unix://{tmp_path}/none", line, b"{}")


OWN, ENGINES = (Mount(MountType.VOLUME, "data", "/old", external=external) for external in (False, True))


@pytest.mark.parametrize(
    ("before", "others", "has_cluster_volume", "expected"),
    [
        ([], [], False, True),
        ([], [], True, False),
        ([], [], None, False),
        ([OWN], [ENGINES], False, False),
        ([ENGINES], [OWN], True, True),
        ([ENGINES], [], None, True),
        ([], [OWN], False, False),
        ([], [ENGINES], True, True),
        ([], [OWN, ENGINES], True, False),
    ],
)
def test_a_volume_is_the_engines_unless_the_cluster_has_it(before, others, has_cluster_volume, expected) -> None:
    found = None if has_cluster_volume is None else InEngine("one_data", has_cluster_volume, has_plain_volume=True)
    assert is_engines_volume(Mount(MountType.VOLUME, "data", "/data"), "", before, others, found) is expected


@pytest.mark.parametrize(
    ("source", "label", "stack", "expected"),
    [
        ("shop_db", "shop", "shop", True),
        ("db", "shop", "shop", False),
        ("shop_db", "", "shop", False),
        ("db", "", "", False),
    ],
)
def test_a_stack_owns_the_volumes_with_its_prefix_and_label(source, label, stack, expected) -> None:
    mount = Mount(MountType.VOLUME, source, "/data", engine_options={"VolumeOptions.Labels": {STACK_LABEL: label}})
    assert is_owned_by_stack(mount, stack) is expected

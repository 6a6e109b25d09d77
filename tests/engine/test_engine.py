"""Finding the engine and sending it requests, against a fake engine on the test's own socket."""

import base64
import json
from collections.abc import Mapping
from hashlib import sha256
from pathlib import Path

import pytest
import trio

from swarmtui.agent.containers import lifecycle as container_workload
from swarmtui.commands.machine.force_down import clean_up_after_host
from swarmtui.engine.address import NoEngine, find_engine, unreachable_text
from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.engine.image_pull import PullProgress
from swarmtui.engine.registry_login import image_registry, read_registry_login
from swarmtui.engine.removal import remove_containers
from tests.agent.canned_engine import Response, canned_engine, json_response
from tests.support.waiting import PATIENCE_S

# --------------------------------------------------------------------------------------------------- finding the engine


def context(home: Path, name: str, host: str) -> None:
    directory = home / ".docker/contexts/meta" / sha256(name.encode()).hexdigest()
    directory.mkdir(parents=True)
    (directory / "meta.json").write_text(json.dumps({"Name": name, "Endpoints": {"docker": {"Host": host}}}))


def test_the_engine_is_chosen_as_the_docker_command_chooses_it(tmp_path: Path) -> None:
    home = {"HOME": str(tmp_path)}
    context(tmp_path, "colima", "unix:///c.sock")
    context(tmp_path, "other", "unix:///o.sock")
    assert find_engine(home, lambda _: False) == "unix:///var/run/docker.sock"
    (tmp_path / ".docker/config.json").write_text('{"currentContext": "colima"}')
    assert find_engine(home) == "unix:///c.sock"
    assert find_engine({**home, "DOCKER_CONTEXT": "other"}) == "unix:///o.sock"
    assert find_engine({**home, "DOCKER_CONTEXT": "default"}, lambda _: False) == "unix:///var/run/docker.sock"
    assert find_engine({**home, "DOCKER_CONTEXT": "other", "DOCKER_HOST": "tcp://127.0.0.1"}) == "http://127.0.0.1:2375"


def test_podmans_socket_is_taken_where_there_is_no_docker(tmp_path: Path) -> None:
    environment = {"HOME": str(tmp_path), "XDG_RUNTIME_DIR": "/run/user/7"}
    own, roots = "/run/user/7/podman/podman.sock", "/run/podman/podman.sock"
    assert find_engine(environment, {own, roots}.__contains__) == f"unix://{own}"
    assert find_engine(environment, {roots}.__contains__) == f"unix://{roots}"


@pytest.mark.parametrize(
    "socket", ["/T/podman/podman-machine-default-api.sock", "/home/.local/share/containers/podman/machine/podman.sock"]
)
def test_a_podman_machine_is_found(socket: str) -> None:
    assert find_engine({"HOME": "/home", "TMPDIR": "/T/"}, {socket}.__contains__) == f"unix://{socket}"


def test_with_only_podman_installed_its_socket_unit_is_named(tmp_path: Path) -> None:
    (tmp_path / "podman").touch(0o755)
    environment = {"HOME": str(tmp_path), "XDG_RUNTIME_DIR": "/run/user/7", "PATH": str(tmp_path)}
    address = find_engine(environment, lambda path: False)
    assert address == "unix:///run/user/7/podman/podman.sock"
    assert unreachable_text(address, "no such file").endswith("systemctl --user enable --now podman.socket")
    (tmp_path / "dockerd").touch(0o755)
    assert unreachable_text(find_engine(environment, lambda path: False), "no such file").endswith("; start it")


@pytest.mark.parametrize(
    ("environment", "sentence"),
    [
        (
            {"DOCKER_HOST": "tcp://10.0.0.1:2375"},
            "DOCKER_HOST points to tcp://10.0.0.1:2375, but only a local engine",
        ),
        ({"DOCKER_HOST": "ssh://me@there"}, "only a local engine"),
        ({"DOCKER_HOST": "tcp://localhost:port"}, "use unix:///PATH"),
        ({"DOCKER_CONTEXT": "gone"}, "the docker context gone does not exist"),
    ],
)
def test_a_remote_or_invalid_engine_address_is_refused(
    tmp_path: Path, environment: Mapping[str, str], sentence: str
) -> None:
    with pytest.raises(NoEngine, match=sentence):
        find_engine({"HOME": str(tmp_path), **environment})


# --------------------------------------------------------------------------------------------------------------- logins


def test_a_login_is_read_where_docker_login_wrote_it(tmp_path: Path) -> None:
    (tmp_path / ".docker").mkdir()
    own = {"auth": base64.b64encode(b"me:pass:word").decode()}
    helper = tmp_path / "docker-credential-vault"
    helper.write_text('#!/bin/sh\nread server; echo "{\\"Username\\": \\"$server\\", \\"Secret\\": \\"s\\"}"\n')
    helper.chmod(0o755)
    config = {
        "auths": {"ghcr.io": own, "https://old.io/v1/": own, "empty.io": {}},
        "credHelpers": {"held.io:5000": "vault"},
    }
    (tmp_path / ".docker/config.json").write_text(json.dumps(config))
    environment = {"HOME": str(tmp_path), "PATH": f"{tmp_path}:/usr/bin:/bin"}

    def login(image: str) -> dict[str, str]:
        header = read_registry_login(image, environment).header
        return json.loads(base64.urlsafe_b64decode(header)) if header else {}

    assert login("ghcr.io/me/app:1") == {"username": "me", "password": "pass:word", "serveraddress": "ghcr.io"}
    assert login("old.io/app")["username"] == "me"
    assert image_registry("docker.io/me/app") == image_registry("me/app")
    assert login("redis:7") == login("empty.io/x") == {}
    assert image_registry("redis:7") == image_registry("me/app") == "https://index.docker.io/v1/"


# ------------------------------------------------------------------------------------------------------------- requests


async def test_output_frames_are_parsed_however_they_are_split(tmp_path: Path) -> None:
    frames = b"\x01\0\0\0\0\0\0\x05hello\x02\0\0\0\0\0\0\x04oops\x01\0\0\0\0\0\0\0\x01\0\0\0\0\0\0\x01!"
    async with canned_engine(tmp_path) as (fake, address):
        for size in (1, 3, 7, 100):
            pieces = tuple(frames[at : at + size] for at in range(0, len(frames), size))
            fake.responses["POST /containers/c1/attach"] = Response(200, pieces)
            engine = Engine(address)
            output = await engine.output("c1")
            heard = {1: b"", 2: b""}
            async for stream, data in output:
                heard[stream] += data
            await output.aclose()
            assert heard == {1: b"hello!", 2: b"oops"}


async def test_an_error_response_and_a_lost_connection_raise_different_exceptions(tmp_path: Path) -> None:
    async with canned_engine(tmp_path) as (fake, address):
        engine = Engine(address)
        fake.responses["POST /containers/c1/start"] = json_response({"message": "port is already allocated"}, 500)
        with pytest.raises(EngineRefused, match="port is already allocated"):
            await engine.start("c1")
        fake.responses["GET /version"] = json_response({})
        fake.responses["POST /containers/c1/wait"] = Response(200, (b'{"Stat',), hangs_up=True)
        with pytest.raises(EngineAway, match="connection lost"):
            await engine.wait("c1")
        assert await engine.image("nosuch") is None
    with pytest.raises(EngineAway, match=r"d\.sock: Connection refused"):
        await engine.start("c1")


async def test_a_pull_reports_its_progress_and_its_error(tmp_path: Path) -> None:
    lines = [
        {"status": "Pulling from library/redis", "id": "7"},
        {"status": "Downloading", "id": "a", "progressDetail": {"current": 1_000_000, "total": 4_000_000}},
        {"status": "Downloading", "id": "b", "progressDetail": {"current": 2_000_000, "total": 6_000_000}},
        {"status": "Download complete", "id": "a"},
        {"error": "toomanyrequests: slow down"},
    ]
    progress, texts = PullProgress("redis:7"), []
    async with canned_engine(tmp_path) as (fake, address):
        fake.responses["POST /images/create"] = Response(
            200, tuple(json.dumps(line).encode() + b"\r\n" for line in lines)
        )

        async def pull() -> None:
            async for one in Engine(address).pull("redis:7", "login"):
                progress.add(one)
                texts.append(progress.text)

        with pytest.raises(EngineRefused, match="slow down"):
            await pull()
        assert fake.requests == ["POST /images/create?fromImage=redis&tag=7"]
        assert fake.headers[0]["x-registry-auth"] == "login"
    assert texts == ["pulling redis:7", *(f"pulling redis:7: {mb} MB" for mb in ("1 of 4", "3 of 10", "6 of 10"))]


async def test_only_containers_with_the_cluster_label_are_removed(tmp_path: Path) -> None:
    async with canned_engine(tmp_path) as (fake, address):
        fake.responses["GET /containers/json"] = json_response([{"Id": "c1"}, {"Id": "c2"}])
        fake.responses["DELETE /containers/c1"] = json_response({"message": "removal is already in progress"}, 409)
        fake.responses["DELETE /containers/c2"] = Response(204)
        assert await remove_containers(address, {"swarmtui.cluster": "x"}) == 2
        assert "swarmtui.cluster%3Dx" in fake.requests[0]
        removals = [f"DELETE /containers/{id}?force=1&v=0" for id in ("c1", "c2")]
        assert sorted(fake.requests[1:]) == [*removals, "POST /containers/c1/wait?condition=removed"]
        with pytest.raises(ValueError, match="the cluster label is required"):
            await remove_containers(address, {"swarmtui.cluster": ""})
        assert len(fake.requests) == 4


async def test_a_request_that_is_cancelled_leaves_the_next_one_alone(tmp_path: Path) -> None:
    async with canned_engine(tmp_path) as (fake, address):
        stalled = trio.Event()
        fake.responses["GET /containers/first/json"] = Response(200, (b'{"Id": "fir',), stalls=stalled)
        fake.responses["GET /containers/second/json"] = json_response({"Id": "second"})
        engine = Engine(address)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(engine.inspect, "first")
            await stalled.wait()
            nursery.cancel_scope.cancel()
        with trio.fail_after(PATIENCE_S):
            assert await engine.inspect("second") == {"Id": "second"}
            await fake.abandoned.wait()  # the client has closed the connection of the cancelled request
        assert fake.requests == ["GET /containers/first/json", "GET /containers/second/json"]


async def test_down_removes_the_containers_that_a_killed_host_left(tmp_path: Path) -> None:
    """After a successful removal, the engine is not contacted again."""
    node = tmp_path / ".swarmtui" / "nodes" / "n1"
    node.mkdir(parents=True)
    async with canned_engine(tmp_path) as (fake, address):
        (node / "engine").write_text(address)
        fake.responses["GET /containers/json"] = json_response([{"Id": "c1"}])
        assert "containers may be left" in (await clean_up_after_host(tmp_path / ".swarmtui", "x"))[0]
        fake.responses |= {"DELETE /containers/c1": Response(204), "DELETE /networks/w1": Response(204)}
        fake.responses["GET /networks"] = json_response([{"Id": "w1"}])
        found = await clean_up_after_host(tmp_path / ".swarmtui", "x")
        assert found == ["removed 1 container left by earlier tasks"]
        assert fake.requests[-1] == "DELETE /networks/w1"
        count = len(fake.requests)
        assert list(await clean_up_after_host(tmp_path / ".swarmtui", "x")) == []
        assert len(fake.requests) == count


async def test_a_too_old_api_version_is_retried_with_the_engines_minimum(tmp_path: Path) -> None:
    too_old = json_response(
        {"message": "client version 1.41 is too old. Minimum supported API version is 1.44, please"}, 400
    )
    async with canned_engine(tmp_path) as (fake, address):
        engine = Engine(address)
        fake.responses |= {"GET /_ping": too_old, "GET /v1.44/_ping": Response()}
        async with trio.open_nursery() as nursery:
            nursery.start_soon(engine.ping)
            nursery.start_soon(engine.ping)
        fake.requests.clear()
        fake.responses["GET /v1.44/_ping"] = too_old
        with pytest.raises(EngineRefused):
            await engine.ping()
        assert fake.requests == ["GET /v1.44/_ping"]


async def test_signal_names_are_parsed_and_events_without_a_signal_are_ignored(tmp_path: Path) -> None:
    async with canned_engine(tmp_path) as (fake, address):
        fake.responses["GET /events"] = json_response({"Actor": {"Attributes": {"name": "db"}}})
        assert await Engine(address).received_signals("c1") == []
    numbers = {"SIGQUIT": "3", "quit": "3", "3": "3", "SIGRTMIN+3": "37", "RTMAX": "64"}
    assert {name: container_workload.signal_number(name) for name in numbers} == numbers


async def test_a_volume_is_made_with_its_labels_before_its_container(tmp_path: Path) -> None:
    """Podman would create the volume without labels, and `down --volumes` could not find it."""
    mounts = [{"Source": "theirs"}, {"Source": "data", "VolumeOptions": {"Labels": {"cluster": "x"}}}]
    async with canned_engine(tmp_path) as (fake, address):
        fake.responses |= {
            "POST /volumes/create": json_response({}),
            "POST /containers/create": json_response({"Id": "c1"}),
        }
        assert await Engine(address).create("db", {"HostConfig": {"Mounts": mounts}}) == "c1"
        assert fake.requests == ["POST /volumes/create", "POST /containers/create?name=db"]


UNAVAILABLE = json_response({"message": "unavailable"}, 503)


@pytest.mark.parametrize(
    ("response", "ping", "error"),
    [
        (Response(500), Response(), EngineAway),
        (Response(502, (b"Bad response from Docker engine",)), Response(), EngineAway),
        (UNAVAILABLE, UNAVAILABLE, EngineAway),
        (UNAVAILABLE, Response(), EngineRefused),
        (Response(400), Response(), EngineRefused),
    ],
)
async def test_a_server_error_is_an_outage_unless_it_is_the_engines_own(tmp_path: Path, response, ping, error) -> None:
    async with canned_engine(tmp_path) as (fake, address):
        fake.responses |= {"POST /containers/c1/start": response, "GET /_ping": ping}
        with pytest.raises(error):
            await Engine(address).start("c1")


async def test_an_error_of_a_head_request_is_no_outage_although_it_has_no_message(tmp_path: Path) -> None:
    async with canned_engine(tmp_path) as (fake, address):
        fake.responses |= {"HEAD /containers/c1/archive": Response(500), "GET /_ping": Response()}
        with pytest.raises(EngineRefused):
            await Engine(address).link_target("c1", "/file/below")


async def test_the_version_is_asked_without_a_prefix_and_only_a_connection_with_a_mac_uses_1_54(tmp_path: Path) -> None:
    async with canned_engine(tmp_path) as (fake, address):
        fake.responses["GET /version"] = json_response({"ApiVersion": "1.55"})
        fake.responses |= {"POST /v1.54/networks/w/connect": Response(), "POST /networks/w/connect": Response()}
        engine = Engine(address)
        await engine.connect_network("w", "c1", {"MacAddress": "02:11:22:33:44:55"})
        await engine.connect_network("w", "c1", {})
        assert fake.targets == ["/version", "/v1.54/networks/w/connect", "/v1.41/networks/w/connect"]


async def test_podman_4_is_waited_for_with_its_own_request(tmp_path: Path) -> None:
    async with canned_engine(tmp_path) as (fake, address):
        fake.responses["GET /version"] = json_response({"Version": "4.3.1", "Components": [{"Name": "Podman Engine"}]})
        fake.responses["POST /libpod/containers/c1/wait"] = Response(200, (b"7\n",))
        assert await Engine(address).wait("c1") == 7
        with pytest.raises(EngineRefused):
            await Engine(address).wait("removed")
        stalled = trio.Event()
        fake.responses["POST /libpod/containers/c1/wait"] = Response(stalls=stalled)
        async with Engine(address).begin_wait("c1"):
            await stalled.wait()
        await fake.abandoned.wait()

"""A client for the parts of the Docker Engine API that tasks need, with one method per request.

Podman serves the same API. `EngineAway` means that the engine is unreachable, which may be temporary.
`EngineRefused` carries the engine's own error message.
"""

import json
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import aclosing, asynccontextmanager, suppress
from datetime import datetime
from typing import IO, Any

import outcome
import trio

from swarmtui.engine.image_platform import parse_platform
from swarmtui.engine.oom_events import OOM_EVENT_TIMEOUT_S, is_oom_event, oom_event_filter
from swarmtui.engine.responses import (
    LINE_BYTES_MAX,
    Attachment,
    ContainerOutput,
    EngineAway,
    Json,
    Signals,
    demultiplex,
    parse_json_object,
    read_body,
    read_chunks,
    read_lines,
    read_link_target,
)
from swarmtui.engine.transport import CONNECT_LIMIT_S, EngineRefused, Transport
from swarmtui.util.exception_groups import open_unwrapping_nursery

__all__ = ["CONNECT_LIMIT_S", "Attachment", "ContainerOutput", "Engine", "EngineAway", "EngineRefused", "Signals"]

USAGE_TYPE_MINOR = 42  # from this version on, the disk usage of volumes can be requested alone
IMAGE_PLATFORM_MINOR = 49  # from this version on, an image can be inspected for a platform
CONNECT_MAC_MINOR = 54  # before this version, connecting to a network ignores the MAC address
PODMAN_WAIT_INTERVAL = "250ms"  # Podman's own default
REMOVAL_TIMEOUT_S = 10.0  # how long to wait for a removal that is already in progress
EVENTS_TIMEOUT_S = 3.0  # how long to wait for past events, which the engine may have discarded
NO_DETACH_KEYS = "ctrl-@,ctrl-^,ctrl-_,ctrl-^"  # rarely typed; Docker's default would delay every Ctrl-P


class Engine:
    """A client of the engine at an address from `find_engine`. It connects on demand, and `aclose` disconnects."""

    def __init__(self, address: str) -> None:
        self.address = address
        self._http = Transport(address)
        self._last_version: Json = {}

    async def aclose(self) -> None:
        await self._http.aclose()

    async def ping(self) -> None:
        await self._http.ping()

    async def use_version(self, minor: int) -> bool:
        """Use at least API version 1.`minor` from now on. Return False if the engine is older."""
        if await self.newest_version() >= minor:
            self._http.minor = max(self._http.minor, minor)
        return self._http.minor >= minor

    async def version(self) -> Json:
        self._last_version = await self._http.request("GET", "/version")
        return self._last_version

    async def newest_version(self) -> int:
        """Return the minor number of the engine's newest API version, or 0 if it names none."""
        newest = str((await self.version()).get("ApiVersion", "")).partition(".")[2]
        return int(newest) if newest.isdecimal() else 0

    async def is_podman(self) -> bool:
        return _is_podman(await self._known_version())

    async def _known_version(self) -> Json:
        """Ask only once, because Docker runs three programs for each answer."""
        return self._last_version or await self.version()

    # --------------------------------------------------------------------------------------------------------- images

    async def image(self, name: str, platform: str = "") -> Json | None:
        """Inspect an image, or return None if it is missing. Newer engines describe the variant for `platform`."""
        oci_platform = parse_platform(platform)
        if oci_platform and await self.newest_version() >= IMAGE_PLATFORM_MINOR:
            # Only this request gets the newer version, in which `create` refuses the sysctls of an interface.
            query = {"platform": json.dumps(oci_platform)}
            return await self._http.get_or_none(f"/images/{name}/json", query, minor=IMAGE_PLATFORM_MINOR)
        return await self._http.get_or_none(f"/images/{name}/json")

    async def pull(self, name: str, login: str, platform: str = "") -> AsyncIterator[Json]:
        """Pull an image and yield the engine's progress reports. `login` is the X-Registry-Auth header."""
        base, tag = _split_image(name)
        headers = {"X-Registry-Auth": login} if login else {}
        query = {"fromImage": base, "tag": tag, **_platform_query(platform)}
        async with self._http.open_response(
            "POST", "/images/create", query, headers=headers, may_block=True
        ) as response:
            async for line in read_lines(response):
                result = parse_json_object(line)
                if error := (result.get("errorDetail") or {}).get("message") or result.get("error"):
                    raise EngineRefused(500, str(error))
                yield result

    async def tags(self, repository: str) -> list[str]:
        """Return the tags that images on the engine have in this repository."""
        images = await self._http.request_json(
            "GET", "/images/json", {"filters": json.dumps({"reference": [repository]})}
        )
        names = (_split_image(name) for image in images or () for name in image.get("RepoTags") or ())
        return sorted({tag for base, tag in names if base == repository})

    async def add_tag(self, image: str, repository: str, tag: str) -> None:
        """Give an image one more name, unless the image is gone."""
        try:
            await self._http.request("POST", f"/images/{image}/tag", {"repo": repository, "tag": tag})
        except EngineRefused as error:
            if error.status != 404:
                raise

    async def remove_tag(self, repository: str, tag: str) -> bool:
        """Remove a name, and the image if that was its last. Return False if a container prevents that.

        The image's parents stay, because they are the classic builder's cache.
        """
        try:
            await self._http.request("DELETE", f"/images/{repository}:{tag}", {"noprune": "1"})
        except EngineRefused as error:
            if error.status not in (404, 409):
                raise
            return error.status == 404
        return True

    # ----------------------------------------------------------------------------------------------------- containers

    async def create(self, name: str, config: Mapping[str, Any], platform: str = "") -> str:
        """Create a container and return its ID. Create its volumes first, because Podman would drop their options."""
        for mount in config.get("HostConfig", {}).get("Mounts", ()):
            options = mount.get("VolumeOptions")
            if options and mount["Source"]:
                await self.create_volume(mount["Source"], options)
        query = {"name": name, **_platform_query(platform)}
        return str((await self._http.request("POST", "/containers/create", query, config))["Id"])

    async def start(self, id: str) -> None:
        """Start a container, unless it is already running."""
        try:
            await self._http.request("POST", f"/containers/{id}/start")
        except EngineRefused as error:
            if error.status != 304:  # Not Modified: it is running
                raise

    async def extract_archive(self, id: str, archive: IO[bytes]) -> None:
        """Extract a tar archive at the container's root. Replacing a directory with a file is refused."""
        query = {"path": "/", "noOverwriteDirNonDir": "true"}
        response = await self._http.send("PUT", f"/containers/{id}/archive", query, archive)
        await response.aclose()

    async def read_archive(self, id: str, path: str, bytes_max: int) -> bytes:
        """Return the start of a tar archive of this path in the container."""
        data = bytearray()
        async with (
            self._http.open_response("GET", f"/containers/{id}/archive", {"path": path}) as response,
            aclosing(read_chunks(response)) as chunks,
        ):
            async for chunk in chunks:
                data += chunk
                if len(data) >= bytes_max:
                    break
        return bytes(data)

    async def link_target(self, id: str, path: str) -> str:
        """Return the target of a symbolic link in the container, or "" if the path is not one."""
        async with self._http.open_response("HEAD", f"/containers/{id}/archive", {"path": path}) as response:
            return read_link_target(response)

    async def inspect(self, id: str) -> Json:
        return await self._http.request("GET", f"/containers/{id}/json")

    async def wait(self, id: str) -> int:
        """Wait until a container has exited, and return its exit code."""
        async with self.begin_wait(id) as exit_code:
            return await exit_code()

    @asynccontextmanager
    async def begin_wait(self, id: str) -> AsyncIterator[Callable[[], Awaitable[int]]]:
        """Start waiting for a container. Yield a function that returns its exit code, even after its removal."""
        version = await self._known_version()
        begin = self._begin_podman_wait if _spins_on_wait(version) else self._begin_docker_wait
        async with begin(id) as exit_code:
            yield exit_code

    @asynccontextmanager
    async def _begin_podman_wait(self, id: str) -> AsyncIterator[Callable[[], Awaitable[int]]]:
        """Use Podman's own request. It runs in a task, because even the response's head comes only after the exit."""
        sender, receiver = trio.open_memory_channel[outcome.Outcome[int]](1)

        async def send_result() -> None:
            await sender.send(await outcome.acapture(self._wait_with_podman, id))

        async def exit_code() -> int:
            return (await receiver.receive()).unwrap()

        async with open_unwrapping_nursery() as nursery:
            nursery.start_soon(send_result)
            yield exit_code
            nursery.cancel_scope.cancel()

    async def _wait_with_podman(self, id: str) -> int:
        query = {"interval": PODMAN_WAIT_INTERVAL}
        async with self._http.open_response("POST", f"/libpod/containers/{id}/wait", query, may_block=True) as response:
            try:
                return int(await read_body(response))
            except ValueError:
                raise EngineAway("connection lost") from None

    @asynccontextmanager
    async def _begin_docker_wait(self, id: str) -> AsyncIterator[Callable[[], Awaitable[int]]]:
        async with self._http.open_response("POST", f"/containers/{id}/wait", may_block=True) as response:

            async def exit_code() -> int:
                result = parse_json_object(await read_body(response))
                if "StatusCode" not in result:
                    raise EngineAway("connection lost")
                return int(result["StatusCode"])

            yield exit_code

    async def stats(self, id: str) -> Json:
        return await self._http.request("GET", f"/containers/{id}/stats", {"stream": "0", "one-shot": "1"})

    async def resize(self, id: str, rows: int, columns: int) -> None:
        await self._http.request("POST", f"/containers/{id}/resize", {"h": str(rows), "w": str(columns)})

    async def signal(self, id: str, name: str) -> None:
        await self._http.request("POST", f"/containers/{id}/kill", {"signal": name})

    async def received_signals(self, id: str, started_at: str = "") -> list[str]:
        """Return the signals that a stopped container received since `started_at`, as far as the engine remembers.

        This reads up to the `die` event instead of up to a time, because the engine's clock may be minutes off ours.
        """
        with suppress(EngineRefused):
            async with aclosing(await self.signals(id, started_at)) as signals:
                return await signals.read(EVENTS_TIMEOUT_S)
        return []

    async def signals(self, id: str, since: str | None = None) -> Signals:
        """Subscribe to a container's signals, from the time `since` or else from now. The caller must close them."""
        query = {"filters": json.dumps({"container": [id], "event": ["kill", "die"]})}
        if since is not None:
            query["since"] = _unix_time(since)
        return Signals(await self._http.send("GET", "/events", query))

    async def wait_for_oom_event(self, id: str, started_at: str) -> bool:
        """Wait briefly for the engine to report an out-of-memory kill since `started_at`. Return whether it did."""
        query = {"since": _unix_time(started_at), **oom_event_filter(id)}
        with trio.move_on_after(OOM_EVENT_TIMEOUT_S), suppress(EngineRefused, EngineAway):
            async with (
                self._http.open_response("GET", "/events", query) as response,
                aclosing(read_lines(response)) as lines,
            ):
                async for line in lines:
                    if is_oom_event(line):
                        return True
        return False

    async def rename(self, id: str, name: str) -> None:
        await self._http.request("POST", f"/containers/{id}/rename", {"name": name})

    async def pause(self, id: str) -> None:
        await self._http.request("POST", f"/containers/{id}/pause")

    async def unpause(self, id: str) -> None:
        await self._http.request("POST", f"/containers/{id}/unpause")

    async def remove(self, id: str, *, with_volumes: bool = False) -> None:
        """Force the removal of a container. Ignore a missing container, and wait for a removal in progress."""
        try:
            await self._http.request("DELETE", f"/containers/{id}", {"force": "1", "v": str(int(with_volumes))})
        except EngineRefused as error:
            if error.status not in (404, 409):
                raise
            if error.status == 409:
                with trio.move_on_after(REMOVAL_TIMEOUT_S), suppress(EngineRefused):
                    await self._http.request("POST", f"/containers/{id}/wait", {"condition": "removed"})

    async def containers(self, labels: Mapping[str, str]) -> list[str]:
        """Return the IDs of all containers with these labels, running or not."""
        return [str(container["Id"]) for container in await self.list_containers(labels)]

    async def list_containers(self, labels: Mapping[str, str], **filters: Sequence[str]) -> list[Json]:
        query = {"all": "1", "filters": _label_filter(labels, **filters)}
        return list(await self._http.request_json("GET", "/containers/json", query))

    async def output(self, id: str, *, is_terminal: bool = False) -> ContainerOutput:
        """Stream a container's output from now until it exits. The caller must close the result."""
        query = {"stream": "1", "stdout": "1", "stderr": "1"}
        response = await self._http.send("POST", f"/containers/{id}/attach", query, may_block=True)
        return ContainerOutput(response, read_chunks(response), is_terminal)

    async def logs(self, id: str, since: str, *, is_terminal: bool = False) -> ContainerOutput:
        """Like `output`, but from the time `since`. The engine refuses this if the logging driver keeps nothing."""
        query = {"follow": "1", "stdout": "1", "stderr": "1", "since": _unix_time(since)}
        response = await self._http.send("GET", f"/containers/{id}/logs", query, may_block=True)
        return ContainerOutput(response, read_chunks(response), is_terminal)

    async def attach(self, id: str, *, is_terminal: bool) -> Attachment:
        """Like `output`, but also connected to the container's standard input."""
        query = {"stream": "1", "stdin": "1", "stdout": "1", "stderr": "1", "detachKeys": NO_DETACH_KEYS}
        headers = {"Connection": "Upgrade", "Upgrade": "tcp"}
        response = await self._http.send("POST", f"/containers/{id}/attach", query, headers=headers)
        return Attachment(response, is_terminal)

    # -------------------------------------------------------------------------------------------------------- volumes

    async def list_volumes(self, labels: Mapping[str, str]) -> list[Json]:
        result = await self._http.request("GET", "/volumes", {"filters": _label_filter(labels)})
        return sorted(result.get("Volumes") or (), key=lambda volume: str(volume["Name"]))

    async def volume(self, name: str) -> Json | None:
        return await self._http.get_or_none(f"/volumes/{name}")

    async def create_volume(self, name: str, options: Json) -> None:
        """Create a volume unless it exists, even if another client creates it at the same time."""
        body = {"Name": name, "Labels": options.get("Labels", {})}
        if driver := options.get("DriverConfig"):
            body |= {"Driver": driver["Name"], "DriverOpts": driver["Options"]}
        try:
            await self._http.request("POST", "/volumes/create", None, body)
        except EngineRefused:
            if await self.volume(name) is None:
                raise

    async def volume_sizes(self) -> dict[str, int]:
        """Return the size in bytes of every volume that the engine can measure, by name."""
        # Measuring containers and images too is slow, and fails while the engine removes one of their layers.
        can_select = await self.use_version(USAGE_TYPE_MINOR)
        query = {"type": "volume"} if can_select else None
        disk_usage = await self._http.request("GET", "/system/df", query)
        sizes = {}
        for volume in disk_usage.get("Volumes") or ():
            size = (volume.get("UsageData") or {}).get("Size", -1)
            if size >= 0:
                sizes[volume["Name"]] = size
        return sizes

    async def remove_volume(self, name: str) -> None:
        """Remove a volume. The engine refuses this while a container uses it."""
        await self._http.request("DELETE", f"/volumes/{name}")

    # ------------------------------------------------------------------------------------------------------- networks

    async def networks(self, labels: Mapping[str, str]) -> list[str]:
        """Return the IDs of the networks with these labels."""
        return [str(network["Id"]) for network in await self.list_networks(labels)]

    async def list_networks(self, labels: Mapping[str, str]) -> list[Json]:
        return list(await self._http.request_json("GET", "/networks", {"filters": _label_filter(labels)}))

    async def network(self, name: str) -> Json | None:
        return await self._http.get_or_none(f"/networks/{name}")

    async def create_network(self, name: str, settings: Mapping[str, Any]) -> Json:
        request_body = {"Name": name, "CheckDuplicate": True, **settings}
        created = await self._http.request("POST", "/networks/create", None, request_body)
        return await self._http.request("GET", f"/networks/{created['Id']}")

    async def connect_network(self, name: str, container: str, endpoint: Mapping[str, Any]) -> None:
        request_body = {"Container": container, "EndpointConfig": endpoint}
        minor = 0
        if "MacAddress" in endpoint and await self.can_connect_with_mac():
            # Only this request gets the newer version, in which `create` no longer has the container's `MacAddress`.
            minor = CONNECT_MAC_MINOR
        response = await self._http.send("POST", f"/networks/{name}/connect", None, request_body, minor=minor)
        await response.aclose()

    async def can_connect_with_mac(self) -> bool:
        """Whether the engine honours a MAC address when a container is connected to a network."""
        return await self.newest_version() >= CONNECT_MAC_MINOR

    async def disconnect_network(self, name: str, container: str) -> None:
        await self._http.request("POST", f"/networks/{name}/disconnect", None, {"Container": container})

    async def remove_network(self, id: str) -> None:
        """Remove a network if it exists."""
        try:
            await self._http.request("DELETE", f"/networks/{id}")
        except EngineRefused as error:
            if error.status != 404:
                raise

    # ------------------------------------------------------------------------------------------------------------- exec

    async def create_exec(self, container: str, argv: Sequence[str], settings: Json | None = None) -> str:
        """Create an exec instance for a command in a container, and return its ID."""
        body = {"Cmd": list(argv), "AttachStdout": True, "AttachStderr": True, **(settings or {})}
        return str((await self._http.request("POST", f"/containers/{container}/exec", None, body))["Id"])

    async def start_exec(self, id: str) -> None:
        """Start an exec instance without waiting for it."""
        await self._http.request("POST", f"/exec/{id}/start", None, {"Detach": True, "Tty": False})

    async def run_exec(self, id: str, on_output: Callable[[int, bytes], Awaitable[None]] | None = None) -> str:
        """Run an exec instance and return its last line of output. The API cannot stop it, even on cancellation.

        `on_output` gets each piece of the output, after the number of its stream.
        """
        output = b""
        body = {"Detach": False, "Tty": False}
        async with self._http.open_response("POST", f"/exec/{id}/start", None, body, may_block=True) as response:
            async for stream, data in demultiplex(read_chunks(response)):
                output = (output + data)[-LINE_BYTES_MAX:]
                if on_output is not None:
                    await on_output(stream, data)
        lines = output.decode("utf-8", "replace").strip().splitlines()
        return lines[-1].strip() if lines else ""

    async def attach_exec(self, id: str) -> Attachment:
        """Start an exec instance and connect to its streams. Closing the result ends the instance's input."""
        headers = {"Connection": "Upgrade", "Upgrade": "tcp"}
        body = {"Detach": False, "Tty": False}
        return Attachment(await self._http.send("POST", f"/exec/{id}/start", None, body, headers=headers), False)

    async def exec_exit_code(self, id: str) -> int | None:
        """Return an exec instance's exit code, or None while it runs."""
        result = await self._http.request("GET", f"/exec/{id}/json")
        return None if result.get("Running") else int(result.get("ExitCode") or 0)


def _is_podman(version: Json) -> bool:
    return any("Podman" in component.get("Name", "") for component in version.get("Components") or ())


def _spins_on_wait(version: Json) -> bool:
    """Whether the engine may serve Docker's `wait` with a busy loop, as Podman did until some release of version 4."""
    return _is_podman(version) and str(version.get("Version")).startswith(("3.", "4."))


def _unix_time(time: str) -> str:
    """Convert a time from a container's `State` to the format of the `since` parameter."""
    seconds = max(0.0, datetime.fromisoformat(time).timestamp()) if time else 0.0
    return f"{seconds:.6f}"


def _platform_query(platform: str) -> dict[str, str]:
    return {"platform": platform} if platform else {}


def _label_filter(labels: Mapping[str, str], **other_filters: Sequence[str]) -> str:
    return json.dumps({"label": [f"{key}={value}" for key, value in labels.items()], **other_filters})


def _split_image(name: str) -> tuple[str, str]:
    """Split an image reference into its name and its tag or digest. The default tag is `latest`."""
    if "@" in name:
        base, _, digest = name.partition("@")
        return base, digest
    base, colon, tag = name.rpartition(":")
    return (base, tag) if colon and "/" not in tag else (name, "latest")

"""Finds out what `docker stack deploy` would send, without changing the swarm.

Only the docker command knows how it converts a file, and that differs between its versions. So the command is run
against a private socket, which answers its reads with what the swarm has, and records its writes instead of passing
them on.
"""

from collections.abc import Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from http import HTTPStatus
from typing import Any

import attrs
import trio

from swarmtui.commands.docker_swarm.deploy.images import Registries
from swarmtui.commands.docker_swarm.deploy.plan import IMAGE_LABEL, DeployPlan, get_labels
from swarmtui.commands.docker_swarm.deploy.secrets import NewSwarmValue
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.machine.docker_command import run_docker
from swarmtui.docker_swarm.api_messages import VERSION_PREFIX, ApiError, HttpRequest, Response
from swarmtui.docker_swarm.api_server import ApiConnection
from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.docker_swarm.errors import SwarmError, SwarmRefused
from swarmtui.docker_swarm.private_socket import serve_private_socket
from swarmtui.docker_swarm.redaction import redacted_error
from swarmtui.docker_swarm.transport import docker_environment

MANAGER_INFO = {"Swarm": {"LocalNodeState": "active", "ControlAvailable": True}}


@attrs.define
class Preview:
    """What a deploy would post. `specs` holds the unredacted services by name; `stderr` is redacted."""

    specs: dict[str, Any] = attrs.field(factory=dict, repr=False)
    created: list[tuple[str, str]] = attrs.field(factory=list)  # (kind, name) of the other new objects
    networks: list[Any] = attrs.field(factory=list, repr=False)  # the new networks
    stderr: str = ""


async def preview_deploy(
    swarm: DockerSwarm,
    plan: DeployPlan,
    values: Sequence[NewSwarmValue],
    registries: Registries,
    words: Sequence[str],
    file: bytes,
) -> Preview:
    """Run docker against a fake API that records its writes, with `file` on stdin. Raises CommandFailed."""
    recorder = _Recorder(swarm, plan, values, registries)
    async with _serve_fake_api(recorder, swarm.api_version, await swarm.find_socket_parent()) as path:
        command = ("docker", "--host", f"unix://{path}", *words)
        result = await run_docker(docker_environment(), command, stdin=file, capture_stdout=True, capture_stderr=True)
    if recorder.failure:
        raise recorder.failure
    preview = recorder.preview
    preview.stderr = redacted_error(
        result.stderr.decode(errors="replace"), [plan.env_to_redact, *preview.specs.values()]
    )
    if result.returncode:
        raise CommandFailed(f"{preview.stderr.strip() or 'the docker command failed'}; nothing was changed")
    return preview


class _Recorder:
    """A fake API that forwards reads and records writes. `failure` holds the error of a failed read."""

    def __init__(
        self, swarm: DockerSwarm, plan: DeployPlan, values: Sequence[NewSwarmValue], registries: Registries
    ) -> None:
        self._swarm = swarm
        self._plan = plan
        self._registries = registries
        # Include the values that the real deploy creates before it runs docker, or docker would miss them here.
        self._names = {
            kind: {*plan.existing[kind], *(value.name for value in values if f"{value.kind}s" == kind)}
            for kind in ("secrets", "configs")
        }
        self.preview = Preview()
        self.failure: SwarmError | None = None

    async def answer(self, request: HttpRequest) -> Response:
        match request.method, *VERSION_PREFIX.sub("", request.path).split("/")[1:]:
            case _, "_ping":
                return Response(b"OK")
            case "GET", "info":
                return Response(MANAGER_INFO)
            case "GET", "services":
                return Response(list(map(self._as_listed, self._plan.stack_objects("services").values())))
            case "GET", "secrets" | "configs" as kind:
                return Response([_stub_json(name) for name in self._names[kind]])
            case "GET", "secrets" | "configs" as kind, name if name in self._names[kind]:
                return Response(_stub_json(name))
            case "GET", "distribution", *image, "json":
                return Response(await self._registries.look_up_image("/".join(image)))
            case "GET", "networks", *name:
                return Response(await self._answer_read("/".join(["/networks", *name]), request.query))
            case "POST", "services", *_:
                spec = request.json()
                self.preview.specs[spec["Name"]] = spec
                return Response({"ID": spec["Name"]})
            case "POST", "networks" | "secrets" | "configs" as kind, "create":
                name = request.json()["Name"]
                self.preview.created.append((kind.removesuffix("s"), name))
                if kind == "networks":
                    self.preview.networks.append(request.json())
                self._names.get(kind, set()).add(name)
                return Response({"ID": name})
            case "POST", "secrets" | "configs", _, "update":
                return Response({})
        raise ApiError(f"{request.path} was not found", HTTPStatus.NOT_FOUND)

    def _as_listed(self, service: Mapping[str, Any]) -> Mapping[str, Any]:
        """Leave out an image label that is wrong, so that docker posts what `send_services` makes it post."""
        if service["Spec"]["Name"] not in self._plan.reset_images:
            return service
        labels = {key: value for key, value in get_labels(service).items() if key != IMAGE_LABEL}
        return {**service, "Spec": {**service["Spec"], "Labels": labels}}

    async def _answer_read(self, path: str, query: Mapping[str, str]) -> Any:
        try:
            return await self._swarm.get(path, query)
        except SwarmError as error:
            # A refusal, such as "not found", is a normal answer that docker handles itself.
            self.failure = None if isinstance(error, SwarmRefused) else error
            raise


def _stub_json(name: str) -> dict[str, Any]:
    return {"ID": name, "Spec": {"Name": name}}


def _to_api_error(error: BaseException) -> ApiError:
    if isinstance(error, ApiError):
        return error
    if not isinstance(error, SwarmError):
        raise error
    return ApiError(str(error), HTTPStatus.BAD_GATEWAY)


def _serve_fake_api(recorder: _Recorder, api_version: str, socket_parent: str) -> AbstractAsyncContextManager[str]:
    """Serve the fake API on a private socket and yield its path.

    It offers the engine's `api_version`, so that the docker command negotiates the same version as in the real deploy.
    """

    async def serve(stream: trio.SocketStream) -> None:
        await ApiConnection(stream, recorder.answer, _to_api_error, api_version).serve()

    return serve_private_socket(serve, socket_parent)

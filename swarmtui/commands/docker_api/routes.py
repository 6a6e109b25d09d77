"""Finds the handler of a request, and gives each error the status that Docker uses for it."""

import re
import traceback
from collections.abc import Awaitable, Callable
from functools import partial
from http import HTTPStatus

import attrs

from swarmtui.client.errors import TRY_LATER, UNKNOWN, Refused
from swarmtui.commands.docker_api import (
    engine_routes,
    events,
    logs,
    networks,
    nodes,
    secrets,
    services,
    swarm,
    system,
    tasks,
)
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import Note, Output
from swarmtui.docker_swarm.api_messages import (
    API_VERSION_MIN,
    VERSION_PREFIX,
    ApiError,
    Forward,
    HttpRequest,
    Response,
    StreamedResponse,
)
from swarmtui.objects.operations import Verdict
from swarmtui.util.errors import ExpectedError
from swarmtui.version import OLDER, compare_versions

Handler = Callable[[Context, HttpRequest], Awaitable[Response | StreamedResponse | Forward]]


def _secret_or_config_routes(kind: str) -> dict[str, Handler]:
    return {
        f"GET /{kind}s": partial(secrets.list_all, kind),
        f"POST /{kind}s/create": partial(secrets.create, kind),
        f"GET /{kind}s/NAME": partial(secrets.inspect, kind),
        f"POST /{kind}s/NAME/update": partial(secrets.update, kind),
        f"DELETE /{kind}s/NAME": partial(secrets.remove, kind),
    }


# Each key is a regular expression for the method and the path. NAME stands for the segment that becomes `request.name`.
ROUTES: dict[str, Handler] = {
    "HEAD /_ping": system.ping,
    "GET /_ping": system.ping,
    "GET /version": system.get_version,
    "GET /info": system.get_system_info,
    "GET /swarm": swarm.inspect,
    "POST /swarm/init": swarm.refuse_init,
    "POST /swarm/update": swarm.update,
    "GET /swarm/unlockkey": swarm.get_unlock_key,
    "GET /distribution/.+/json": system.get_image_digest,
    "GET /events": events.stream_events,
    "GET /nodes": nodes.list_all,
    "GET /nodes/NAME": nodes.inspect,
    "POST /nodes/NAME/update": nodes.update,
    "DELETE /nodes/NAME": nodes.remove,
    "GET /services": services.list_all,
    "POST /services/create": services.create,
    "GET /services/NAME": services.inspect,
    "GET /services/NAME/logs": logs.service_logs,
    "POST /services/NAME/update": services.update,
    "DELETE /services/NAME": services.remove,
    "GET /tasks": tasks.list_all,
    "GET /tasks/NAME": tasks.inspect,
    "GET /tasks/NAME/logs": logs.task_logs,
    "GET /networks": networks.list_all,
    "POST /networks/create": networks.create,
    "GET /networks/NAME": networks.inspect,
    "DELETE /networks/NAME": networks.remove,
    "POST /networks/NAME/(?:dis)?connect": engine_routes.connect_or_disconnect,
    "POST /containers/create": engine_routes.create_container,
    "GET /containers/NAME/logs": engine_routes.container_logs,
    "DELETE /volumes/NAME": engine_routes.remove_volume,
    "POST /volumes/prune": engine_routes.refuse_volume_prune,
    **_secret_or_config_routes("secret"),
    **_secret_or_config_routes("config"),
}

_STATUS_OF_RULE: dict[str, int] = {
    Verdict.ABSENT: HTTPStatus.NOT_FOUND,
    Verdict.EXISTS: HTTPStatus.CONFLICT,
    Verdict.CONFLICT: HTTPStatus.INTERNAL_SERVER_ERROR,  # Docker's clients look for "update out of sequence"
}
_STATUS_OF_EXIT_CODE = {TRY_LATER: HTTPStatus.SERVICE_UNAVAILABLE, UNKNOWN: HTTPStatus.GATEWAY_TIMEOUT}


async def route_request(context: Context, request: HttpRequest) -> Response | StreamedResponse | Forward:
    path = _strip_api_version(request.path)
    line = f"{request.method} {path}"
    for pattern, handler in ROUTES.items():
        if match := re.fullmatch(pattern.replace("NAME", "([^/]+)"), line):
            return await handler(context, attrs.evolve(request, name="".join(match.groups())))
    if engine_routes.ENGINE_PATHS.fullmatch(path):
        return await engine_routes.forward(context.place, request)
    # The words "not supported" make `docker inspect` try the next kind of object.
    advice = "it serves a swarm's objects and events, and the engine's containers, images and volumes"
    if path.startswith("/swarm"):
        advice = "to add or remove nodes, see: swarmtui swarm --help"
    raise ApiError(f"{line} is not supported by swarmtui; {advice}", HTTPStatus.NOT_IMPLEMENTED)


def _strip_api_version(path: str) -> str:
    if (match := VERSION_PREFIX.match(path)) is None:
        return path
    if compare_versions(match[1], API_VERSION_MIN) == OLDER:
        raise ApiError(f"client version {match[1]} is too old; the minimum supported API version is {API_VERSION_MIN}")
    return path[match.end() :]


def to_api_error(out: Output, error: BaseException) -> ApiError:
    """Return the response for an error. The traceback of an unexpected error is also shown as notes."""
    if isinstance(error, ApiError):
        return error
    if isinstance(error, Refused) and error.rule in _STATUS_OF_RULE:
        return ApiError(str(error), _STATUS_OF_RULE[error.rule])
    if isinstance(error, ExpectedError):
        return ApiError(str(error), _STATUS_OF_EXIT_CODE.get(error.exit_code, HTTPStatus.BAD_REQUEST))
    for line in "".join(traceback.format_exception(error)).splitlines():
        out.show(Note(line))
    return ApiError(f"unexpected error in swarmtui: {error!r}", HTTPStatus.INTERNAL_SERVER_ERROR)

"""Answers `docker swarm`. Of the swarm's settings, only the task history limit can be changed."""

from collections.abc import Iterator
from http import HTTPStatus

import attrs

from swarmtui.commands.cluster.query.quorum_advice import FORCE_NEW_CLUSTER
from swarmtui.commands.docker_api.fields import INTEGER, split_known_fields
from swarmtui.commands.docker_api.reads import check_version, read_tables, versioned_json
from swarmtui.commands.framework.context import Context
from swarmtui.docker_swarm.api_messages import ApiError, HttpRequest, Json, Response
from swarmtui.docker_swarm.fields import JsonFields
from swarmtui.objects.operations import Transaction, Update
from swarmtui.objects.quantities import SECOND_NS
from swarmtui.objects.records import Cluster
from swarmtui.wire.authority import CERTIFICATE_VALIDITY_DAYS

HISTORY_LIMIT = "Orchestration.TaskHistoryRetentionLimit"
DAY_NS = 24 * 3600 * SECOND_NS

NO_JOIN_TOKEN = "(none; use swarmtui swarm join)"  # `docker swarm join-token` prints it
NO_JOIN_TOKENS = "a swarmtui cluster has no join tokens, because its nodes are on this machine; use swarmtui swarm join"
NO_AUTOLOCK = "autolock is not supported by swarmtui; the managers' keys are protected only by their files' permissions"
NO_CA_CHANGE = "swarmtui cannot rotate or configure a cluster's certificate authority"

_REFUSED_FLAGS = {
    "rotateWorkerToken": NO_JOIN_TOKENS,
    "rotateManagerToken": NO_JOIN_TOKENS,
    "rotateManagerUnlockKey": NO_AUTOLOCK,
}
_REFUSED_SECTIONS = {"encryptionconfig": NO_AUTOLOCK, "caconfig": NO_CA_CHANGE}


def swarm_json(cluster: Cluster) -> Json:
    fields = versioned_json(cluster)
    fields["Spec"]["CAConfig"] = {"NodeCertExpiry": CERTIFICATE_VALIDITY_DAYS * DAY_NS}
    return fields


async def inspect(context: Context, request: HttpRequest) -> Response:
    """Describe the swarm. Clients use this request to check that they are connected to a manager."""
    cluster = (await read_tables(context, "cluster")).clusters[0]
    return Response(swarm_json(cluster) | {"JoinTokens": dict.fromkeys(("Worker", "Manager"), NO_JOIN_TOKEN)})


async def get_unlock_key(context: Context, request: HttpRequest) -> Response:
    """Return an empty key, as Docker does for a swarm that is not locked."""
    return Response({"UnlockKey": ""})


async def refuse_init(context: Context, request: HttpRequest) -> Response:
    if JsonFields(request.json()).get("ForceNewCluster", False):
        raise ApiError(f"to recover from a lost quorum, use {FORCE_NEW_CLUSTER}", HTTPStatus.NOT_IMPLEMENTED)
    if JsonFields(request.json()).get("AutoLockManagers", False):
        raise ApiError(NO_AUTOLOCK, HTTPStatus.NOT_IMPLEMENTED)
    raise ApiError(
        "swarm init is not supported by swarmtui; this cluster is already a swarm, and swarmtui up creates one",
        HTTPStatus.NOT_IMPLEMENTED,
    )


async def update(context: Context, request: HttpRequest) -> Response:
    cluster = (await read_tables(context, "cluster")).clusters[0]
    check_version(request, cluster)
    if (changed := _with_posted_settings(cluster, request)) != cluster:
        await context.cluster.transact(Transaction((Update(changed, cluster.version),)))
    return Response()


def _with_posted_settings(cluster: Cluster, request: HttpRequest) -> Cluster:
    """Apply the posted spec, or raise ApiError if it changes a setting that is fixed."""
    posted = request.json()
    refusals = [reason for flag, reason in _REFUSED_FLAGS.items() if request.get_flag(flag)]
    for path in _changed_paths(posted, JsonFields(swarm_json(cluster)["Spec"])):
        if path.lower() != HISTORY_LIMIT.lower():
            default_reason = f"changing {path} is not supported by swarmtui; only the task history limit can be changed"
            refusals.append(_REFUSED_SECTIONS.get(path.partition(".")[0].lower(), default_reason))
    if refusals:
        raise ApiError(refusals[0], HTTPStatus.NOT_IMPLEMENTED)
    fields, _ = split_known_fields(posted, {"Orchestration": {"TaskHistoryRetentionLimit": INTEGER}})
    limit = JsonFields(fields)["Orchestration"].get("TaskHistoryRetentionLimit", cluster.task_history_limit)
    return attrs.evolve(cluster, task_history_limit=limit)


def _changed_paths(posted: Json, served: JsonFields) -> Iterator[str]:
    """Yield the paths of the fields that are set and differ. Clients send the other fields empty or not at all."""
    for name, value in posted.items():
        if isinstance(value, dict):
            yield from (f"{name}.{path}" for path in _changed_paths(value, served[name]))
        elif value and value != served.raw_value(name):
            yield name

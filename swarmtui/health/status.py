"""Describes what a poll of the cluster found. The classes are public, and have the fields of the JSON output."""

from __future__ import annotations

from collections.abc import Collection

import attrs

from swarmtui.health.assessment import Quorum
from swarmtui.objects.counting import completed_slot_count, replica_counts
from swarmtui.objects.jobs import describe_job, run_progress
from swarmtui.objects.records import Service, Task


@attrs.frozen
class NodeStatus:
    """One node's status. `state` is leader, follower, candidate, learner, worker, down, paused, stopped or unknown.
    `disk` says why its disk rejects writes, and is otherwise empty."""

    name: str
    id: str
    address: str
    pid: int | None
    role: str
    state: str
    term: int | None
    commit: int | None
    applied: int | None
    last: int | None
    availability: str
    status: str
    disk: str = ""
    why: str = ""  # why the node is not running, according to the host


@attrs.frozen
class ServiceStatus:
    name: str
    running: int
    wanted: int
    stopped: bool = False  # stopped by the user
    completed: int = 0  # tasks that finished successfully and will not be restarted
    job: str = ""  # a description of a job's progress; "" for other services


@attrs.frozen
class ClusterStatus:
    """The fields of `swarmtui status --format json`. `ports` lists problems with published ports."""

    cluster: str
    name: str
    term: int
    leader: str | None
    quorum: Quorum
    stale: bool
    nodes: tuple[NodeStatus, ...]
    services: tuple[ServiceStatus, ...]
    tasks: dict[str, int]
    faults: tuple[str, ...]
    ports: tuple[str, ...] = ()


def service_status(service: Service, tasks: Collection[Task], down: Collection[str]) -> ServiceStatus:
    own = [task for task in tasks if task.service_id == service.id]
    if service.is_job:
        run, counts = run_progress(service, own), replica_counts(service, own, down)
        return ServiceStatus(service.name, *counts, service.stopped, run.completed, describe_job(service, run))
    return ServiceStatus(service.name, *replica_counts(service, own, down), service.stopped, completed_slot_count(own))

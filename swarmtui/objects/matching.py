"""Decides whether a task matches its service's current spec. The managers and the commands that wait for them share this rule."""

from __future__ import annotations

from collections.abc import Sequence

import attrs

from swarmtui.objects.constraints import satisfies
from swarmtui.objects.jobs import is_of_current_run
from swarmtui.objects.records import Node, Service, Task
from swarmtui.objects.states import TaskState
from swarmtui.objects.updates import resumed


def is_clean(task: Task, service: Service, node: Node | None = None) -> bool:
    """True when the task is what the service's spec asks for now; its number of replicas is no part of it. A change of
    nothing but the placement constraints leaves alone a task whose node satisfies the new ones. Without a node, as for the
    attempts that a slot has used up, such a change is a new spec like any other. A job asks for the tasks of its current run."""
    if service.is_job:
        return is_of_current_run(task, service)
    if task.service_spec_version == service.spec_version:
        return True
    wanted = service.spec.task_template
    if task.ports != service.spec.endpoint_spec.ports:
        return False
    if task.spec is wanted or task.spec == wanted:
        return True
    if node is None:
        return False
    same_constraints = attrs.evolve(task.spec.placement, constraints=wanted.placement.constraints)
    return attrs.evolve(task.spec, placement=same_constraints) == wanted and satisfies(node, wanted.placement)


def revived(service: Service, own: Sequence[Task]) -> Service:
    """The service with a new task in each slot that has ended for good; the others run on. An update that has paused and has no old
    task left to protect is tried again."""
    if all(is_clean(task, service) for task in own if task.desired_state <= TaskState.RUNNING):
        service = resumed(service)
    return attrs.evolve(service, revived=max([service.revived, *(task.version for task in own)]))


def is_revived(task: Task, service: Service) -> bool:
    """It was over when somebody ordered its service to start: its slot gets another task, whatever the restart policy says."""
    return task.desired_state > TaskState.RUNNING and 0 < task.version <= service.revived

"""Translates a decision to the fields of a service's record.

A decision may give a service new tasks without changing its spec (`RunAgain`). Each way of doing so is stored in fields
of its own, which all releases read:

the tasks that have ended run again    `revived` if the others can stay as they are, or else `force_update`
the running tasks are replaced         `force_update` and `restarted`; with a newer image, `image_id` and an update
a paused update is tried again         `update_status`
new containers or anonymous volumes    `container_token` and `volumes_token`
a service that was left out starts     `run_state`
"""

from collections.abc import Sequence

import attrs

from swarmtui.commands.local.apply.file_specs import with_file_digest, without_file_labels
from swarmtui.commands.local.apply.steps import Action, RunAgain, ServiceDecision
from swarmtui.objects.identifiers import new_id
from swarmtui.objects.image_pins import built_image, uses_same_image, with_current_image, with_unused_pin
from swarmtui.objects.matching import with_slots_revived
from swarmtui.objects.operations import Create, Update
from swarmtui.objects.records import Service, Task
from swarmtui.objects.run_state import RunState
from swarmtui.objects.specs import ServiceSpec, with_forced_update
from swarmtui.objects.states import TaskState
from swarmtui.objects.updates import apply_recreate, apply_resume, apply_retry, with_newer_image, with_spec


def needs_write(decision: ServiceDecision) -> bool:
    """Whether the stored record changes. A service that is left alone may need a newer copy of its file entry."""
    if decision.action is Action.LEAVE:
        return operation_for(decision).record != decision.stored
    return decision.action is not Action.REJECT


def operation_for(decision: ServiceDecision) -> Create | Update:
    stored = decision.stored
    spec = with_file_digest(decision.file, decision.spec)
    service = attrs.evolve(
        stored or Service(id=new_id(), spec=spec),
        file_spec=decision.file,
        skipped_dependencies=decision.skipped,
        follows_compose=decision.follows_compose,
    )
    if stored is None:
        return Create(_with_built_image(decision.run_again.renewal.apply(service), decision))
    if service.run_state is not RunState.STOPPED:
        service = attrs.evolve(service, stopped_by_name=False)
    return Update(_with_built_image(_changed(service, spec, decision.run_again), decision), version=stored.version)


def _with_built_image(service: Service, decision: ServiceDecision) -> Service:
    """Pin the image that was just built, because another checkout may reuse its name before a task starts."""
    if service.image_id or decision.action is Action.LEAVE or not uses_same_image(service.spec, decision.file):
        return service
    return with_unused_pin(service, built_image(decision.file))


def _changed(service: Service, spec: ServiceSpec, run_again: RunAgain) -> Service:
    """Return the service with the new spec, and with the fields that give it the tasks that `run_again` asks for."""
    if service.left_out and run_again.image_id:
        service = with_newer_image(service, run_again.image_id, service.spec)
        if not service.schedule:
            spec = with_forced_update(spec)  # as `with_newer_image` has done to the stored spec
    before = service
    if before.left_out:
        service = run_again.renewal.apply(attrs.evolve(service, run_state=RunState.RUNNING))
    if run_again.tasks_to_revive and _can_revive(before, run_again.tasks_to_revive):
        service = with_slots_revived(service, run_again.tasks_to_revive)
    elif run_again.tasks_to_revive is not None:
        spec = with_forced_update(spec)

    service = _with_new_spec(service, spec)
    if spec.task_template != before.spec.task_template:  # this replaces every task
        return run_again.renewal.apply(with_current_image(service))
    if not run_again.replaces_running:
        return apply_retry(service) if run_again.retries_update and spec.mode == before.mode else service
    if spec.endpoint_spec.ports != before.spec.endpoint_spec.ports:
        # New ports start an update. Marking it as a restart would keep the leader from monitoring it.
        service = attrs.evolve(service, image_id=run_again.image_id or service.image_id)
    elif run_again.image_id:
        service = with_newer_image(service, run_again.image_id, spec)
    else:
        service = apply_recreate(service)
    return run_again.renewal.apply(service)


def _with_new_spec(service: Service, spec: ServiceSpec) -> Service:
    """Apply the spec. That resumes a paused update, unless only the number of replicas changes."""
    old = without_file_labels(service.spec)
    new = without_file_labels(spec)
    if new != old:
        service = with_spec(service, spec)
    if new != attrs.evolve(old, mode=new.mode):
        service = apply_resume(service)
    return attrs.evolve(service, spec=spec)


def _can_revive(service: Service, tasks: Sequence[Task]) -> bool:
    """Whether `revived` can run the ended tasks again. If not, `force_update` is used, which replaces all tasks.

    It can if some replicas are to keep running, or if the service was left out and all its tasks have ended.
    It never can for a job.
    """
    if service.is_job:
        return False
    is_any_wanted = any(task.desired_state <= TaskState.RUNNING for task in tasks)
    if service.left_out:
        return not is_any_wanted and all(task.status.state.is_terminal for task in tasks)
    return is_any_wanted

"""Finds the data that a change would lose although its service is pinned. No I/O.

an anonymous volume, or an image's VOLUME   every new task gets an empty one
a volume per slot, on several nodes         Docker may give a slot any of those nodes
another source at the same path             the data stays in the old one
no mount at a VOLUME that had one           the same

The change that introduces one of the first two is warned, so that the refusal of the next is no surprise.
"""

import posixpath
import re
import shlex
from collections.abc import Collection, Iterator, Mapping, Sequence

from swarmtui.commands.docker_swarm.volumes.homes import Survey, join_nodes
from swarmtui.commands.docker_swarm.volumes.pins import Findings, PinPlan, TaskChange
from swarmtui.commands.framework.options.risk import Hazard
from swarmtui.objects.local_volumes import (
    DISPOSABLE_LABEL,
    holds_data,
    is_anonymous,
    label_value_with,
    lists_all_paths,
    lists_path,
)
from swarmtui.objects.records import Task
from swarmtui.objects.specs import ContainerSpec, GlobalJobMode, Mount, ReplicatedJobMode, ServiceSpec, replicas_of
from swarmtui.objects.stacks import stack_of
from swarmtui.util.prose import join_names

RENAME_RUNBOOK = 'the runbook "Give data a named volume"'

ImageVolumes = Mapping[str, Collection[str]]
"""The paths that each image declares with VOLUME. It lacks the images that are not at hand."""


def find_losses(change: TaskChange, pins: PinPlan, images: ImageVolumes) -> Findings:
    spec = change.spec
    service = pins.survey.find_service(spec.name)
    # Data that was declared disposable while it was written stays so, although a rollback's spec lacks the label.
    specs = [spec, service.spec] if service else [spec]
    findings = _review_ended_tasks(change, specs, images)
    if service is not None:
        findings.hazards.extend(_find_replaced_sources(service.spec, spec))
        findings.hazards.extend(_find_removed_mounts(service.spec, spec, images))
    if needs_new_image(change, pins.survey) and not findings.hazards:
        findings += Findings(warnings=describe_unkept_paths(spec, images))
    findings.warnings.extend(_describe_unchecked(change, pins.survey, images))
    return findings + _review_slots(change, pins)


def needs_new_image(change: TaskChange, survey: Survey) -> bool:
    """Whether the change gives its service other mounts or another image, so that its new spec must be checked."""
    service = survey.find_service(change.spec.name)
    if service is None:
        return True
    old = service.spec.task_template.container_spec
    new = change.spec.task_template.container_spec
    return old.image != new.image or list(map(_path_of, old.mounts)) != list(map(_path_of, new.mounts))


def describe_unkept_paths(spec: ServiceSpec, images: ImageVolumes) -> list[str]:
    """Name the paths at which the tasks of this spec will have data that ends with them."""
    if _is_job(spec):
        return []
    lost, spare = _find_unnamed_data(spec.task_template.container_spec, [spec], images)
    warnings = [_describe_spare(spec, spare)] if spare else []
    if lost:
        service_key = spec.name.removeprefix(f"{stack_of(spec.labels)}_")
        names = ["-".join([service_key, *re.findall(r"[A-Za-z0-9]+", path)]) for path in lost]
        mounts = join_names(f'"{name}:{path}"' for name, path in zip(names, lost, strict=True))
        declarations = join_names(f'"{name}:"' for name in names)
        warnings.append(
            f"each task of {spec.name} gets an empty volume at {join_names(lost)}, so its next release and a drain "
            f"will be refused; to keep the data, add {mounts} to its volumes and {declarations} to the top-level "
            f"volumes, and if it has run by then, follow {RENAME_RUNBOOK}; {_advise_disposable(spec, lost)}"
        )
    return warnings


def _review_ended_tasks(change: TaskChange, specs: Sequence[ServiceSpec], images: ImageVolumes) -> Findings:
    spec = change.spec
    lost: set[str] = set()
    spare: set[str] = set()
    for task in _tasks_with_data(change):
        task_lost, task_spare = _find_unnamed_data(task.spec.container_spec, specs, images)
        lost.update(task_lost)
        spare.update(task_spare)
    findings = Findings()
    if lost:
        paths = sorted(lost)
        verb = "would" if change.ended else "may"
        problem = f"{spec.name} {verb} lose the data in {join_names(paths)}, because each task has its own volume there"
        advice = f"to keep it, follow {RENAME_RUNBOOK}; {_advise_exemption(change, paths)}"
        findings.hazards.append(Hazard(problem, advice))
    if spare:
        findings.warnings.append(_describe_spare(spec, sorted(spare)))
    return findings


def _tasks_with_data(change: TaskChange) -> list[Task]:
    """A job's next run does not expect the files of this one."""
    return [task for task in (*change.ended, *change.uncertain) if not task.job_iteration]


def _find_unnamed_data(
    container: ContainerSpec, specs: Sequence[ServiceSpec], images: ImageVolumes
) -> tuple[list[str], list[str]]:
    """Return the paths whose data ends with its task, and the unmounted VOLUMEs of an image that has a mounted one."""
    anonymous = {_path_of(mount) for mount in container.mounts if is_anonymous(mount) and holds_data(mount)}
    declared = _declared_paths(container, images)
    unmounted = declared.difference(map(_path_of, container.mounts))
    if any(_is_within(_path_of(mount), declared) for mount in container.mounts if holds_data(mount)):
        return _without_disposable(anonymous, specs), _without_disposable(unmounted, specs)
    return _without_disposable(anonymous | unmounted, specs), []


def _without_disposable(paths: Collection[str], specs: Sequence[ServiceSpec]) -> list[str]:
    return sorted(path for path in paths if not any(lists_path(spec, DISPOSABLE_LABEL, path) for spec in specs))


def _describe_spare(spec: ServiceSpec, paths: Sequence[str]) -> str:
    return f"the image of {spec.name} also has a volume at {join_names(paths)}, which is not kept"


def _describe_unchecked(change: TaskChange, survey: Survey, images: ImageVolumes) -> Iterator[str]:
    spec = change.spec
    needed = [task.spec.container_spec.image for task in _tasks_with_data(change)]
    if needs_new_image(change, survey) and not _is_job(spec):
        needed.append(spec.task_template.container_spec.image)
    unknown = dict.fromkeys(image.partition("@")[0] for image in needed if image not in images)
    if unknown and not lists_all_paths(spec, DISPOSABLE_LABEL):
        yield (
            f"{spec.name} is unchecked: no context has {join_names(unknown)}, and docker buildx has not read it from "
            "a registry; if the image declares a VOLUME that is not mounted, the data there ends with each task"
        )


def _find_removed_mounts(old: ServiceSpec, new: ServiceSpec, images: ImageVolumes) -> Iterator[Hazard]:
    container = new.task_template.container_spec
    old_container = old.task_template.container_spec
    declared = _declared_paths(container if container.image in images else old_container, images)
    new_paths = set(map(_path_of, container.mounts))
    for mount in old_container.mounts:
        path = _path_of(mount)
        if path in new_paths or is_anonymous(mount) or not holds_data(mount) or not _is_within(path, declared):
            continue
        # An image may move its VOLUME to the parent directory, as that of PostgreSQL 18 has done.
        new_places = {_path_of(other) for other in container.mounts if other.source == mount.source}
        if not _is_within(path, new_places & declared) and _without_disposable([path], [old, new]):
            yield Hazard(
                f"{new.name} would get an empty volume at {path}, where its image keeps data, "
                f"but that is in {mount.source}",
                f"mount {mount.source} there; {_advise_disposable(new, [path])}",
            )


def _find_replaced_sources(old: ServiceSpec, new: ServiceSpec) -> Iterator[Hazard]:
    new_mounts = {_path_of(mount): mount for mount in new.task_template.container_spec.mounts}
    for old_mount in old.task_template.container_spec.mounts:
        path = _path_of(old_mount)
        new_mount = new_mounts.get(path)
        if new_mount is None or is_anonymous(old_mount) or not holds_data(old_mount):
            continue
        is_same = posixpath.normpath(new_mount.source) == posixpath.normpath(old_mount.source)
        if not is_same and _without_disposable([path], [old, new]):
            source = new_mount.source or f"an empty {new_mount.type}"
            yield Hazard(
                f"{new.name} would get {source} at {path}, but its data is in {old_mount.source}",
                f"mount {old_mount.source} there, or first copy the data as in {RENAME_RUNBOOK}",
            )


def _review_slots(change: TaskChange, pins: PinPlan) -> Findings:
    spec = change.spec
    only_adds_slots = not change.ended and bool(pins.survey.running_tasks(spec.name))
    stops_all = bool(change.ended) and replicas_of(spec.mode) == 0
    findings = Findings()
    if only_adds_slots or not (change.starts_tasks or stops_all):
        return findings
    for home in pins.homes_of(spec):
        if not home.volume.has_slots or len(home.nodes) < 2:
            continue
        problem = (
            f"Docker may start a slot of {spec.name} on any of {join_nodes(home.nodes)}, "
            f"without its data in {home.volume.title}"
        )
        advice = "write one service for each slot, and give its volume the name that it has now; "
        advice += _advise_exemption(change, [home.volume.target])
        if pins.survey.find_service(spec.name):
            findings.hazards.append(Hazard(problem, advice))
        else:
            findings.warnings.append(f"{problem}, so its next release will be refused; {advice}")
    return findings


def _advise_exemption(change: TaskChange, paths: Sequence[str]) -> str:
    spec = change.spec
    advice = _advise_disposable(spec, paths)
    if change.replaces_labels:
        return advice
    label = f"{DISPOSABLE_LABEL}={label_value_with(spec, DISPOSABLE_LABEL, paths)}"
    return f"{advice}, or label it with: swarmtui service update --label-add {shlex.quote(label)} {spec.name}"


def _advise_disposable(spec: ServiceSpec, paths: Sequence[str]) -> str:
    value = label_value_with(spec, DISPOSABLE_LABEL, paths)
    return f'if it is only a cache, add {DISPOSABLE_LABEL}: "{value}" to its deploy.labels'


def _is_job(spec: ServiceSpec) -> bool:
    return isinstance(spec.mode, ReplicatedJobMode | GlobalJobMode)


def _declared_paths(container: ContainerSpec, images: ImageVolumes) -> set[str]:
    return set(map(posixpath.normpath, images.get(container.image, ())))


def _path_of(mount: Mount) -> str:
    return posixpath.normpath(mount.target)


def _is_within(path: str, directories: Collection[str]) -> bool:
    return any(f"{path}/".startswith(f"{directory}/") for directory in directories)

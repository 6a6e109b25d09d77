"""Finds the data that a change would lose although its service is pinned. No I/O.

an anonymous volume, or an image's VOLUME   every new task gets an empty one
a volume per slot, on several nodes         Docker may give a slot any of those nodes
another source at the same path             the data stays in the old one
"""

import posixpath
from collections.abc import Collection, Iterator, Mapping, Sequence

from swarmtui.commands.docker_swarm.volumes.homes import join_nodes
from swarmtui.commands.docker_swarm.volumes.mounts import (
    DISPOSABLE_LABEL,
    holds_data,
    is_anonymous,
    label_value_with,
    lists_path,
)
from swarmtui.commands.docker_swarm.volumes.pins import Findings, PinPlan, TaskChange
from swarmtui.commands.framework.options.risk import Hazard
from swarmtui.objects.specs import Mount, ServiceSpec, replicas_of
from swarmtui.util.prose import join_names

RENAME_RUNBOOK = 'the runbook "Give data a named volume"'

ImageVolumes = Mapping[str, Collection[str]]
"""The paths that each image declares with VOLUME. It lacks the images that are not at hand."""


def find_losses(change: TaskChange, pins: PinPlan, images: ImageVolumes) -> Findings:
    spec = change.spec
    service = pins.survey.find_service(spec.name)
    lost, spare = _find_unnamed_data(change, images)
    findings = Findings()
    if lost:
        problem = f"{spec.name} would lose the data in {join_names(lost)}, because each task has its own volume there"
        cure = f"to keep it, follow {RENAME_RUNBOOK}"
        findings.hazards.append(Hazard(problem, f"{cure}; {_describe_exemption(spec, lost, is_deployed=True)}"))
    if spare:
        findings.warnings.append(
            f"the image of {spec.name} also has a volume at {join_names(spare)}, which is not kept"
        )
    if service is not None:
        findings.hazards.extend(_find_replaced_sources(service.spec, spec))
    elif paths := _find_anonymous_paths(spec, spec.task_template.container_spec.mounts):
        findings.warnings.append(
            f"each task of {spec.name} gets an empty volume at {join_names(paths)}, so an update will be refused; "
            f"give that volume a name; {_describe_exemption(spec, paths, is_deployed=False)}"
        )
    findings.hazards.extend(_find_swapped_slots(change, pins))
    return findings


def _find_unnamed_data(change: TaskChange, images: ImageVolumes) -> tuple[list[str], list[str]]:
    """Return the paths whose data ends with its task, and the unmounted VOLUMEs of an image that has a mounted one."""
    lost: set[str] = set()
    spare: set[str] = set()
    for task in change.ended:
        if task.job_iteration:  # a job's next run does not expect the files of this one
            continue
        container = task.spec.container_spec
        lost.update(_find_anonymous_paths(change.spec, container.mounts))
        declared = set(map(posixpath.normpath, images.get(container.image, ())))
        unmounted = declared.difference(map(_path_of, container.mounts))
        unlisted = (path for path in unmounted if not lists_path(change.spec, DISPOSABLE_LABEL, path))
        if any(_is_within(mount, declared) for mount in container.mounts if holds_data(mount)):
            spare.update(unlisted)
        else:
            lost.update(unlisted)
    return sorted(lost), sorted(spare)


def _find_anonymous_paths(spec: ServiceSpec, mounts: Sequence[Mount]) -> list[str]:
    paths = (_path_of(mount) for mount in mounts if is_anonymous(mount) and holds_data(mount))
    return [path for path in paths if not lists_path(spec, DISPOSABLE_LABEL, path)]


def _find_replaced_sources(old: ServiceSpec, new: ServiceSpec) -> Iterator[Hazard]:
    new_mounts = {_path_of(mount): mount for mount in new.task_template.container_spec.mounts}
    for old_mount in old.task_template.container_spec.mounts:
        path = _path_of(old_mount)
        new_mount = new_mounts.get(path)
        if new_mount is None or is_anonymous(old_mount) or not holds_data(old_mount):
            continue
        is_same = posixpath.normpath(new_mount.source) == posixpath.normpath(old_mount.source)
        if not is_same and not any(lists_path(spec, DISPOSABLE_LABEL, path) for spec in (old, new)):
            source = new_mount.source or f"an empty {new_mount.type}"
            yield Hazard(
                f"{new.name} would get {source} at {path}, but its data is in {old_mount.source}",
                f"mount {old_mount.source} there, or first copy the data as in {RENAME_RUNBOOK}",
            )


def _find_swapped_slots(change: TaskChange, pins: PinPlan) -> Iterator[Hazard]:
    spec = change.spec
    only_adds_slots = not change.ended and bool(pins.survey.running_tasks(spec.name))
    stops_all = bool(change.ended) and replicas_of(spec.mode) == 0
    if only_adds_slots or not (change.starts_tasks or stops_all):
        return
    for home in pins.homes_of(spec):
        if home.volume.has_slots and len(home.nodes) > 1 and not home.is_new:
            yield Hazard(
                f"Docker may start a slot of {spec.name} on any of {join_nodes(home.nodes)}, "
                f"without its data in {home.volume.title}",
                "write one service for each slot, and give its volume the name that it has now; "
                + _describe_exemption(spec, [home.volume.target], is_deployed=True),
            )


def _describe_exemption(spec: ServiceSpec, paths: Sequence[str], *, is_deployed: bool) -> str:
    value = label_value_with(spec, DISPOSABLE_LABEL, paths)
    advice = f'if it is only a cache, add {DISPOSABLE_LABEL}: "{value}" to its deploy.labels'
    if is_deployed:
        advice += f", or label it with: swarmtui service update --label-add {DISPOSABLE_LABEL}={value} {spec.name}"
    return advice


def _path_of(mount: Mount) -> str:
    return posixpath.normpath(mount.target)


def _is_within(mount: Mount, directories: Collection[str]) -> bool:
    return any(f"{_path_of(mount)}/".startswith(f"{directory}/") for directory in directories)

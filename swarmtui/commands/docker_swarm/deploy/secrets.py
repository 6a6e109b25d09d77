"""Stores a stack's secrets and configs in a Docker swarm.

Docker cannot change a stored value, so a new value gets a new name (`shop_token`, then `shop_token.v2`) and the
services are updated to use it. Docker never returns a secret's value, so changes are detected through a digest in a
label. Values reach Docker through a pipe.

A secret that another program created has no digest. To compare it, the first deploy sends a label update together with
the value: Docker accepts that only if the value equals the stored one.
"""

import base64
import itertools
import json
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import attrs
from cryptography.hazmat.primitives.kdf.scrypt import Scrypt

from swarmtui.commands.cluster.resources.secrets import collect_rejection, read_value
from swarmtui.commands.docker_swarm.deploy.plan import DeployPlan, external_name, get_labels
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.docker_swarm.errors import SwarmRefused
from swarmtui.objects.credentials.finding import find_values
from swarmtui.objects.secret_references import BYTES_MAX, CONFIG, KINDS
from swarmtui.objects.stacks import STACK_LABEL, stack_of
from swarmtui.parsing.tables import as_pairs
from swarmtui.project.compose.secrets import ValueSource

DIGEST_LABEL = "swarmtui.digest"
NAME_LENGTH_MAX = 64
OUTDATED_DIGEST = "unknown"  # given to a secret whose value turned out to differ; it equals no real digest
VALUE_DIFFERS_ERROR = "only updates to Labels are allowed"  # Docker's answer to an update with another value


@attrs.frozen
class NewSwarmValue:
    kind: str
    name: str
    options: tuple[str, ...]  # for `docker secret create`
    data: bytes = attrs.field(repr=False)


@attrs.frozen
class NewLabels:
    """New labels for a stored secret or config. If `data` is set, Docker requires it to equal the stored value."""

    kind: str
    stored: Mapping[str, Any] = attrs.field(repr=False)
    labels: Mapping[str, str] = attrs.field(repr=False)
    data: bytes | None = attrs.field(default=None, repr=False)


@attrs.frozen
class ValueChanges:
    """The secrets and configs that a deploy creates, and the existing ones whose labels it changes."""

    new: Sequence[NewSwarmValue]
    relabelled: Sequence[NewLabels]


@attrs.frozen
class _DeclaredValue:
    """A declared secret or config. `base` is its unversioned name, and `labels` exclude the digest label."""

    kind: str
    base: str
    data: bytes = attrs.field(repr=False)
    labels: Mapping[str, str]
    template_driver: str
    cluster_id: str
    _digests: dict[tuple[str, ...], str] = attrs.field(factory=dict, init=False)

    def docker_options(self, labels: Mapping[str, str]) -> tuple[str, ...]:
        driver = [f"--template-driver={self.template_driver}"] if self.template_driver else []
        return (*(f"--label={key}={text}" for key, text in labels.items() if key != DIGEST_LABEL), *driver)

    def digest(self, labels: Mapping[str, str]) -> str:
        """Return the digest label for this value. It also depends on the cluster, the name and the other `labels`."""
        salt = (self.cluster_id, self.base, *sorted(self.docker_options(labels)))
        if salt not in self._digests:
            self._digests[salt] = _digest(self.data, salt)
        return self._digests[salt]

    def can_compare(self, stored: Mapping[str, Any]) -> bool:
        """Whether the stored value can be compared without a write. Docker returns a config's data, but no secret's."""
        return self.kind == CONFIG or DIGEST_LABEL in get_labels(stored)

    def is_known_to_equal(self, stored: Mapping[str, Any]) -> bool:
        return self.can_compare(stored) and self.may_equal(stored)

    def may_equal(self, stored: Mapping[str, Any]) -> bool:
        """Whether the stored value equals this one, or is a secret without a digest, which cannot be told apart."""
        spec = stored["Spec"]
        labels = get_labels(stored)
        if spec.get("Driver") or (spec.get("Templating") or {}).get("Name", "") != self.template_driver:
            return False
        if self.kind == CONFIG:
            return bool(spec.get("Data") == base64.b64encode(self.data).decode())
        return DIGEST_LABEL not in labels or labels[DIGEST_LABEL] == self.digest(labels)


class ValueReader:
    """Reads each value only once, so that edits made during the confirmation prompt are not deployed."""

    def __init__(self) -> None:
        self._values: dict[tuple[str, str], bytes] = {}

    def read(self, source: ValueSource) -> bytes:
        if (key := (source.kind, source.key)) not in self._values:
            self._values[key] = _read_source(source)
        return self._values[key]

    def credentials(self) -> set[str]:
        """Return the values of the secrets that were read, and the credentials within the configs."""
        values: set[str] = set()
        for (kind, _), data in self._values.items():
            text = data.decode(errors="replace")
            values.update(find_values(text) if kind == CONFIG else [text])
        return values


def plan_secrets_and_configs(
    plan: DeployPlan, sources: Sequence[ValueSource], reader: ValueReader, cluster_id: str, *, prune: bool
) -> ValueChanges:
    """Rewrite the plan's secrets and configs as external ones, and return the values to create or relabel."""
    new_values = []
    relabelled = []
    names: dict[tuple[str, str, bytes], str] = {}  # two keys may declare the same value
    plan.warnings += [*_outdated_external_warnings(plan, kind) for kind in KINDS]
    for source in sources:
        with collect_rejection(plan.errors):
            value = _declared_value(plan, source, reader.read(source), cluster_id)
            identity = (value.kind, value.base, value.data)
            if identity not in names:
                if stored := next(filter(value.may_equal, _reusable_versions(plan, value)), None):
                    relabelled += _plan_value_reuse(plan, value, stored)
                else:
                    new_values.append(_plan_new_value(plan, value))
                names[identity] = stored["Spec"]["Name"] if stored else new_values[-1].name
                plan.warnings += _other_user_warnings(plan, value, names[identity])
            _declare_as_external(plan, source, names[identity])
    if prune:
        _plan_pruning(plan)
    return ValueChanges(new_values, relabelled)


def _declared_value(plan: DeployPlan, source: ValueSource, data: bytes, cluster_id: str) -> _DeclaredValue:
    declared = plan.tables[f"{source.kind}s"][source.key]
    base = source.name if source.is_named else plan.full_name(source.key)
    labels = {**as_pairs(declared.get("labels", {})), STACK_LABEL: plan.stack}
    return _DeclaredValue(source.kind, base, data, labels, declared.get("template_driver", ""), cluster_id)


def _reusable_versions(plan: DeployPlan, value: _DeclaredValue) -> list[Mapping[str, Any]]:
    """Return the stored versions of a value that may be reused. Those that the stack already uses come first.

    A secret without a digest can be compared only by changing its labels. So it is left out if the stack neither owns
    nor uses it.
    """
    used_names = _referenced_names(plan.stack_objects("services"), value.kind, "Spec")
    stack_values = plan.stack_objects(f"{value.kind}s")
    versions = {}
    for name, stored in plan.existing[f"{value.kind}s"].items():
        if not _is_version_of(value.base, name):
            continue
        if name in stack_values or name in used_names or value.can_compare(stored):
            versions[name] = stored
    if value.kind != CONFIG and len(versions) > 1:  # skip unused secrets without a digest: they rarely match
        versions = {
            name: stored
            for name, stored in versions.items()
            if name in used_names or DIGEST_LABEL in get_labels(stored)
        }
    return [versions[name] for name in sorted(versions, key=lambda name: name not in used_names)]


def _is_version_of(base: str, name: str) -> bool:
    return bool(re.fullmatch(rf"{re.escape(base)}(\.v\d+)?", name))


def _other_user_warnings(plan: DeployPlan, value: _DeclaredValue, name: str) -> Iterator[str]:
    """Warn about each service outside this deploy that uses another version of the value than the one called `name`."""
    updated = set(map(plan.full_name, plan.tables["services"]))
    stored = plan.existing[f"{value.kind}s"]
    for service_name, service in sorted(plan.existing["services"].items()):
        if service_name in updated or ("service", service) in plan.removals:
            continue
        used_names = _referenced_names({service_name: service}, value.kind, "Spec") & stored.keys()
        for used_name in sorted(used_names - {name}):
            if _is_version_of(value.base, used_name) and not value.is_known_to_equal(stored[used_name]):
                yield (
                    f"{service_name} is not part of this deploy, and keeps {value.kind} {used_name}; "
                    f"to give it this stack's value, make it use {name}"
                )


def _outdated_external_warnings(plan: DeployPlan, kind: str) -> Iterator[str]:
    """Warn about each external value whose owner has moved on to a new version.

    If another stack changes `shop_token`, it stores `shop_token.v2`. A file that declares `shop_token` as external
    keeps getting the old value.
    """
    for key, declared in plan.tables.get(f"{kind}s", {}).items():
        if not (name := external_name(key, declared)):
            continue
        base = re.sub(r"\.v\d+$", "", name)
        for version, stored in sorted(plan.existing[f"{kind}s"].items()):
            if not _is_version_of(base, version) or DIGEST_LABEL not in get_labels(stored):
                continue
            owner = stack_of(get_labels(stored))
            used_names = _referenced_names(attrs.evolve(plan, stack=owner).stack_objects("services"), kind, "Spec")
            if owner != plan.stack and version in used_names and name not in used_names:
                yield (
                    f"external {kind} {name} does not have the value that stack {owner} now uses; "
                    f"for that value, set its name to {version}"
                )


def _plan_new_value(plan: DeployPlan, value: _DeclaredValue) -> NewSwarmValue:
    stored = plan.existing[f"{value.kind}s"]
    name = _next_version_name(value.base, stored)
    versions = [version for version in sorted(stored) if _is_version_of(value.base, version)]
    incomparable = [version for version in versions if value.may_equal(stored[version])]
    used_names = _referenced_names(plan.stack_objects("services"), value.kind, "Spec")
    has_changed = any(_is_version_of(value.base, version) for version in used_names)
    if name == value.base:
        change = f"create {value.kind} {name}"
    elif incomparable and not has_changed:
        change = (
            f"create {value.kind} {name}, because {', '.join(incomparable)} cannot be compared; "
            "the file's tasks that use it are replaced"
        )
    else:
        change = f"create {value.kind} {name} with a new value; the file's tasks that use it are replaced"
    plan.changes.append(change)
    options = (*value.docker_options(value.labels), f"--label={DIGEST_LABEL}={value.digest(value.labels)}")
    return NewSwarmValue(value.kind, name, options, value.data)


def _plan_value_reuse(plan: DeployPlan, value: _DeclaredValue, stored: Mapping[str, Any]) -> list[NewLabels]:
    """Plan to use a stored value. Return the change to its labels, or an empty list if they are right already."""
    kind = value.kind
    name = stored["Spec"]["Name"]
    old_labels = get_labels(stored)
    is_compared = value.can_compare(stored)
    labels = dict(value.labels if name in plan.stack_objects(f"{kind}s") else old_labels)  # keep other stacks' labels
    if kind != CONFIG or DIGEST_LABEL in old_labels:
        labels[DIGEST_LABEL] = value.digest(labels)
    if not is_compared:
        plan.changes.append(
            f"keep secret {name}, which cannot be compared in advance; if its value differs, the deploy stops first"
        )
    elif labels != old_labels:
        plan.changes.append(f"update the labels of {kind} {name}")
    if name not in _referenced_names(plan.existing["services"], kind, "Spec"):
        plan.changes.append(f"reuse {kind} {name}")
    if labels == old_labels:
        return []
    return [NewLabels(kind, stored, labels, None if is_compared else value.data)]


def _declare_as_external(plan: DeployPlan, source: ValueSource, name: str) -> None:
    """Make the stack file refer to the stored value called `name`, so that docker does not create one itself."""
    declared = plan.tables[f"{source.kind}s"]
    declared[source.key] = {"external": True, "name": name}
    if source.kind != CONFIG:
        return
    for service in plan.tables["services"].values():
        if service.get("credential_spec") == {"config": source.key}:  # Docker needs the config's stored name
            service["credential_spec"] = {"config": name}
            declared[name] = declared[source.key]


async def set_labels(swarm: DockerSwarm, changes: Sequence[NewLabels]) -> None:
    """Write the labels. If a stored secret has a different value, label it as outdated and raise CommandFailed."""
    outdated_names = []
    for change in changes:
        spec = change.stored["Spec"]
        path = f"/{change.kind}s/{change.stored['ID']}/update"
        version = {"version": str(change.stored["Version"]["Index"])}
        data = {} if change.data is None else {"Data": base64.b64encode(change.data).decode()}
        try:
            await swarm.post(path, version, spec | {"Labels": change.labels} | data)
        except SwarmRefused as error:
            if VALUE_DIFFERS_ERROR not in str(error):
                raise
            await swarm.post(
                path, version, spec | {"Labels": {**get_labels(change.stored), DIGEST_LABEL: OUTDATED_DIGEST}}
            )
            outdated_names.append(spec["Name"])
    if outdated_names:
        raise CommandFailed(
            f"the swarm has another value for secret {', '.join(outdated_names)}; no service was changed; "
            "deploy again to store the new value and replace the tasks that use it"
        )


def _read_source(source: ValueSource) -> bytes:
    with read_value(source) as value:
        if not 0 < len(value) < BYTES_MAX[source.kind]:
            raise CommandFailed(
                f"{source.kind} {source.key}: Docker requires at least 1 byte and less than "
                f"{BYTES_MAX[source.kind] // 1024} KiB"
            )
        return bytes(value)


def _digest(data: bytes, salt: Sequence[str]) -> str:
    """Hash the value with scrypt, because labels are less protected than secrets."""
    return Scrypt(json.dumps(salt).encode(), length=16, n=2**14, r=8, p=1).derive(data).hex()


def _next_version_name(base: str, existing: Mapping[str, Any]) -> str:
    """Return the name of the next version. Names of pruned versions are not reused."""
    suffixes = (name.removeprefix(f"{base}.v") for name in existing if name.startswith(f"{base}.v"))
    unsuffixed_version = 1 if base in existing else 0
    highest = max((int(suffix) for suffix in suffixes if suffix.isdecimal()), default=unsuffixed_version)
    name = f"{base}.v{highest + 1}" if highest else base
    if len(name) > NAME_LENGTH_MAX:
        raise CommandFailed(
            f"the name {name} is longer than Docker's limit of {NAME_LENGTH_MAX} characters; "
            "set a shorter `name` for it under the file's top-level `secrets` or `configs`, "
            "which does not change the file that its tasks see"
        )
    return name


def _referenced_names(services: Mapping[str, Any], kind: str, *specs: str) -> set[str]:
    """Return the names of the secrets or configs that the services use in `specs`: "Spec", "PreviousSpec" or both."""
    names = set()
    for service, spec in itertools.product(services.values(), specs):
        container = service.get(spec, {}).get("TaskTemplate", {}).get("ContainerSpec", {})
        for reference in container.get(f"{kind.title()}s", ()):
            names.add(reference[f"{kind.title()}Name"])
    return names


def _plan_pruning(plan: DeployPlan) -> None:
    """Plan to remove the values of earlier deploys that no service uses or could roll back to."""
    for kind in KINDS:
        needed_names = _referenced_names(plan.existing["services"], kind, "Spec", "PreviousSpec")
        needed_names |= {external_name(key, declared) for key, declared in plan.tables.get(f"{kind}s", {}).items()}
        for name, stored in plan.stack_objects(f"{kind}s").items():
            if DIGEST_LABEL in get_labels(stored) and name not in needed_names:
                plan.add_removal(kind, stored)

"""Stores a stack's secrets and configs in a Docker swarm.

Docker cannot change a value, so a changed one gets a new name (`shop_token`, then `shop_token.v2`) and the services are updated
to use it. Docker never returns a secret either, so a label holds a digest to compare with. Values reach Docker through a pipe.
"""

from __future__ import annotations

import itertools
import json
from collections.abc import Mapping, Sequence
from typing import Any

import attrs
from cryptography.hazmat.primitives.kdf.scrypt import Scrypt

from swarmtui.commands.deploy.apply_secrets import noting, value_from
from swarmtui.commands.docker_swarm.deploy_plan import Plan, external_name, labels_of
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.objects.secret_references import BYTES_MAX, KINDS
from swarmtui.objects.stacks import STACK_LABEL
from swarmtui.project.compose.secrets import ValueSource

DIGEST_LABEL = "swarmtui.digest"
NAME_LENGTH_MAX = 64


@attrs.frozen
class NewValue:
    kind: str
    name: str
    options: tuple[str, ...]  # for `docker secret create`
    data: bytes = attrs.field(repr=False)


def plan_values(plan: Plan, sources: Sequence[ValueSource], cluster_id: str, *, prune: bool) -> list[NewValue]:
    """Makes the plan's file refer to each value as an external one, and returns those that the swarm lacks."""
    missing = []
    for source in sources:
        declared, existing = plan.tables[f"{source.kind}s"], plan.existing[f"{source.kind}s"]
        base = source.name if source.is_named else plan.name_of(source.key)
        with noting(plan.errors):
            data, driver = _read(source), declared[source.key].get("template_driver")
            options = [f"--label={key}={text}" for key, text in {**source.labels, STACK_LABEL: plan.stack}.items()]
            options += [f"--template-driver={driver}"] if driver else []
            digest = _digest(data, salt=[cluster_id, base, *sorted(options)])
            name = next((name for name, one in existing.items() if labels_of(one).get(DIGEST_LABEL) == digest), "")
            if not name:
                name = _free_name(base, existing)
                missing.append(NewValue(source.kind, name, (*options, f"--label={DIGEST_LABEL}={digest}"), data))
                effect = " with a new value; tasks that use it are replaced" if name != base else ""
                plan.changes.append(f"create {source.kind} {name}{effect}")
            elif name not in _names_used(plan, source.kind, "Spec"):
                plan.changes.append(f"reuse {source.kind} {name}")
            declared[source.key] = {"external": True, "name": name}
    if prune:
        _prune(plan)
    return missing


def _read(source: ValueSource) -> bytes:
    with value_from(source) as value:
        if not 0 < len(value) < BYTES_MAX[source.kind]:
            limit = f"at least 1 byte and less than {BYTES_MAX[source.kind] // 1024} KiB"
            raise CommandFailed(f"{source.kind} {source.key}: Docker requires {limit}")
        return bytes(value)


def _digest(data: bytes, salt: Sequence[str]) -> str:
    """A password hash, because a label is easier to see than the secret."""
    return Scrypt(json.dumps(salt).encode(), length=16, n=2**14, r=8, p=1).derive(data).hex()


def _free_name(base: str, existing: Mapping[str, Any]) -> str:
    """Counts on from the highest version, so that pruning does not make an old name mean a new value."""
    suffixes = (name.removeprefix(f"{base}.v") for name in existing if name.startswith(f"{base}.v"))
    highest = max((int(suffix) for suffix in suffixes if suffix.isdecimal()), default=int(base in existing))
    name = f"{base}.v{highest + 1}" if highest else base
    if len(name) > NAME_LENGTH_MAX:
        raise CommandFailed(f"the name {name} is longer than Docker's limit of {NAME_LENGTH_MAX} characters")
    return name


def _names_used(plan: Plan, kind: str, *specs: str) -> set[str]:
    return {
        reference[f"{kind.title()}Name"]
        for service, spec in itertools.product(plan.existing["services"].values(), specs)
        for reference in service.get(spec, {})
        .get("TaskTemplate", {})
        .get("ContainerSpec", {})
        .get(f"{kind.title()}s", ())
    }


def _prune(plan: Plan) -> None:
    """Removes the values of earlier deploys that no service uses or could roll back to."""
    for kind in KINDS:
        needed = _names_used(plan, kind, "Spec", "PreviousSpec")
        needed |= {external_name(key, one) for key, one in plan.tables.get(f"{kind}s", {}).items()}
        for name, one in plan.in_stack(f"{kind}s").items():
            if DIGEST_LABEL in labels_of(one) and name not in needed:
                plan.remove(kind, one)

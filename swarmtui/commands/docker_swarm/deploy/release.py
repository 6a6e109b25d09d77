"""Notices what someone else does to the services of a deploy that is under way.

A service's *release* is what its tasks are made from: its task spec and its ports. A scale, a forced update or a pin
keeps the release. A rollback does not count as another release, because the deploy's wait reports it as what it is.
"""

from collections.abc import Collection, Mapping

import attrs

from swarmtui.commands.docker_swarm.deploy.diff import Json
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.docker_swarm.client import DockerSwarm, filters
from swarmtui.docker_swarm.engine import version_numbers
from swarmtui.docker_swarm.stored_spec import StoredForm
from swarmtui.objects.stacks import STACK_LABEL
from swarmtui.objects.states import UpdateState
from swarmtui.objects.volume_pins import without_pins

ROLLBACK_STATES = [state for state in UpdateState if state.is_rollback]


class ReleaseReplaced(CommandFailed):
    """Someone else has deployed another release. To finish this deploy would undo theirs."""


@attrs.frozen
class StoredService:
    """A service with its unredacted specs in a form that can be compared."""

    spec: Json = attrs.field(repr=False)
    previous_spec: Json = attrs.field(repr=False)
    job_iteration: Json | None
    is_rolled_back: bool


class Release:
    """The `specs` that a deploy posts, and the `services` that its preview has found. Both are unredacted, by name.

    The services named in `unsent` have this release already, and the deploy leaves them alone.
    """

    def __init__(
        self, specs: Mapping[str, Json], services: Mapping[str, Json], form: StoredForm, unsent: Collection[str] = ()
    ) -> None:
        self.unsent = {name: services[name] for name in unsent}
        self._planned = {name: _comparable_spec(spec, form) for name, spec in specs.items()}
        self._previewed = {name: _stored_service(service, form) for name, service in services.items()}
        self._sent = {name: self._previewed[name].spec for name in unsent}  # as the engine has stored them

    def record_sent(self, names: Collection[str], services: Mapping[str, StoredService]) -> None:
        """Record the spec of each service that is read for the first time since it was sent.

        It may differ from the planned one, for example by a new engine's defaults. But if the planned release is
        already the previous one, then another update has followed it, unless the service had that release before.
        """
        for name in (services.keys() & names) - self._sent.keys():
            service = services[name]
            planned = self._planned[name]
            is_new = name not in self._previewed or not _is_same_release(self._previewed[name].spec, planned)
            is_followed = service.is_rolled_back or (is_new and _is_same_release(service.previous_spec, planned))
            self._sent[name] = planned if is_followed else service.spec

    def find_replaced(self, services: Mapping[str, StoredService]) -> list[str]:
        """Return the deploy's services, sent or not, to which someone else has given another release."""
        return [name for name in sorted(services.keys() & self._planned) if self._is_replaced(name, services[name])]

    def find_already_sent(self, names: Collection[str], services: Mapping[str, StoredService]) -> list[str]:
        """Return those of the named services to which someone else has sent the planned spec since the preview."""
        return [name for name in sorted(services.keys() & names) if self._is_already_sent(name, services[name])]

    def _is_replaced(self, name: str, service: StoredService) -> bool:
        expected = [self._planned[name]]
        if name in self._sent:
            expected.append(self._sent[name])
        elif name in self._previewed:
            expected.append(self._previewed[name].spec)
        return not service.is_rolled_back and not any(_is_same_release(service.spec, spec) for spec in expected)

    def _is_already_sent(self, name: str, service: StoredService) -> bool:
        # Only an update clears the status of a rollback, which the wait would take for a failure of this release.
        if service.is_rolled_back or service.spec != self._planned[name]:
            return False
        previewed = self._previewed.get(name)
        return previewed is None or previewed.spec != service.spec or previewed.job_iteration != service.job_iteration


async def read_stored_services(swarm: DockerSwarm, stack: str) -> dict[str, StoredService]:
    services = await swarm.get_unredacted("/services", filters(label=[f"{STACK_LABEL}={stack}"]))
    specs = (service[key] for service in services for key in ("Spec", "PreviousSpec") if key in service)
    targets = {network["Target"] for spec in specs for network in spec["TaskTemplate"].get("Networks", ())}
    form = StoredForm(version_numbers(swarm.api_version), await swarm.network_names(targets))
    return {service["Spec"]["Name"]: _stored_service(service, form) for service in services}


def _stored_service(service: Json, form: StoredForm) -> StoredService:
    return StoredService(
        spec=_comparable_spec(service["Spec"], form),
        previous_spec=_comparable_spec(service.get("PreviousSpec", {}), form),
        job_iteration=(service.get("JobStatus") or {}).get("JobIteration"),
        is_rolled_back=(service.get("UpdateStatus") or {}).get("State") in ROLLBACK_STATES,
    )


def _comparable_spec(spec: Json, form: StoredForm) -> Json:
    stored = form.stored_service(spec)
    template = stored.get("TaskTemplate", {})
    template.pop("ForceUpdate", None)
    # Every `docker service update` sorts the mounts.
    mounts = template.get("ContainerSpec", {}).get("Mounts", [])
    mounts.sort(key=lambda mount: mount.get("Target", ""))
    return stored


def _is_same_release(spec: Json, other: Json) -> bool:
    return _unpinned_template(spec) == _unpinned_template(other) and spec.get("EndpointSpec") == other.get(
        "EndpointSpec"
    )


def _unpinned_template(spec: Json) -> Json:
    template = spec.get("TaskTemplate", {})
    placement = template.get("Placement", {})
    return {**template, "Placement": {**placement, "Constraints": without_pins(placement.get("Constraints", ()))}}

"""Checks that a Docker swarm can get a stack's images: the manager queries each registry with the user's login."""

import re
from collections.abc import Collection, Mapping
from typing import Any

import trio

from swarmtui.commands.docker_swarm.deploy.plan import IMAGE_LABEL, DeployPlan, get_labels
from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.docker_swarm.errors import SwarmRefused, SwarmUnreachable
from swarmtui.docker_swarm.image_reference import is_same_image
from swarmtui.engine.registry_login import DOCKER_HUB, Login, image_registry, read_registry_login

_NEEDS_LOGIN = re.compile("credentials|unauthorized|authentication|denied", re.IGNORECASE)  # in a registry's refusal


async def find_login(image: str, environment: Mapping[str, str]) -> Login:
    """Look up the user's login for the image's registry. Its `header` is empty if the user has none.

    Callers must then not pass --with-registry-auth, or docker would replace the service's stored login with an empty
    one.
    """
    return await trio.to_thread.run_sync(read_registry_login, image, environment, abandon_on_cancel=True)


class Registries:
    """Caches registry logins and image lookups, so that each is requested once."""

    def __init__(self, swarm: DockerSwarm, environment: Mapping[str, str]) -> None:
        self._swarm = swarm
        self._environment = environment
        self._logins: dict[str, Login] = {}  # by registry
        self._answers: dict[str, Any] = {}  # the manager's JSON or the error, by image

    async def get_login(self, image: str) -> Login:
        registry = image_registry(image)
        if registry not in self._logins:
            self._logins[registry] = await find_login(image, self._environment)
        return self._logins[registry]

    def has_found(self, image: str) -> bool:
        """Whether a lookup has found the image, to which the docker command may have added a tag and a digest."""
        answers = (self._answers.get(_with_tag(name)) for name in (image, image.partition("@")[0]))
        return any(answer is not None and not isinstance(answer, Exception) for answer in answers)

    async def look_up_image(self, image: str) -> Any:
        """Return the image's digest and platforms. Raises SwarmRefused, or SwarmUnreachable without a response."""
        tagged = _with_tag(image)
        if tagged not in self._answers:
            header = (await self.get_login(image)).header
            headers = {"X-Registry-Auth": header} if header else {}
            try:
                self._answers[tagged] = await self._swarm.get(f"/distribution/{tagged}/json", headers=headers)
            except (SwarmRefused, SwarmUnreachable) as error:
                self._answers[tagged] = error
        if isinstance(answer := self._answers[tagged], Exception):
            raise answer
        return answer


def _with_tag(image: str) -> str:
    return image if ":" in image.rpartition("/")[2] else f"{image}:latest"


async def check_images(plan: DeployPlan, swarm: DockerSwarm, built: Collection[str], registries: Registries) -> None:
    """Add an error or a warning for each image that the swarm cannot pull. `built` names the services with a build."""
    deployed = plan.stack_objects("services")
    for key, service in plan.tables["services"].items():
        image = service.get("image", "")
        if not (refusal := await _pull_error(registries, image)):
            continue
        problem = f"{key}: the swarm cannot pull {image} ({refusal})"
        deployed_service = deployed.get(plan.full_name(key))
        image_in_use = _image_of(deployed_service) if deployed_service else ""
        is_unchanged = bool({image, f"{image}:latest"} & {image_in_use, image_in_use.partition("@")[0]})
        # --with-registry-auth applies to the whole stack. It erases a stored login for which the user has none.
        may_lose_login = is_unchanged and plan.sends_logins and may_have_login(image_in_use, refusal)
        if may_lose_login and not (await registries.get_login(image)).header:
            plan.errors_if_sent[plan.full_name(key)] = (
                f"{problem}; run docker login, or this deploy would erase the login that the service has"
            )
        if is_unchanged:
            if "@" in image_in_use:
                service["image"] = image_in_use  # keep the deployed digest, or Docker replaces every task
            plan.warnings.append(f"{problem}; the service keeps the image it has")
        elif await _manager_has_image(swarm, image):
            plan.warnings.append(f"{problem}; the manager has a copy, and tasks fail on nodes that do not")
        elif key in built:
            plan.errors.append(f"{problem}; name a registry in image and log in to it, then run: swarmtui build --push")
        else:
            plan.errors.append(
                f"{problem}; push it or run docker login, or use --resolve-image never if the nodes have it"
            )


def find_images_set_by_hand(plan: DeployPlan) -> set[str]:
    """Return the services that run another image than the file's, although their label says that they have it.

    Unless it looks every image up, the docker command trusts that label, and keeps the image that the service has.
    """
    deployed = plan.stack_objects("services")
    names = set()
    for key, service in plan.tables["services"].items():
        name = plan.full_name(key)
        image = service.get("image", "")
        is_trusted = name in deployed and get_labels(deployed[name]).get(IMAGE_LABEL) == image
        if is_trusted and not is_same_image(image, _image_of(deployed[name])):
            names.add(name)
    return names


async def login_renewal_warnings(unsent: Mapping[str, Any], registries: Registries) -> list[str]:
    """Say how each of these services, by name, gets the user's login. To send it would overwrite its rollback."""
    return [
        f"{name} is unchanged, so it keeps its login; "
        f"renew that with: swarmtui service update --with-registry-auth {name}"
        for name, service in sorted(unsent.items())
        if (await registries.get_login(_image_of(service))).header
    ]


def _image_of(service: Mapping[str, Any]) -> str:
    return str(service["Spec"]["TaskTemplate"]["ContainerSpec"]["Image"])


def may_have_login(image_in_use: str, refusal: str) -> bool:
    """Guess whether a deployed service has a stored login for an image that the user cannot pull.

    Docker does not show that login, so there are only two hints. If the image has a digest, someone was able to reach
    it, although a current docker command does not always add one. If the registry's `refusal` asks for a login, the
    image is private. That does not hold for Docker Hub, which also asks for one if the image exists only on the nodes.
    """
    is_private = image_registry(image_in_use) != DOCKER_HUB and bool(_NEEDS_LOGIN.search(refusal))
    return "@" in image_in_use or is_private


async def _pull_error(registries: Registries, image: str) -> str:
    """Return Docker's error, or "" if the image can be pulled."""
    try:
        await registries.look_up_image(image)
    except (SwarmRefused, SwarmUnreachable) as error:
        login = await registries.get_login(image)
        refusal = " ".join(str(error).split())
        return "; ".join(filter(None, (refusal, login.problem)))
    return ""


async def _manager_has_image(swarm: DockerSwarm, image: str) -> bool:
    try:
        await swarm.get(f"/images/{image}/json")
    except SwarmRefused:
        return False
    return True

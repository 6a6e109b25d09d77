"""Checks that a Docker swarm can get a stack's images, by having the manager ask each registry with the user's login."""

from __future__ import annotations

from collections.abc import Collection, Mapping

import trio

from swarmtui.commands.docker_swarm.deploy_plan import Plan
from swarmtui.docker_swarm.client import DockerSwarm
from swarmtui.docker_swarm.errors import Refused, Unreachable
from swarmtui.engine.registry_login import Login, login_for


async def find_login(image: str, environment: Mapping[str, str]) -> Login:
    """Pass --with-registry-auth only if there is a login: docker would replace the one that a service has by an empty one."""
    return await trio.to_thread.run_sync(login_for, image, environment, abandon_on_cancel=True)


async def check_images(plan: Plan, swarm: DockerSwarm, built: Collection[str], logins: Mapping[str, Login]) -> None:
    """`logins` are by image."""
    refusals = {image: await _ask_registry(swarm, image, login) for image, login in logins.items()}
    deployed = plan.in_stack("services")
    for key, service in plan.tables["services"].items():
        image = service.get("image", "")
        if not refusals[image]:
            continue
        problem = f"{key}: the swarm cannot pull {image} ({refusals[image]})"
        old = deployed.get(plan.name_of(key))
        in_use = old["Spec"]["TaskTemplate"]["ContainerSpec"]["Image"] if old else ""
        is_unchanged = bool({image, f"{image}:latest"} & {in_use, in_use.partition("@")[0]})
        if is_unchanged and "@" in in_use and plan.sends_logins and not logins[image].header:
            plan.errors.append(
                f"{problem}; run docker login, or this deploy would erase the login that the service has"
            )
        elif is_unchanged:
            service["image"] = in_use  # Docker would drop the digest, and replace every task for that
            plan.warnings.append(f"{problem}; the service keeps the image it has")
        elif await _is_on_manager(swarm, image):
            plan.warnings.append(f"{problem}; the manager has a copy, and tasks fail on nodes that do not")
        elif key in built:
            plan.errors.append(f"{problem}; name a registry in image and log in to it, then run: swarmtui build --push")
        else:
            plan.errors.append(
                f"{problem}; push it or run docker login, or use --resolve-image never if the nodes have it"
            )


async def _ask_registry(swarm: DockerSwarm, image: str, login: Login) -> str:
    """Returns Docker's error, or nothing if the image can be pulled."""
    headers = {"X-Registry-Auth": login.header} if login.header else {}
    try:
        await swarm.get(f"/distribution/{image}/json", headers=headers)
    except (Refused, Unreachable) as error:  # a silent registry makes the manager's response time out
        return "; ".join(filter(None, (" ".join(str(error).split()), login.problem)))
    return ""


async def _is_on_manager(swarm: DockerSwarm, image: str) -> bool:
    try:
        await swarm.get(f"/images/{image}/json")
    except Refused:
        return False
    return True

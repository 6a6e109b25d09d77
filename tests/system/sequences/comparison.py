"""Repeats a sequence with Docker Compose, and compares exit codes, running containers and volumes after each step."""

from dataclasses import replace
from typing import NamedTuple

from tests.system.sequences.actions import Command
from tests.system.sequences.differences import for_compose
from tests.system.sequences.driver import Finding, wait_until_no_problem
from tests.system.sequences.real_driver import RealDriver
from tests.system.sequences.sequence import Step

COMPOSE = ("docker-compose",)


class State(NamedTuple):
    """The observable state after a step, without any service whose update failed."""

    programs: list[str]
    containers: int | None
    volumes: list[str]


def observe(driver: RealDriver, step: Step) -> State:
    """Return the current state. Volume contents are numbered in creation order, which is the same in both runs."""
    broken = {
        (directory, name)
        for directory, project in step.projects.items()
        for name, service in project.services.items()
        if project.wanted(name) and service.broken
    }
    journal, programs = driver.journal(), []
    for entry in driver.serving():
        if (entry.project, entry.service) not in broken:
            own = [one.data for one in journal if (one.project, one.service) == (entry.project, entry.service)]
            contents = list(dict.fromkeys(own)).index(entry.data)
            programs.append(f"{entry.project} {entry.service} {entry.version} data{contents}")
    return State(sorted(programs), None if broken else len(driver.containers()), driver.volumes())


async def compare(driver: RealDriver, earlier: Step, step: Step, codes: list[int], state: State) -> bool:
    """Perform the step with Compose and compare the result. Return False if no further step can be compared."""
    driver.begin_step()
    for action in step.actions:
        if not isinstance(action, Command):
            await driver.perform(action)
            continue
        call = for_compose(action.words, earlier.projects[step.directory], step.projects[step.directory])
        if not call.comparable:
            return False
        code, _ = await driver.run(replace(action, words=call.words))
        if call.same_code and [code] != codes:
            raise Finding(f"Compose's `{' '.join(call.words)}` exited with {code}, and swarmtui with {codes[0]}")
        if call.then:
            await driver.run(Command(action.directory, tuple(call.then), action.codes))
    await wait_until_no_problem(_difference, driver, step, state)
    return True


async def _difference(driver: RealDriver, step: Step, ours: State) -> str | None:
    theirs = observe(driver, step)
    for what, left, right in zip(State._fields, theirs, ours, strict=True):
        if left != right:
            return f"Compose has the {what} {left}, and swarmtui {right}"
    return None

"""Performs a step and compares what happened, in all three projects, with what the model promises."""

from collections import Counter

from tests.system.sequences.actions import Await, Command, PowerCut
from tests.system.sequences.driver import Driver, Entry, Finding, Result, wait_until_no_problem
from tests.system.sequences.model import Project
from tests.system.sequences.order import check_order
from tests.system.sequences.sequence import Step

UNFINISHED_UPDATE = ("updating", "rollback_started")
ENDED_TASK = {"complete", "failed", "shutdown"}


class Checker:
    """Checks the steps of one sequence, in order. Each check raises `Finding`."""

    def __init__(self, driver: Driver) -> None:
        self._driver = driver
        self._checked = 0  # lines of the journal
        self._before: list[Entry] = []
        self._earlier: dict[str, Project] = {}
        self._data: dict[tuple[str, str], str] = {}  # by project and volume
        self._all_data: set[str] = set()
        self._volumes: dict[tuple[str, str], str] = {}  # by project and service

    async def take(self, step: Step) -> list[int]:
        """Perform and check the step, and return the exit codes of its commands."""
        driver, project = self._driver, step.projects[step.directory]
        driver.begin_step()
        codes = []
        unordered = 0  # the lines of the journal before an interruption, which starts everything over
        for action in step.actions:
            if isinstance(action, Command):
                result = await driver.run(action)
                _check_result(action, result)
                codes.append(result.code)
            else:
                await driver.perform(action)
            if isinstance(action, Await | PowerCut):
                unordered = len(self._new_entries())
        if codes and codes[-1] == 0:
            self._check_exit_code_is_true(project)
        await wait_until_no_problem(self._difference, step)
        await wait_until_no_problem(self._unrecorded, project)
        await wait_until_no_problem(self._difference, step)
        entries = self._new_entries()
        self._check_starts(step, entries)
        check_order(self._earlier.get(step.directory, project), project, entries[unordered:])
        _check_one_off(project, entries)
        self._check_data(step, entries)
        self._checked += len(entries)
        self._before, self._earlier = driver.serving(), step.projects
        return codes

    def _new_entries(self) -> list[Entry]:
        return self._driver.journal()[self._checked :]

    def _check_exit_code_is_true(self, project: Project) -> None:
        serving, promise = self._driver.serving(), project.promise
        for name in sorted(promise.awaited):
            programs = _of(serving, project, name)
            if name in promise.runs:
                right = any(entry.event == "done" for entry in _of(self._new_entries(), project, name))
                right |= 0 in promise.runs[name]
            elif wanted := project.wanted(name):
                new = [entry for entry in programs if name not in promise.replaced or entry not in self._before]
                right = sum(entry.version == str(project.services[name].spec) for entry in new) >= wanted
            else:
                right = not programs
            if not right:
                raise Finding(f"exit code 0 came before {name} was in its new state; it runs {_versions(programs)}")

    async def _difference(self, step: Step) -> str | None:
        """Return what still differs from the model. Raises Finding for a difference that waiting cannot fix."""
        serving, entries = self._driver.serving(), self._new_entries()
        for entry in self._before:
            if entry not in serving and entry.service not in step.projects[entry.project].promise.touched:
                raise Finding(f"{entry.service} of {entry.project} was stopped or replaced, but should be left alone")
        self._check_starts(step, entries)
        for directory, project in step.projects.items():
            for name in sorted(project.services.keys() | {one.service for one in serving if one.project == directory}):
                programs, wanted = _of(serving, project, name), project.wanted(name)
                if wanted and project.services[name].broken:
                    continue
                expected = [str(project.services[name].spec)] * wanted if wanted else []
                if _versions(programs) != expected:
                    return f"{name} of {directory} runs {_versions(programs)} instead of {expected}"
                if name in project.promise.replaced and set(programs) & set(self._before):
                    return f"{name} of {directory} was not replaced"
            for name, allowed in project.promise.runs.items():
                ended = [entry.version for entry in _of(entries, project, name) if entry.event in ("done", "failed")]
                if ended.count(str(project.services[name].spec)) < allowed.start:
                    return f"{name} of {directory} has not run"
        return None

    async def _unrecorded(self, project: Project) -> str | None:
        """Return what the cluster has yet to record. The next step must wait for the end of updates and the exit of
        jobs.
        """
        directory, promise = project.files.directory, project.promise
        if not project.running:
            return None
        if names := [
            name for name in sorted(promise.touched) if project.wanted(name) and not project.services[name].blocked
        ]:
            for name, state in (await self._driver.update_states(directory, names)).items():
                if state in UNFINISHED_UPDATE:
                    return f"the update of {name} is still in the state {state}"
        for name in promise.runs:
            if states := await self._driver.task_states(directory, name) - ENDED_TASK:
                return f"a task of {name} is still {min(states)}"
        return None

    def _check_starts(self, step: Step, entries: list[Entry]) -> None:
        runs: Counter[tuple[str, str]] = Counter()
        for entry in entries:
            project, name = step.projects[entry.project], entry.service
            if entry.event == "start" and not self._may_start(project, entry):
                raise Finding(f"{name} of {entry.project} started in version {entry.version}, which should not run")
            if entry.event == "job":
                runs[entry.project, name] += 1
                if runs[entry.project, name] >= project.promise.runs.get(name, range(1)).stop:
                    raise Finding(f"{name} of {entry.project} ran once too often, in version {entry.version}")
                # A step may restart the job first, and then apply an edit.
                is_restart = runs[entry.project, name] == 1 and (name, entry.version) in project.promise.may_start
                if entry.version != str(project.services[name].spec) and not is_restart:
                    raise Finding(f"{name} of {entry.project} ran in the outdated version {entry.version}")

    def _may_start(self, project: Project, entry: Entry) -> bool:
        """Whether this version may start. A bad version is restarted for as long as it is the service's version."""
        earlier = self._earlier[entry.project]
        service = earlier.services.get(entry.service)
        if service and earlier.wanted(entry.service) and service.spec.bad and entry.version == str(service.spec):
            return True
        return (entry.service, entry.version) in project.promise.may_start

    def _check_data(self, step: Step, entries: list[Entry]) -> None:
        for directory, project in step.projects.items():
            for volume in project.promise.deleted_volumes:
                self._data.pop((directory, volume), None)
            for name, definition in project.files.services.items():
                self._volumes[directory, name] = definition.volume
        for entry in entries:
            if entry.data == "-":
                continue
            volume = self._volumes[entry.project, entry.service]
            known = self._data.get((entry.project, volume))
            if known is None and entry.data in self._all_data:
                raise Finding(f"the volume {volume} of {entry.project} holds deleted data, or another project's")
            if known not in (None, entry.data):
                raise Finding(f"the volume {volume} of {entry.project} lost its data")
            self._data[entry.project, volume] = entry.data
            self._all_data.add(entry.data)


def _check_result(command: Command, result: Result) -> None:
    line = " ".join(command.words)
    if "Traceback" in result.output or "internal error" in result.output:
        raise Finding(f"`{line}` crashed")
    if result.code not in command.codes:
        raise Finding(f"`{line}` exited with {result.code} instead of {' or '.join(map(str, sorted(command.codes)))}")
    if command.expected_output not in result.output:
        raise Finding(f"`{line}` did not print {command.expected_output}")


def _check_one_off(project: Project, entries: list[Entry]) -> None:
    ran = [(entry.project, entry.version) for entry in entries if entry.event in ("once", "waiting")]
    allowed = [[(project.files.directory, version)] for version in sorted(project.promise.one_off)] or [[]]
    if ran not in allowed:
        raise Finding(f"`run` ran {ran} instead of {' or '.join(map(str, allowed))}")


def _of(entries: list[Entry], project: Project, service: str) -> list[Entry]:
    return [entry for entry in entries if (entry.project, entry.service) == (project.files.directory, service)]


def _versions(programs: list[Entry]) -> list[str]:
    return sorted(entry.version for entry in programs)

"""Which jobs `run` executes first, and which of their failures stop it."""

import json

import pytest

from swarmtui.commands.framework.errors import CommandFailed, FailedWith
from swarmtui.commands.framework.output import CollectedOutput
from swarmtui.commands.framework.signals import InterruptedExit
from swarmtui.commands.local.run.earlier_jobs import run_earlier_jobs
from tests.objects.project_files import project

CONTINUING = "; continuing, because report does not require it"


def job(*dependencies: str, **keys: object) -> dict:
    """Return a manual job. A dependency that ends with "?" is optional."""
    depends_on = {name.rstrip("?"): {"required": not name.endswith("?")} for name in dependencies}
    return {"command": "true", "depends_on": depends_on, "triggers": {"manual": True}, **keys}


class Run:
    """`run report`. `results` has the exit code or the error of each job that does not succeed."""

    def __init__(self, results: dict[str, int | Exception], **jobs: dict) -> None:
        self._file = project(json.dumps({"jobs": jobs}))
        self._results = results
        self._out = CollectedOutput()
        self.started: list[str] = []

    @property
    def warnings(self) -> list[str]:
        return [item.text for item in self._out.items]

    async def earlier_jobs(self, *, no_deps: bool = False) -> None:
        await run_earlier_jobs(self._file, "report", self._run_job, self._out, no_deps=no_deps)

    async def _run_job(self, name: str) -> int:
        self.started.append(name)
        result = self._results.get(name, 0)
        if isinstance(result, Exception):
            raise result
        return result


@pytest.mark.parametrize(
    ("result", "problem"),
    [
        (3, "warm exited with 3"),
        (143, "warm exited with 143"),
        (CommandFailed("db is down"), "warm did not run: db is down"),
    ],
)
async def test_an_optional_job_that_fails_gets_a_warning(result: int | Exception, problem: str) -> None:
    run = Run({"warm": result}, warm=job(), count=job("warm?"), report=job("warm?", "count"))
    await run.earlier_jobs()
    assert (run.started, run.warnings) == (["warm", "count"], [problem + CONTINUING])


async def test_the_optional_jobs_that_require_a_failed_one_do_not_run() -> None:
    run = Run({"fetch": 1}, fetch=job(), parse=job("fetch"), warm=job("parse"), report=job("warm?"))
    await run.earlier_jobs()
    assert run.started == ["fetch"]
    assert run.warnings[1:] == [f"{name} did not run, because it depends on fetch" for name in ("parse", "warm")]


async def test_a_job_is_required_if_any_chain_of_dependencies_requires_it() -> None:
    run = Run({"warm": 3}, warm=job(), count=job("warm"), report=job("warm?", "count"))
    with pytest.raises(CommandFailed, match="warm exited with 3, and report depends on it"):
        await run.earlier_jobs()
    assert run.started == ["warm"]


@pytest.mark.parametrize("result", [InterruptedExit(130), InterruptedExit(1), FailedWith("", 143)])
async def test_an_interruption_of_an_optional_job_ends_the_command(result: int | Exception) -> None:
    run = Run({"warm": result}, warm=job(), report=job("warm?"))
    with pytest.raises(FailedWith) as raised:
        await run.earlier_jobs()
    assert raised.value.exit_code == getattr(result, "exit_code", result)


@pytest.mark.parametrize(
    ("keys", "problem"),
    [({"env_file": "absent"}, "'absent' cannot be read"), ({"triggers": {"manual": False}}, "has manual: false")],
)
async def test_a_job_that_cannot_run_stops_everything_only_if_it_is_required(keys: dict, problem: str) -> None:
    jobs = {"first": job(), "warm": job("first", **keys)}
    required = Run({}, **jobs, report=job("warm"))
    with pytest.raises(CommandFailed, match=problem):
        await required.earlier_jobs()
    await required.earlier_jobs(no_deps=True)
    assert required.started == []

    optional = Run({}, **jobs, report=job("warm?"))
    await optional.earlier_jobs()
    assert optional.started == ["first"]
    assert problem in optional.warnings[0]

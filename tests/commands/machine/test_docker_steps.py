"""Where the output of a build goes."""

import pytest

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import CollectedOutput
from swarmtui.commands.framework.place import Place
from swarmtui.commands.machine.docker_steps import run_docker_step

FAILING = ("/bin/sh", "-c", "for n in 1 2 3 4 5 6 7; do echo $n; done; echo; echo no such file >&2; exit 3")


@pytest.mark.parametrize("is_behind_console", [False, True])
async def test_only_an_error_quotes_the_output_behind_the_console(machine, tmp_path, capfd, is_behind_console):
    place = Place(None, tmp_path, {})
    context = Context(out=CollectedOutput(), place=place, machine=machine, is_behind_console=is_behind_console)
    with pytest.raises(CommandFailed) as failure:
        await run_docker_step(context, "docker build", {}, FAILING, stdout=2)
    problem, *quoted = str(failure.value).splitlines()
    assert problem == "docker build exited with code 3"
    assert quoted == (["6", "7", "no such file"] if is_behind_console else [])
    assert bool(capfd.readouterr().err) != is_behind_console

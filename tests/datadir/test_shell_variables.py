"""A changed PATH is detected when it selects another program, and the variables of secrets are withheld."""

from pathlib import Path

import pytest

from swarmtui.agent.task.programs import changed_program, lasting_path
from swarmtui.datadir.markers.given.withheld import (
    record_withheld_names,
    release_withheld_names,
    withheld_names,
)


def program(directory: Path, name: str) -> str:
    directory.mkdir(exist_ok=True)
    path = directory / name
    path.write_text("#!/bin/sh\n")
    path.chmod(0o755)
    return str(path)


@pytest.mark.parametrize(
    ("command", "is_other"),
    [
        (("python3", "app.py"), True),
        (("sh", "-c", "cd src && exec python3 app.py"), True),
        (("sh", "-ec", "python3 app.py"), True),
        (("env", "A=1", "bash", "-euo", "pipefail", "-c", "python3 app.py"), True),
        (("su", "app", "-c", "python3 app.py"), True),
        (("sh", "start.sh", "-c", "python3"), False),
        (("sh", "-c", "exec gunicorn app"), False),
        (("sh", "-c", "exec /usr/bin/python3 app.py"), False),
        (("gunicorn", "python3"), False),
        (("/usr/bin/python3", "app.py"), False),
        (("python3", "-m", "swarmtui.demo.web"), False),  # runs under the node's own interpreter
        ((), False),
    ],
)
def test_a_program_that_a_virtualenv_shadows_is_detected(
    tmp_path: Path, command: tuple[str, ...], is_other: bool
) -> None:
    system, venv = tmp_path / "system", tmp_path / "venv"
    for name in ("python3", "gunicorn", "sh"):
        program(system, name)
    found = program(venv, "python3")
    assert changed_program(command, tmp_path, str(system), f"{venv}:{system}") == (found if is_other else "")
    assert changed_program(command, tmp_path, f"{venv}:{system}", f"{venv}:/nowhere:{system}") == ""


def test_a_variable_is_withheld_while_any_file_or_stack_has_its_secret(tmp_path: Path) -> None:
    project, other = tmp_path / "compose.yaml", tmp_path / "other.yaml"
    (tmp_path / "withheld").mkdir()
    (tmp_path / "withheld" / "FROM_0_7").touch()
    record_withheld_names(tmp_path, {"OWN", "SHARED"}, project)
    record_withheld_names(tmp_path, {"SHARED"}, project, "shop")
    record_withheld_names(tmp_path, {"OTHER"}, other)
    assert withheld_names(tmp_path) == {"OWN", "SHARED", "OTHER", "FROM_0_7"}
    record_withheld_names(tmp_path, (), project)
    release_withheld_names(tmp_path, "sho")
    assert withheld_names(tmp_path) == {"SHARED", "OTHER", "FROM_0_7"}
    release_withheld_names(tmp_path, "shop")
    assert withheld_names(tmp_path) == {"OTHER", "FROM_0_7"}


@pytest.mark.parametrize("first_line", ["#!/usr/bin/env python3", "#!/usr/bin/env -S A=1 python3 -u", "#!/bin/sh"])
@pytest.mark.parametrize("command", [("./manage.py",), ("sh", "-c", "exec ./manage.py worker"), ("manage.py",)])
def test_the_interpreter_that_a_script_looks_up_counts_too(tmp_path: Path, first_line: str, command) -> None:
    Path(program(tmp_path, "manage.py")).write_text(f"{first_line}\n")
    program(tmp_path / "old", "python3")
    new = program(tmp_path / "new", "python3")
    found = changed_program(command, tmp_path, f"{tmp_path}/old:{tmp_path}", f"{tmp_path}/new:{tmp_path}")
    assert found == (new if "env" in first_line else "")


def test_two_terminals_of_fnm_or_yarn_have_the_same_path(tmp_path: Path) -> None:
    program(tmp_path / "node", "node")
    paths = set()
    for number in (1, 2):
        (tmp_path / f"shell-{number}").symlink_to("node")
        wrappers = f"/tmp/xfs-{number}"
        path = f"{wrappers}:/tmp/yarn--17{number}-0.{number}:{tmp_path}/shell-{number}:node_modules/.bin"
        paths.add(lasting_path({"PATH": path, "BERRY_BIN_FOLDER": wrappers}))
    assert paths == {f"{tmp_path.resolve()}/node:node_modules/.bin"}

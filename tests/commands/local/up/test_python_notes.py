"""`up` warns when the project's virtual environment is not activated."""

import pytest

from swarmtui.commands.local.up.hints import inactive_venv_note
from tests.objects.project_files import project

SERVICES = """services:
  app: {command: python app.py}
  shell: {command: sh -c 'python app.py'}
  explicit: {command: .venv/bin/python app.py}
  other: {command: sleep 9}
  container: {image: python, command: python app.py}
"""


@pytest.fixture
def note(tmp_path):
    (tmp_path / ".venv/bin").mkdir(parents=True)
    (tmp_path / ".venv/bin/python").touch(0o755)
    return lambda **shell: inactive_venv_note(tmp_path, project(SERVICES).services, shell)


def test_the_note_names_the_services_that_use_another_python(note):
    assert note(PATH="/bin").startswith(
        ".venv is not activated, so its Python and packages are not used by app and shell;"
    )


def test_no_note_if_an_environment_is_active(note, tmp_path):
    assert note(PATH=f"{tmp_path}/.venv/bin:/bin") == note(PATH="/bin", VIRTUAL_ENV="/another") == ""

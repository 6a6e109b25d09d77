"""Which variables of the shell restart no process."""

import pytest

from swarmtui.objects.session_variables import is_session_variable

SESSION = "TERM PAGER EDITOR MAKELEVEL npm_lifecycle_event UV CLAUDECODE SUDO_COMMAND SSH_TTY OLDPWD SYSTEMD_EXEC_PID"
PROJECT = "DATABASE_URL NODE_ENV PORT CODEX_API_KEY TERMS_URL LANGCHAIN_API_KEY GITHUB_TOKEN PYTHONPATH"


@pytest.mark.parametrize("name", [*SESSION.split(), *PROJECT.split()])
def test_only_a_variable_that_no_application_reads_belongs_to_the_session(name):
    assert is_session_variable(name) == (name in SESSION.split())

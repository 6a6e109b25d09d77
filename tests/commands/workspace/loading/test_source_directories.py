"""A secret or config whose `file` is a directory is mounted into containers."""

from pathlib import Path

from swarmtui.commands.workspace.loading.cluster_files import Choice, read_project_files
from swarmtui.commands.workspace.selection.resolved import ResolvedProject
from swarmtui.commands.workspace.selection.variables import EnvFiles

COMPOSE = """
services:
  web: {image: box, secrets: [keys, token], configs: [{source: site, target: /etc/app}, site]}
secrets: {keys: {file: keys}, token: {file: keys/token}}
configs: {site: {file: ../site}}
"""


def test_directories_are_mounted_read_only_and_files_are_stored(tmp_path: Path) -> None:
    project = tmp_path / "shop"
    (project / "keys").mkdir(parents=True)
    (project / "keys/token").write_text("secret")
    (tmp_path / "site").mkdir()
    (project / "compose.yaml").write_text(COMPOSE)
    file = read_project_files(ResolvedProject((project / "compose.yaml",), EnvFiles((), project, {})), Choice(), "shop")
    web = file.services["web"].task_template.container_spec
    assert {one.target: (project / one.source).resolve() for one in web.mounts} == {
        "/run/secrets/keys": project / "keys",
        "/etc/app": tmp_path / "site",
        "/site": tmp_path / "site",
    }
    assert web.mounts[0].source == "./keys"  # relative, so that the project can be moved
    assert all(one.read_only for one in web.mounts)
    assert ([one.name for one in web.secrets], web.configs) == (["token"], ())

"""Names and values that Compose spells differently from Docker Swarm."""

from pathlib import Path

import pytest

from swarmtui.commands.workspace.loading.cluster_files import Choice, read_project_files
from swarmtui.commands.workspace.selection.resolved import ResolvedProject
from swarmtui.commands.workspace.selection.variables import EnvFiles
from swarmtui.objects.manifest import Manifest
from swarmtui.project.compose.service import ServiceInputs
from swarmtui.project.export.stack_file import build_swarm_file
from swarmtui.project.file_text import FileText
from swarmtui.project.naming import cluster_name_for
from tests.objects.project_files import project

RELEASED = Manifest(id="1", name="My-app-v2", profile="fast", created_at=0, nodes=())


@pytest.mark.parametrize(("existing", "image"), [(None, "my_appv2-web"), (RELEASED, "my-app-v2-web")])
def test_only_a_new_cluster_names_images_as_compose_does(tmp_path: Path, existing: Manifest | None, image: str) -> None:
    path = tmp_path / "My_app.v2" / "compose.yaml"
    path.parent.mkdir()
    path.write_text("services: {web: {build: .}}")
    file = read_project_files(
        ResolvedProject((path,), EnvFiles((), path.parent, {})),
        Choice(),
        cluster_name_for(path.parent.name),
        existing=existing,
    )
    assert (file.name, file.builds["web"].image) == ("My-app-v2", image)


@pytest.mark.parametrize(("written", "meant"), [("unless-stopped", "any"), ("always", "any"), ("no", "none")])
def test_a_restart_condition_may_be_a_value_of_restart(written: str, meant: str) -> None:
    text = f"services:\n  web:\n    image: box\n    deploy:\n      restart_policy: {{condition: {written}}}"
    assert project(text).services["web"].task_template.restart_policy.condition.value == meant
    exported = build_swarm_file(
        [FileText("compose.yaml", text)], ServiceInputs({}), name="shop", directory="/", profiles=()
    )
    assert exported.tables["services"]["web"]["deploy"]["restart_policy"] == {"condition": meant}

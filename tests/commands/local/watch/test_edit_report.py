"""What the terminal and the console's What happened say of an edit."""

import pytest

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import CollectedOutput, Failure, Line
from swarmtui.commands.framework.place import Place
from swarmtui.commands.local.watch.edit_report import EditReport
from swarmtui.console.model.fold import Model
from swarmtui.objects.records import Service
from tests.console.support.fake_cluster import ScriptedCluster


class Edit:
    def __init__(self, machine, base) -> None:
        self.out = CollectedOutput()
        self._model = Model(ScriptedCluster().manifest)
        context = Context(out=self.out, place=Place(None, base, {}), machine=machine)
        self.report = EditReport(context, self._observe, "web", [base / "app.py"], base)

    def _observe(self, step) -> None:
        self._model.apply_observation(step, step.began_at)

    @property
    def row(self) -> tuple[str, ...]:
        (row,) = self._model.incident_tracker.banners.rows
        return row.parts


@pytest.fixture
def edit(machine, tmp_path) -> Edit:
    return Edit(machine, tmp_path)


async def test_a_rebuild_has_one_row_from_its_start_to_the_restart(edit, run_command, cluster):
    await run_command("service create -d --name web -- web")
    edit.report.rebuilding()
    assert edit.row == ("app.py changed → rebuilding web",)
    edit.report.restarted(cluster.store.by_name(Service, "web"))
    assert edit.row == ("app.py changed → rebuilt web", "restarted web")
    assert edit.out.items == [Line("restarted web: app.py changed")]


async def test_the_row_of_a_failed_build_leaves_out_its_output(edit):
    with edit.report.showing_errors():
        edit.report.rebuilding()
        raise CommandFailed("docker build exited with code 1\nTOKEN=hunter2")
    assert edit.row == ("app.py changed → web was not updated", "docker build exited with code 1")
    assert edit.out.items == [Failure("web: docker build exited with code 1\nTOKEN=hunter2")]


async def test_a_copy_has_a_row(edit):
    edit.report.synced(1)
    assert edit.row == ("app.py changed → synced web",)

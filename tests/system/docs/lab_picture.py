"""Regenerate the manual's pictures of the lab: `python -m tests.system.docs.lab_picture`."""

import asyncio
from pathlib import Path
from tempfile import TemporaryDirectory

from swarmtui.lab.base_run import BaseRun
from swarmtui.lab.run import LabRun
from swarmtui.lab.screen.app import LabApp
from swarmtui.lab.script import find_script
from swarmtui.lab.student.batch import examine_files
from swarmtui.lab.student.records import Examine
from swarmtui.lab.student.report import found_script
from swarmtui.lab.student_run import StudentRun
from tests.lab.student.mistakes import L4, MISTAKES, edited_solution
from tests.system.docs.pictures import IMAGES, ROOT
from tests.system.docs.screen_image import screenshot

COMMIT = "self.commit_index = index"


async def save(run: BaseRun, size: tuple[int, int], name: str) -> None:
    app = LabApp(run)
    app.speaks_ascii = False
    async with app.run_test(size=size) as pilot:
        app.theme = "dark"
        await pilot.pause()
        screenshot(app).save(IMAGES / name, optimize=True)


def draw_scene() -> None:
    run = LabRun(find_script("double-vote", ROOT).with_setting("without", "vote-once"))
    while not run.violations:
        run.next_page()
    asyncio.run(save(run, (100, 26), "lab.png"))


def draw_own_raft() -> None:
    printing = COMMIT, f"print('committing', index, 'with', copies, 'copies'){L4}{COMMIT}"
    with TemporaryDirectory() as directory:
        path = Path(directory, "my_raft.py")
        path.write_text(edited_solution([*MISTAKES["commits-old-terms"], printing]))
        *_, (_, verdict) = examine_files([path], Examine(seed=1, seconds=None))
        with StudentRun(path, path.name, found_script(path.name, verdict)) as run:
            run.go_to_first_wrong_step()
            asyncio.run(save(run, (100, 34), "own-raft.png"))


if __name__ == "__main__":
    draw_scene()
    draw_own_raft()

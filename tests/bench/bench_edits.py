"""`python -m tests.bench.bench_edits`: the scans of `up --wait`, in a project of 5,000 and of 50,000 files.

The project has ten files in each directory, and a `.gitignore` and a `.dockerignore` of 100 patterns. The baseline is
`git status`, which also reads the time of every file. All figures are CPU time.
"""

import os
import resource
import statistics
import subprocess
import tempfile
from collections.abc import Callable
from pathlib import Path

from swarmtui.commands.local.edits.scan import find_newest_edits
from swarmtui.commands.local.images.build_inputs import BuildInputs
from swarmtui.objects.manifest import Manifest
from swarmtui.project.cluster_file import parse_project
from swarmtui.project.compose.build import Build
from swarmtui.project.file_text import FileText

RUNS = 3
FILES_PER_DIRECTORY = 10
PATTERNS = "".join(f"*.out{number}\ncache{number}/\n" for number in range(50))


def cpu_s() -> float:
    usages = (resource.getrusage(who) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))
    return sum(usage.ru_utime + usage.ru_stime for usage in usages)


def median_s(work: Callable[[], object]) -> float:
    times = []
    for _ in range(RUNS):
        began = cpu_s()
        work()
        times.append(cpu_s() - began)
    return statistics.median(times)


def measure(project: Path, file_count: int) -> None:
    for number in range(file_count):
        directory_number = number // FILES_PER_DIRECTORY
        directory = project / f"package{directory_number // 50}/module{directory_number}"
        directory.mkdir(parents=True, exist_ok=True)
        (directory / f"file{number}.py").write_text("pass\n")
    (project / ".swarmtui").mkdir()
    for name, text in {".gitignore": PATTERNS, ".dockerignore": PATTERNS, "Dockerfile": "FROM scratch"}.items():
        (project / name).write_text(text)

    def git(*words: str) -> None:
        subprocess.run(["git", *words], cwd=project, check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    git("init")
    git("add", ".")
    file = parse_project([FileText("Procfile", "web: ./serve")], environment={}, name="shop")
    manifest = Manifest(id="c1", name="shop", profile="fast", created_at=0, nodes=())
    edits_s = median_s(lambda: find_newest_edits(file, (), project / ".swarmtui", manifest))
    context_s = median_s(lambda: BuildInputs(project).digest(Build("shop-web", os.curdir), ()))
    git_s = median_s(lambda: git("status"))
    print(f"{file_count} files: edits {edits_s:.2f} s, build context {context_s:.2f} s, git status {git_s:.2f} s")


if __name__ == "__main__":
    for count in (5_000, 50_000):
        with tempfile.TemporaryDirectory() as top:
            measure(Path(top), count)

"""Runs pytest on a user's project."""

import os
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

import attrs

ROOT = Path(__file__).parents[2]
ECHO = """
import os, socketserver
class Echo(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            print("\\x1b[2J\\x1b[31m\\0got", line.decode().strip())
            self.wfile.write(line)
if os.path.exists("broken"):
    raise SystemExit("the data is damaged")
open("started", "a").write(os.environ.get("WORD", "none") + "\\n")
socketserver.ThreadingTCPServer.allow_reuse_address = socketserver.ThreadingTCPServer.daemon_threads = True
socketserver.ThreadingTCPServer(("127.0.0.1", int(os.environ["PORT"])), Echo).serve_forever()
"""


@attrs.frozen
class Run:
    output: str
    problems: dict[str, str]  # the messages of the tests that did not pass
    passed: int
    clusters: dict[str, str]  # the ID of the cluster that each test got


def run_pytest(directory: Path, tests: str, *arguments: str, files: dict[str, str]) -> Run:
    for name, text in {"pytest.ini": "", "echo.py": ECHO, "test_it.py": tests, "clusters": "", **files}.items():
        (directory / name).write_text(text)
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-q", "--junit-xml=report.xml", *arguments],
        cwd=directory,
        env={**os.environ, "PYTHONPATH": str(ROOT), "XDG_STATE_HOME": str(directory / "state")},
        capture_output=True,
        text=True,
        timeout=110,
        check=False,
    )
    print(done.stdout, done.stderr)
    assert list(directory.glob("state/swarmtui/temporary/*/")) == []
    cases = list(ElementTree.parse(directory / "report.xml").iter("testcase"))
    problems = {case.attrib["name"]: one.text for case in cases for one in case}
    clusters = dict(line.split() for line in (directory / "clusters").read_text().splitlines())
    return Run(done.stdout, problems, sum(len(case) == 0 for case in cases), clusters)

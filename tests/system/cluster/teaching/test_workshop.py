"""Follows the Swarm workshop in bash, with the real docker command, and checks each `# prints:` and `# fails:`."""

import io
import re
import shlex
import shutil
import subprocess
import tarfile

import pytest

from tests.support.ports import free_port
from tests.support.real_engine.container_engine import OwnEngine, busybox_archive, why_unavailable
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import PATIENCE_S, ROOT, RealCluster

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.release,
    pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable()),
    pytest.mark.skipif(not shutil.which("curl"), reason="curl is not installed"),
]

LISTING = re.compile(r"docker (node|service) (ls|ps|inspect) ")  # only these may be repeated, as the course says


def import_busybox(engine: OwnEngine) -> None:
    archive = io.BytesIO(busybox_archive())
    with tarfile.open(fileobj=archive, mode="a") as tar:
        for program in ("hostname", "nslookup"):
            link = tarfile.TarInfo(f"bin/{program}")
            link.type, link.linkname = tarfile.SYMTYPE, "busybox"
            tar.addfile(link)
    engine.docker("import", "-", "busybox", stdin=archive.getvalue())


class Shell:
    """Runs each command in a new bash, which gets the aliases and variables that the earlier ones set."""

    def __init__(self, cluster: RealCluster) -> None:
        self._cluster = cluster
        self._state = cluster.directory / "shell-state"
        self._state.touch()
        self.last = ""

    def does(self, command: str, outcome: str, expected: str) -> bool:
        state = shlex.quote(str(self._state))
        script = (
            f'shopt -s expand_aliases; swarmtui() {{ {shlex.join(self._cluster.command)} "$@"; }}; . {state}\n'
            f"{command}\ncode=$?; {{ alias -p; declare -p node; }} > {state} 2> /dev/null; exit $code"
        )
        done = subprocess.run(
            ["bash", "-c", script],
            cwd=self._cluster.directory,
            env=self._cluster.environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=4 * PATIENCE_S,
            check=False,
        )
        self.last = f"{command}\n{done.stdout}{done.stderr}"
        if outcome == "fails":
            return done.returncode != 0 and expected in done.stdout + done.stderr
        return done.returncode == 0 and expected in done.stdout


def test_the_workshops_commands_do_what_it_says(cluster: RealCluster, engine: OwnEngine) -> None:
    import_busybox(engine)
    cluster.environment |= {"DOCKER_HOST": engine.address, "DOCKER_CONFIG": str(cluster.directory), "no_proxy": "*"}
    text = (ROOT / "docs/guides/swarm-workshop.md").read_text().replace("8080", str(free_port())).replace("\\\n", "")
    shell, checked = Shell(cluster), 0
    for line in "".join(re.findall(r"```sh\n(.*?)```", text, re.DOTALL)).splitlines():
        step = re.fullmatch(r"(.*?)(?:  # (prints|fails): (.*))?", line).groups("")
        if LISTING.match(line):
            wait_for(lambda step=step: shell.does(*step), line, 2 * PATIENCE_S)
        else:
            assert shell.does(*step), shell.last
        checked += bool(step[1])
    assert checked == text.count("# prints: ") + text.count("# fails: ") > 0
    assert engine.names() == []

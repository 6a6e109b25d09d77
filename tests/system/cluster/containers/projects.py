"""Writes Compose projects of small containers, and fetches their pages."""

import json
import subprocess
from urllib.request import urlopen

from tests.support.real_engine.container_engine import IMAGE
from tests.support.waiting import PATIENCE_S
from tests.system.cluster.real_cluster import RealCluster


def page(port: int) -> str:
    with urlopen(f"http://127.0.0.1:{port}/word", timeout=PATIENCE_S) as answer:
        text: str = answer.read().decode()
        return text.strip()


def compose(project: RealCluster, services: dict[str, object], **top: object) -> None:
    (project.directory / "compose.yaml").write_text(json.dumps({"services": services, **top}))


def box(script: str = "exec sleep 300", **more: object) -> dict[str, object]:
    return {"image": IMAGE, "command": ["sh", "-c", script], "stop_signal": "SIGKILL", **more}


def start_command(project: RealCluster, *words: str) -> subprocess.Popen[str]:
    pipes = dict.fromkeys(("stdin", "stdout"), subprocess.PIPE)
    return subprocess.Popen(
        [*project.command, *words], cwd=project.directory, env=project.environment, text=True, **pipes
    )

"""Without a Debian mirror, the machine's own engine counts as current only if it is recent enough."""

from pathlib import Path

import pytest

from tests.support.real_engine.current_engine import NotInstalled, install


def set_up_path(directory: Path, monkeypatch: pytest.MonkeyPatch, version: str | None) -> None:
    for name, output in {"apt-get": "", "dockerd": version}.items():
        if output is not None:
            (directory / name).write_text(f"#!/bin/sh\necho '{output}'\n")
            (directory / name).chmod(0o755)
    monkeypatch.setenv("PATH", str(directory))


def test_a_recent_engine_is_used_as_it_is(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    set_up_path(tmp_path, monkeypatch, "Docker version 28.0.4, build 6430e49")
    assert install(tmp_path / "engine") == "Docker version 28.0.4, build 6430e49"
    assert not (tmp_path / "engine").exists()


@pytest.mark.parametrize("version", ["Docker version 26.1.3, build 8e96db1", "", None])
def test_an_old_or_missing_engine_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, version) -> None:
    set_up_path(tmp_path, monkeypatch, version)
    with pytest.raises(NotInstalled, match="no dockerd 28 or newer"):
        install(tmp_path / "engine")

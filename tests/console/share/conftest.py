"""A browser, and a real cluster for it to show."""

import shutil

import pytest

from tests.system.cluster.real_cluster import RealCluster, ended


@pytest.fixture
def browser():
    api = pytest.importorskip("playwright.sync_api", reason="not installed: playwright")
    chromium = shutil.which("chromium") or pytest.skip("not installed: chromium")
    with api.sync_playwright() as playwright:
        yield playwright.chromium.launch(executable_path=chromium, args=["--disable-gpu", "--disable-quic"])


@pytest.fixture
def cluster(tmp_path):
    real = RealCluster(tmp_path)
    yield real
    ended(real)

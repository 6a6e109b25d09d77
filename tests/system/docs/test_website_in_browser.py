"""The built site in Chromium: its search, its copy button and its tables."""

import shutil
import threading
from collections.abc import Iterator
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer

import pytest

from swarmtui.lab.script import SCENES
from tests.system.docs.website import ROOT, build_site

pytestmark = pytest.mark.release

RESULTS_READ = 3
# What a reader types, and the start of an address that must be among the first results.
QUERIES = {
    "simulate a network split": "how-do-i/#cause",
    "getting started": "how-do-i/#getting-started",
    "how to stop the cluster": "how-do-i/#stop",
    "do I need docker": "how-do-i/#know-whether-i-need",
    "how does leader election work": "how-do-i/#understand",
    "see the logs of one service": "how-do-i/#see-the-logs",
    "wait for the database before starting the app": "how-do-i/#wait",
    "upgrade": "guides/upgrading/",
    "my raft test fails": "how-do-i/#debug",
    "restarting containers": "how-do-i/#",
    "migrattions": "guides/compose-projects/#run-migrations",
    "reset postgres": "how-do-i/#reset",
    "quorum": "guides/swarm-runbooks/#a-lost-quorum",
    "what is a term": "reference/glossary/#term",
    "slot": "reference/glossary/#slot",
    "two checkouts": "guides/checkouts/",
    "how to run two checkouts": "guides/checkouts/",
    "git worktree": "guides/checkouts/",
    "drain node": "guides/placement/#drain",
    "How do I drain a node?": "guides/placement/#drain",
    "lost quorum": "guides/swarm-runbooks/#a-lost-quorum",
    "how to restore a backup": "guides/operations/#backup",
    "rotate a secret": "guides/secrets/#change",
    "port already in use": "guides/troubleshooting/#",
    "health check": "reference/services/#health-checks",
    "run migrations": "guides/compose-projects/#run-migrations",
    "roll back an update": "guides/compose-projects/#rolling-back",
    "github actions": "guides/compose-projects/#run-it-in-ci",
    "memory limit": "guides/placement/#",
    "exit codes": "reference/commands/#exit-codes",
    "how do I share my screen": "guides/teaching/#share-your-screen",
    "environment variables": "reference/",
    "uninstall": "getting-started/installation/",
    "pytest": "reference/testing/",
    "cron": "reference/scheduling/#",
    "distributed lock": "guides/python/#",
    "reset database": "how-do-i/#reset",
    "see the logs": "how-do-i/#see-the-logs",
    "stop everything": "how-do-i/#stop",
    "hot reload": "how-do-i/#hot-reload",
    "attach debugger": "how-do-i/#attach",
    "start on boot": "guides/your-machine/#start",
    "production ready": "guides/swarm-deploy/#is-swarmtui",
    "shell into container": "how-do-i/#open-a-shell",
    "env file": "how-do-i/#use-an-env-file",
    "wait for database": "how-do-i/#wait",
    "container keeps restarting": "how-do-i/#fix",
    "undo a deploy": "how-do-i/#undo",
    "zero downtime": "how-do-i/#update",
    "private registry login": "how-do-i/#pull",
    "where is my data": "guides/operations/#where",
    "back up a volume": "guides/",
    "two projects at once": "how-do-i/#run-two",
    "works on Windows": "how-do-i/#run-it-on-windows",
    "Apple silicon": "getting-started/installation/",
    "podman": "getting-started/installation/",
    "https locally": "guides/your-machine/#serve",
    "free disk space": "guides/your-machine/#free",
    "database password": "guides/secrets/#give",
    "add another server": "guides/swarm-runbooks/#add",
    "copy text": "how-do-i/#copy",
    "slow network": "how-do-i/#test-a-slow",
    "split brain": "how-do-i/#cause",
    "leader election": "how-do-i/#watch",
    "vs code": "how-do-i/#attach",
    "systemd": "guides/your-machine/#start",
    "ssl certificate": "guides/your-machine/#serve",
    "delete old images": "how-do-i/#free",
    "reboot a machine": "how-do-i/#reboot",
    "replace a manager": "how-do-i/#replace",
    "alerts": "how-do-i/#get-alerts",
    "dark theme": "how-do-i/#change",
    "record a session": "how-do-i/#record",
    "scale a service": "how-do-i/#scale",
    "restart a service": "how-do-i/#restart",
    "rebuild an image": "how-do-i/#rebuild",
    "list running containers": "how-do-i/#list",
    "run a command once": "how-do-i/#run-a-command",
    "write my own raft": "guides/own-raft/",
    "grade homework": "how-do-i/#grade",
    "what's new": "how-do-i/#see-whats-new",
    "add latency between two services": "how-do-i/#cut-or-delay",
    "start a cluster from a python script": "how-do-i/#start-a-temporary",
    "crash a worker during a test": "how-do-i/#crash",
    "how does log compaction work": "internals/raft/#snapshots",
    "show raft in a lecture without installing anything": "how-do-i/#show-raft",
    "run in the background": "how-do-i/#keep-a-project",
    "how do services find each other?": "how-do-i/#let-services",
    "follow logs of one container": "how-do-i/#see-the-logs",
    "change election timeout": "how-do-i/#change-the-election",
    "why can't a leader commit entries from an earlier term?": "how-do-i/#know-why-a-leader",
}
# The words in tables whose letters lie on several lines.
BROKEN_NAMES = """() => {
  const broken = [];
  const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  for (let text; (text = texts.nextNode()); ) {
    if (!text.parentElement.closest("table code")) continue;
    for (const word of text.data.matchAll(/\\S+/g)) {
      const range = new Range();
      range.setStart(text, word.index);
      range.setEnd(text, word.index + word[0].length);
      if (new Set([...range.getClientRects()].map(box => box.top)).size > 1) broken.push(word[0]);
    }
  }
  return broken;
}"""


class QuietHandler(SimpleHTTPRequestHandler):
    def log_message(self, *_: object) -> None:
        pass


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    pytest.importorskip("zensical", reason="not installed: zensical")
    build = tmp_path_factory.mktemp("site")
    assert build_site(ROOT, build) == 0
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(QuietHandler, directory=build / "html")) as server:
        threading.Thread(target=server.serve_forever).start()
        yield f"http://127.0.0.1:{server.server_port}/"
        server.shutdown()


@pytest.fixture(scope="module")
def page(site: str):
    api = pytest.importorskip("playwright.sync_api", reason="not installed: playwright")
    chromium = shutil.which("chromium") or pytest.skip("not installed: chromium")
    with api.sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=chromium, args=["--disable-gpu", "--disable-quic"])
        yield browser.new_context(base_url=site, permissions=["clipboard-read", "clipboard-write"]).new_page()


@pytest.mark.parametrize(("query", "address"), QUERIES.items())
def test_the_search_finds_the_passage(page, query: str, address: str) -> None:
    page.goto("")
    page.locator(".md-search__button").click()
    page.get_by_placeholder("Search").fill(query)
    results = page.locator("dialog.search li a")
    results.first.wait_for()
    found = results.evaluate_all("links => links.map(link => link.pathname.slice(1) + link.hash)")
    assert any(result.startswith(address) for result in found[:RESULTS_READ]), found


def test_the_search_works_with_keys_alone(page) -> None:
    page.goto("guides/checkouts/")
    page.keyboard.press("/")
    page.keyboard.type("<b>drain</b> node")
    page.locator("dialog.search li a").first.wait_for()
    page.keyboard.press("ArrowDown")
    page.keyboard.press("Enter")
    page.wait_for_url("**/guides/placement/#drain*")


def test_the_search_finds_no_page_for_contributors(page) -> None:
    page.goto("")
    index = page.request.get("search.json").json()
    pages = {item["location"].partition("#")[0] for item in index["items"]}
    others = {name for name in pages if name.startswith(("source/", "internals/"))}
    assert others == {"source/CHANGELOG.md/", "internals/performance/", "internals/raft/"}


def test_a_phone_shows_whole_reports_and_opens_pictures(page) -> None:
    phone = page.context.new_page()
    phone.set_viewport_size({"width": 375, "height": 700})
    phone.goto("guides/own-raft/")
    report = phone.locator("code", has_text="VIOLATION").first
    assert report.evaluate("code => code.scrollWidth <= code.clientWidth")
    phone.locator("article img").first.click()
    phone.wait_for_url("**/*.png")

    phone.goto("")
    phone.locator("label[for=__search]").click()
    phone.get_by_placeholder("Search").fill("install")
    phone.locator("dialog.search li a").first.wait_for()
    phone.close()


def test_the_copy_button_copies_neither_prompts_nor_output(page) -> None:
    page.goto("guides/checkouts/")
    page.get_by_title("Copy to clipboard").first.click()
    copied = page.evaluate("navigator.clipboard.readText()").splitlines()
    assert copied[0].startswith("git worktree add")
    assert copied[-1] == "swarmtui up -d --free-ports"


@pytest.mark.parametrize("address", ["reference/services/", "reference/commands/", "guides/checkouts/"])
def test_no_table_breaks_a_name(page, address: str) -> None:
    page.goto(address)
    assert page.evaluate(BROKEN_NAMES) == []


@pytest.mark.parametrize(
    ("address", "text"), [("getting-started/concepts/", "leads term 2"), ("guides/lab/", "n5 cannot win")]
)
def test_a_visitor_steps_through_an_embedded_scene(page, address: str, text: str) -> None:
    page.goto(address)
    page.locator("iframe.scene").last.scroll_into_view_if_needed()
    scene = page.locator("iframe.scene").last.content_frame
    scene.locator("#screen span").first.wait_for()
    scene.locator("#forward").press("End")
    assert text in scene.locator("#screen").inner_text()


@pytest.mark.parametrize("name", SCENES)
def test_the_labs_guide_plays_every_scene(page, name: str) -> None:
    page.goto("guides/lab/")
    page.locator("table").get_by_role("link", name=name).click()
    page.locator("#screen").get_by_text("SIMULATED").wait_for()

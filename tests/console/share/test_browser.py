"""`--share` from the command line to Chromium. Screenshots are left in each test's temporary directory."""

import shutil

import pytest

from tests.console.share.browsers import DEVICES, MARKUP
from tests.console.share.urls import shared_url
from tests.console.share.viewer import changes_until, request
from tests.console.support.real_terminal import on_terminal
from tests.console.support.recordings import RECORDING
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.slow, pytest.mark.cluster]

IS_NOTICE_IN_VIEW = """() => {
    const { left, right, top, bottom } = document.getElementById("notice").getBoundingClientRect();
    const { offsetLeft: x, offsetTop: y, width, height } = visualViewport;
    return left >= x - 1 && right <= x + width + 1 && top >= y && bottom <= y + height;
}"""
ROW_ENDS = "[...document.querySelectorAll('#screen div')].map(row => row.lastChild.getBoundingClientRect().right)"


def test_browsers_follow_the_console(cluster, browser, tmp_path):
    (cluster.directory / "Procfile").write_text(f"idle: echo '{MARKUP} 日本語'; sleep 1000\n")
    cluster.run("up", "-d")

    def wait_for_text(text):
        def is_shown():
            terminal.read()  # the console blocks if its terminal is not read
            return text in page.inner_text("body")

        wait_for(is_shown, f"{text!r} in the browser")

    with on_terminal(cluster, "console --share", 120, 36, SHELL="/bin/sh") as terminal:
        url, requested = shared_url(terminal), set()
        for viewers, (name, device) in enumerate(DEVICES.items(), 1):
            page = browser.new_page(**device)
            page.on("request", lambda sent: requested.add(sent.url))
            page.goto(url)
            wait_for_text(MARKUP)
            wait_for_text(f"SHARED {viewers}")
            page.keyboard.press("q")
            page.screenshot(path=tmp_path / f"{name}.png")
            assert page.locator("#screen :not(div, span)").count() == 0
            assert page.evaluate(ROW_ENDS) == pytest.approx([device["viewport"]["width"]] * 36, abs=4)
        assert page.get_by_text("Tap the screen").is_visible()
        page.click("#viewport")
        assert page.locator("#viewport").bounding_box()["width"] > 900
        assert requested == {url, f"{url}/events"}

        with request(f"{url}/events") as stream:
            terminal.type("E", "exit returns to the console")
            terminal.type("echo private$((6 * 7))\r", "private42")
            terminal.type("exit\r", "SHARED 3")
            terminal.type("d", "with 1 of 1 votes")
            assert "private42" not in str(changes_until(stream, "with 1 of 1 votes"))

        terminal.type("\x0f", "HIDDEN")
        wait_for_text("has hidden the screen")
        assert page.inner_text("#screen") == ""
        terminal.type("\x0f", "SHARED")
        wait_for_text("with 1 of 1 votes")
    page.get_by_text("has stopped sharing").wait_for()
    page.evaluate("scrollTo(400, 0)")
    page.screenshot(path=tmp_path / "stopped.png")
    wait_for(lambda: page.evaluate(IS_NOTICE_IN_VIEW), "the notice in the zoomed view")
    assert float(page.evaluate("getComputedStyle(document.getElementById('viewport')).opacity")) < 0.5


@pytest.mark.parametrize(
    ("command", "text"), [("replay old.rec", "REPLAY"), ("lesson run 2", "n3"), ("lab", "SIMULATED")]
)
def test_other_screens_are_shared(cluster, command, text):
    shutil.copy(RECORDING, cluster.directory / "old.rec")
    with (
        on_terminal(cluster, f"{command} --share-address localhost", 80, 24) as terminal,
        request(f"{shared_url(terminal)}/events") as stream,
    ):
        terminal.type("", "SHARED 1", text)
        assert changes_until(stream, text)[-1]["height"] == 24
        terminal.type("\x0f", "HIDDEN")
        assert changes_until(stream, "has hidden")[-1]["height"] == 0

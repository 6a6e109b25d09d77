"""Saved pages in Chromium, opened as files."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from swarmtui.cli.main import main
from tests.console.share.browsers import DEVICES, MARKUP
from tests.console.support.recordings import RECORDING
from tests.support.waiting import wait_for

ALL_TEXT = """() => {
    const slider = document.getElementById("slider");
    const texts = new Set();
    for (let step = 0; step <= slider.max; step++) {
        slider.value = step;
        slider.dispatchEvent(new Event("input"));
        for (const row of document.querySelectorAll("#screen div, #words p")) texts.add(row.textContent);
    }
    return [...texts].join("\\n");
}"""
UNPACKED = "async () => JSON.stringify(await unpack())"


def opened(browser, path, device="desktop", address=""):
    page = browser.new_page(**DEVICES[device])
    page.goto(path.as_uri() + address)
    page.locator("#screen span").first.wait_for()
    return page


def swipe_left(page) -> None:
    session = page.context.new_cdp_session(page)
    for kind, points in (("touchStart", [300]), ("touchMove", [200]), ("touchMove", [100]), ("touchEnd", [])):
        session.send("Input.dispatchTouchEvent", {"type": kind, "touchPoints": [{"x": x, "y": 400} for x in points]})


@pytest.mark.slow
def test_a_reader_steps_links_and_saves_a_picture_and_text_stays_text(browser, tmp_path):
    script = tmp_path / "<img src=x>.lab"
    script.write_text(f"# </script>{MARKUP}\nrule vote-once\n# Two stand.\ntimeout n1\ntimeout n3\n# End.\nsettle\n")
    path = tmp_path / "run.html"
    assert main(["lab", str(script), "--save", str(path)]) == 0

    page = opened(browser, path)
    assert page.title() == "<img src=x>"
    assert MARKUP in page.inner_text("#screen")
    assert page.locator("img").count() == 0
    size = page.locator("#viewport").bounding_box()
    page.click("#viewport")
    assert page.locator("#viewport").bounding_box() == size
    page.keyboard.press("PageDown")
    assert "Two stand." in page.inner_text("#screen")
    page.keyboard.press("o")
    page.keyboard.press("ArrowRight")
    assert page.get_attribute("#link", "href") == "#step=3&rule=off"
    with page.expect_download() as download:
        page.press("#picture", "Enter")
    assert download.value.path().read_bytes().startswith(b"\x89PNG")

    phone = opened(browser, path, "phone", "#step=3&rule=off")
    assert "vote-once OFF" in phone.inner_text("#screen")
    assert phone.locator("#sentences").bounding_box()["width"] > 300
    assert phone.evaluate("document.documentElement.scrollWidth") == 390
    swipe_left(phone)
    wait_for(lambda: phone.inner_text("#link").startswith("4/"), "the next step")

    phone = opened(browser, path, "phone")  # after a fast swipe, Chromium takes a tap only to stop the scrolling
    phone.tap("#viewport")
    wait_for(lambda: phone.locator("#viewport").bounding_box()["width"] > 390, "the zoom")


@pytest.mark.slow
@pytest.mark.cluster
def test_a_recordings_page_has_only_the_named_values_and_no_error(cluster, browser):
    directory = cluster.directory
    (directory / "Procfile").write_text("idle: echo private-output; sleep 1000\n")
    cluster.run("up", "-d")
    values = {"colour": "purple", "note": "<img src=x>", "db_password": "private-value"}
    with ThreadPoolExecutor() as pool:
        recording = pool.submit(cluster.run, "record", "--for", "4s", "run.rec")
        wait_for((directory / "run.rec").exists, "the recording")
        cluster.run("service", "create", "--detach", "--name", "broken", "--", "/private-program")
        while not recording.done():
            for key, value in values.items():
                cluster.run("kv", "put", key, value)
        recording.result()
    assert "private-program" in cluster.run("replay", "run.rec", "--events").stdout
    cluster.run("replay", "run.rec", "--save", "run.html", "--show-key", "note")

    page = opened(browser, directory / "run.html")
    text = page.evaluate(ALL_TEXT)
    assert "put colour = purple" in text
    assert "put note = <img src=x>" in text
    assert "put db_password = <hidden>" in text
    assert "private-" not in page.evaluate(UNPACKED) + text + page.content()
    assert page.locator("img").count() == 0


def test_a_recording_without_steps_gets_no_page(tmp_path, capsys):
    assert main(["replay", str(RECORDING), "--save", str(tmp_path / "run.html")]) == 1
    assert "has no Raft steps" in capsys.readouterr().err
    assert not (tmp_path / "run.html").exists()

"""Tests saving the screen as SVG and as text."""

from xml.etree import ElementTree

from swarmtui.console.terminal.screen_files import unused_paths


def test_a_key_saves_the_screen_as_svg_and_text_and_overwrites_nothing(ui, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "mine").write_text("kept")

    async def scene(app, cluster, pilot):
        await pilot.press("ctrl+s", "ctrl+s")
        app.action_save("mine")
        await pilot.pause()
        assert "cannot write mine: File exists" in [told.message for told in app._notifications]

    ui(scene)
    texts, pictures = list(tmp_path.glob("demo-*.txt")), list(tmp_path.glob("demo-*.svg"))
    assert len(texts) == len(pictures) == 2
    lines = texts[0].read_text().splitlines()
    assert len(lines) == 24
    assert "HEALTHY" in lines[0]
    drawn = "".join(ElementTree.parse(pictures[0]).getroot().itertext())
    assert "HEALTHY" in drawn
    assert "font-family: monospace;" in drawn
    assert "https:" not in drawn
    assert (tmp_path / "mine").read_text() == "kept"


def test_a_file_name_that_cannot_be_checked_counts_as_free():
    assert len(unused_paths("x" * 300, 0.0)) == 2  # an unreadable directory fails in the same way

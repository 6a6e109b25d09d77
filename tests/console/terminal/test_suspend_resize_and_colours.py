"""Tests common terminal habits (Ctrl-C, `fg`, resizing, progress bars) and the colours of services."""

import attrs
import platformdirs
import pytest
from textual.driver import Driver

from swarmtui.console.model.output_buffer import OutputBuffer
from swarmtui.console.model.services import ServiceState
from swarmtui.console.panes.bars.badge import health_badge
from swarmtui.health.problems import HealthFacts, find_problems
from swarmtui.health.troubles import Trouble, TroubleKind
from swarmtui.wire.task_calls import OutputLine, OutputLines
from tests.console.support.driver import press, resize, wait_for_text
from tests.console.support.scenes import scripted


def test_a_service_has_one_colour_in_badge_and_row(ui):
    async def scene(app, cluster, pilot):
        await pilot.press("2")
        await pilot.pause()
        view, pane = app.view(), app.main_screen.panes[2]
        cases = [(state, None) for state in ServiceState if state is not ServiceState.IN_TROUBLE]
        states = dict.fromkeys(TroubleKind, ServiceState.IN_TROUBLE) | {TroubleKind.TASK_PAUSED: ServiceState.PAUSED}
        cases += [(state, Trouble("agent", kind, "why", "")) for kind, state in states.items()]
        for state, trouble in cases:
            for running in (0, 1):
                service = attrs.evolve(
                    view.snapshot.services[0], state=state, trouble=trouble, running=running, wanted=2, text="why"
                )
                facts = HealthFacts(
                    quorum=view.snapshot.quorum, replicas=[service.replicas], troubles=[trouble] if trouble else []
                )
                snapshot = attrs.evolve(view.snapshot, services=(service,), problems=find_problems(facts))
                pane.view = view
                pane.load(attrs.evolve(view, snapshot=snapshot))
                (in_row,) = (ink for text, ink in pane.row(0, 120) if "why" in text)
                assert health_badge(snapshot)[1] == f"{in_row}-fill", state

    ui(scene)


def test_ctrl_c_cancels_the_input_line_and_fg_repaints_everything(ui):
    async def scene(app, cluster, pilot):
        await pilot.press("slash", "x", "ctrl+c")
        assert not app.main_screen.command_line.display
        assert not app.main_screen.current_list.filter
        painted = []
        app.screen_diff.strip_unchanged = lambda update: painted.append(type(update).__name__)
        app.post_message(Driver.SignalResume())
        await pilot.pause()
        await pilot.pause()
        assert "LayoutUpdate" in painted

    ui(scene)


@pytest.mark.parametrize(("printed", "shown"), [("10%\r50%\r\x1b[32m100%", "100%"), ("a\tb\r", "a    b")])
def test_a_progress_bar_shows_its_final_state(printed, shown):
    book = OutputBuffer()
    book.add(OutputLines(task_id="t", lines=(OutputLine(time=1.0, stream="stdout", text=printed),)))
    assert book.rows[0].text == shown


@pytest.mark.slow
def test_stopping_a_service_opens_a_confirmation_that_stays_centred(ui):
    async def scene(app, cluster, pilot):
        await pilot.press("v", "end", "S")
        assert "R starts it again" in await wait_for_text(app, pilot, "web: 5 of 5 running becomes 0")
        await resize(pilot, 140, 40)
        await wait_for_text(app, pilot, "Stop web?")
        assert app.screen.query_one(".dialog").region.center == pytest.approx((70, 20), abs=1)

    ui(scene)


@pytest.mark.slow
@pytest.mark.parametrize(("key", "should_stop"), [("s", True), ("ctrl+c", True), ("q", False)])
def test_ctrl_c_offers_to_stop_the_project_only_in_the_console_of_up(ui, key, should_stop):
    async def scene(app, cluster, pilot):
        assert "Stop it (s)" not in await press(app, pilot, "ctrl+c")
        app.offers_stop = True
        assert "Leave it running (q)" in await press(app, pilot, "ctrl+c")
        await press(app, pilot, "escape")
        assert app.return_value is None
        assert "Stop it (s)" in await press(app, pilot, "?", "ctrl+c")
        await pilot.press(key)
        assert (app.return_value, app.should_stop) == (0, should_stop)

    ui(scene)


@pytest.mark.slow
def test_the_names_of_k9s_open_panes_and_enter_explains_an_entry(ui):
    async def scene(app, cluster, pilot):
        await press(app, pilot, *":svc", "enter")
        assert app.main_screen.current_pane is app.main_screen.service_list
        await press(app, pilot, *":no", "enter")
        assert app.main_screen.current_pane is app.main_screen.nodes
        await press(app, pilot, "1")
        assert f"entry {cluster.leader.last}" in await press(app, pilot, "enter")
        assert not cluster.ran

    ui(scene)


@pytest.mark.parametrize(
    ("colours", "theme"), [("0;15", "light"), ("0;default;7", "light"), ("15;0", "dark"), ("x", "dark")]
)
def test_the_theme_suits_the_terminal_until_one_is_chosen(monkeypatch, colours, theme):
    monkeypatch.setenv("COLORFGBG", colours)
    app, _ = scripted()
    app.theme_switcher.apply_initial_theme()
    assert app.theme == theme
    choice = platformdirs.user_state_path("swarmtui", ensure_exists=True) / "theme"
    choice.write_text("paper")
    app.theme_switcher.apply_initial_theme()
    assert app.theme == "paper"

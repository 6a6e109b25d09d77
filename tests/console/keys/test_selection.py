"""A key acts on the visible selection or on nothing, never on another object."""

import attrs
import pytest

from swarmtui.commands.framework.effects import PredictedEffect
from swarmtui.console.keys.commands import KeyTarget, confirmation_for, invocation_for
from swarmtui.console.modals.confirm import Confirm
from swarmtui.console.modals.text import TextPage
from swarmtui.console.modals.why import WhyPage
from swarmtui.console.panes.base.line_widget import LineWidget
from swarmtui.console.panes.nodes.node_selection import Item
from swarmtui.interpreter.answer import Answer
from swarmtui.objects.states import TaskState
from tests.console.support.driver import resize, settle, shown, until, wait_for_dialog


def add_service(cluster, name: str) -> None:
    """Create a service, as another client would."""
    model = cluster.services[1]
    new = attrs.evolve(model, id=f"{name}id", spec=attrs.evolve(model.spec, name=name))
    cluster.services = (*cluster.services, new)
    cluster.emit_records()


def test_the_selection_stays_on_its_service_when_another_is_added(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("2", "down", "down")
        assert app.main_screen.target.name == "ticker"
        add_service(cluster, "api")
        await settle(app, pilot)
        assert app.main_screen.target.name == "ticker"
        assert app.main_screen.service_list.cursor == 3

    ui(scene)


@pytest.mark.slow
def test_a_key_is_ignored_if_the_selected_service_has_disappeared(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("2", "down")
        cluster.services = tuple(service for service in cluster.services if service.name != "flaky")
        cluster.emit_records(reset=True)
        await settle(app, pilot)
        assert "↑ ↓ select" in " ".join(shown(app).split())
        await pilot.press("K")
        await settle(app, pilot)
        assert cluster.ran == []
        assert [note.message for note in app._notifications] == [
            "key ignored: the selection no longer exists; select with ↑ ↓"
        ]
        await pilot.press("down", "K")
        await wait_for_dialog(app, pilot, Confirm)

    ui(scene, toasts=True)


def test_keys_in_the_output_pane_act_on_the_followed_service(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("2", "end", "l")
        await settle(app, pilot)
        await pilot.press("R")
        await settle(app, pilot)
        assert cluster.ran == [("restart", "web")]

    ui(scene)


@pytest.mark.slow
def test_change_keys_do_nothing_without_a_selection(ui) -> None:
    async def scene(app, cluster, pilot):
        for pane in ("1", "5"):
            await pilot.press(pane, "K", "down", "K", "X", "l")
            await settle(app, pilot)
            assert cluster.ran == []
            assert not app.screen.is_modal
            assert shown(app).splitlines()[-1].split()[:2] == ["0", "nodes"]
            assert "e explain" in shown(app)
            await pilot.press("enter")
            assert isinstance(app.screen, WhyPage)
            await pilot.press("escape")
        await pilot.press("0", "K")
        await settle(app, pilot)
        assert cluster.ran == [("kill", "n1")]

    ui(scene)


@pytest.mark.slow
def test_kills_with_arrows_between_them_hit_different_nodes(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("right", "K", "right", "right", "K")
        await settle(app, pilot)
        assert cluster.ran == [("kill", "n2"), ("kill", "n4")]

    ui(scene)


def highlighted_titles(app) -> list[str]:
    """Return the highlighted titles, which mark where keys act."""
    lines = [line for widget in app.main_screen.query(LineWidget) if widget.display for line in widget._lines]
    return [text.strip() for line in lines for text, ink in line if ink == "title-focus"]


def test_notifications_are_converted_in_ascii_mode(ui) -> None:
    async def scene(app, cluster, pilot):
        app.main_screen.nodes._selection.choose(Item("n9"))  # a node that no longer exists
        app.paint()
        await pilot.press("K")
        await settle(app, pilot)
        assert [note.message for note in app._notifications] == [
            "key ignored: the selection no longer exists; select with ^ v"
        ]

    ui(scene, ascii_only=True, toasts=True)


@pytest.mark.slow
def test_exactly_one_title_is_highlighted_whatever_has_the_focus(ui) -> None:
    async def scene(app, cluster, pilot):
        for size in ((80, 24), (160, 48)):
            await resize(pilot, *size)
            for key in ("0", "1", "2", "3", "4", "5", "tab", "tab", "escape", "colon", "escape"):
                await pilot.press(key)
                await settle(app, pilot)
                assert len(highlighted_titles(app)) == 1, (size, key, highlighted_titles(app))
            app.main_screen.set_focus(None)  # as when the terminal loses the focus
            await settle(app, pilot)
            assert highlighted_titles(app)
        await pilot.press("0")
        await settle(app, pilot)
        assert highlighted_titles(app) == ["▸ n1"]

    ui(scene)


@pytest.mark.slow
def test_esc_leaves_the_target_as_it_is(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("2", "end")
        for _ in range(3):
            await pilot.press("escape")
            assert app.main_screen.target == KeyTarget("service", "web", "webid")
        await pilot.press("0", "slash", "x", "escape")
        await settle(app, pilot)
        assert app.main_screen.target.kind == "node"

    ui(scene)


@pytest.mark.slow
def test_a_held_view_asks_before_it_kills_what_it_shows(ui) -> None:
    async def scene(app, cluster, pilot):
        await pilot.press("right", "right", "right", "space")
        cluster.apply_command("pause", "n4")
        await pilot.press("K")
        await wait_for_dialog(app, pilot, Confirm)
        assert app.screen.question.lines[1] == "n4 is now PAUSED."
        await pilot.press("n")
        await settle(app, pilot)
        assert cluster.ran == []
        assert "HELD" in shown(app)
        await pilot.press("K", "y")
        await settle(app, pilot)
        assert cluster.ran == [("kill", "n4")]
        assert "HELD" not in shown(app)
        assert "✗ KILLED" in shown(app)

    ui(scene)


@pytest.mark.slow
def test_a_confirmation_is_repeated_if_the_risk_has_changed(ui) -> None:
    """The first question is only about ticker's last task. Two managers die while it is open."""

    async def scene(app, cluster, pilot):
        cluster.place("ticker", 1, "n3", cluster.now)
        cluster.tasks = {
            id: task for id, task in cluster.tasks.items() if task.service_name != "ticker" or "n3" in task.node_id
        }
        cluster.emit_records(reset=True)
        await pilot.press("right", "right", "K")
        await wait_for_dialog(app, pilot, Confirm)
        assert not any("Quorum" in line for line in app.screen.question.lines)
        cluster.apply_command("kill", "n4")
        cluster.apply_command("kill", "n5")
        await pilot.press("y")
        await until(
            app, pilot, lambda: any("Quorum" in line for line in getattr(app.screen, "question", Confirm).lines)
        )
        await pilot.press("n")
        await settle(app, pilot)
        assert cluster.ran == []

    ui(scene)


@pytest.mark.slow
def test_a_read_only_console_refuses_typed_changes_and_runs_reads(ui) -> None:
    async def scene(app, cluster, pilot):
        cluster.answers["ps"] = Answer(0, ("one", "two"))
        await pilot.press("colon")
        await settle(app, pilot)
        assert "read-only" in shown(app)
        await pilot.press(*"kill n1", "enter")
        await settle(app, pilot)
        assert app._notifications
        assert all("read-only: kill changes the cluster" in note.message for note in app._notifications)
        assert cluster.ran == []
        await pilot.press("colon", *"ps", "enter")
        await wait_for_dialog(app, pilot, TextPage)

    ui(scene, watch=True, toasts=True)


def test_a_name_shared_by_a_node_and_a_service_gets_a_prefix(observed) -> None:
    add_service(observed.cluster, "n1")
    snapshot = observed.snapshot()
    assert invocation_for("kill", KeyTarget("service", "n1", "n1id"), snapshot).words == ("kill", "service/n1")
    assert invocation_for("kill", KeyTarget("node", "n1"), snapshot).words == ("kill", "node/n1")
    assert invocation_for("kill", KeyTarget("service", "web", "webid"), snapshot).words == ("kill", "web")


def test_a_key_on_an_exited_task_does_not_hit_its_replacement(observed) -> None:
    flaky = next(task for task in observed.cluster.tasks.values() if task.service_name == "flaky")
    observed.cluster.change(flaky, TaskState.FAILED, "task: non-zero exit (1)")
    observed.cluster.place("flaky", 1, "n3", observed.now)
    observed.cluster.emit_records()
    refused = invocation_for("kill", KeyTarget("task", "flaky.1", flaky.id), observed.snapshot())
    assert refused.reason == "this attempt of flaky.1 has exited; select the current one in Tasks (3)"


def test_a_harmless_effect_has_no_question(observed) -> None:
    order = invocation_for("kill", KeyTarget("node", "n4"), observed.snapshot())
    assert confirmation_for(order, PredictedEffect(), observed.snapshot()) is None


def test_the_key_bar_names_the_automatically_selected_leader(ui) -> None:

    async def scene(app, cluster, pilot):
        selection = app.main_screen.nodes._selection
        selection.item, selection._awaits_leader = Item("n4"), True
        app.paint()
        assert "K kill n1" in " ".join(shown(app).split())
        assert "┏━ ▸ n1 " in shown(app)

    ui(scene)

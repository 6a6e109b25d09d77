"""Fixtures for the console's tests: a scripted cluster with a model, and the application on such a cluster."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

import pytest
from textual.css.model import RuleSet
from textual.css.stylesheet import Stylesheet

from swarmtui.console.actions import story_choice
from swarmtui.console.stories.catalogue import Replay
from swarmtui.console.stories.story import Kind, Phase, Step, Story
from tests.console.support.observed import Observed
from tests.console.support.scenes import scripted


@pytest.fixture(autouse=True)
def _calm_terminal(monkeypatch: pytest.MonkeyPatch, tmp_path: Any) -> None:
    """Turn off animations and give each test its own settings and state."""
    monkeypatch.setenv("TEXTUAL_ANIMATIONS", "none")
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))


_parsed_css: dict[tuple[Any, ...], list[RuleSet]] = {}


@pytest.fixture(autouse=True)
def _css_parsed_once(monkeypatch: pytest.MonkeyPatch) -> None:
    """Share parsed CSS between applications. Textual parses it for each one, and these tests create hundreds."""
    parse = Stylesheet._parse_rules

    def cached(sheet: Stylesheet, *source: Any, **options: Any) -> list[RuleSet]:
        key = (*source, *options.items(), *sheet._variables.items())
        if key not in _parsed_css:
            _parsed_css[key] = parse(sheet, *source, **options)
        return _parsed_css[key]

    monkeypatch.setattr(Stylesheet, "_parse_rules", cached)


@pytest.fixture
def observed() -> Observed:
    return Observed()


@pytest.fixture
def ui() -> Callable[..., Any]:
    """Return a function that runs `scene(app, cluster, pilot)` with the application on a scripted cluster."""

    def run(
        scene: Callable[..., Awaitable[None]], size: tuple[int, int] = (80, 24), *, toasts: bool = False, **options: Any
    ) -> None:
        app, cluster = scripted(**options)

        async def perform() -> None:
            async with app.run_test(size=size, notifications=toasts) as pilot:
                await cluster.wait_until_started()
                cluster.open()
                cluster.step(0.5)
                app.paint()
                await pilot.pause()
                await scene(app, cluster, pilot)

        asyncio.run(perform())

    return run


@pytest.fixture
def scripted_story(monkeypatch):
    """Make `I` play a story of three steps. The scripted cluster reports too little for a real one."""

    def replay(context, page_entry=0):
        now = context.state.now()
        steps = tuple(Step(Phase.FAULT, f"sentence {number}", now - 3 + number) for number in (1, 2, 3))
        return Replay(story=Story(Kind.FAULT, "n1 killed", steps))

    monkeypatch.setattr(story_choice, "selection_or_last_change", replay)

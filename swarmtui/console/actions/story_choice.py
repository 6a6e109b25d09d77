"""Decides what `i`, `I` and `d` replay."""

from collections.abc import Iterator
from contextlib import contextmanager

from swarmtui.console.actions.context import KeyContext
from swarmtui.console.explaining import list_subjects
from swarmtui.console.stories.catalogue import (
    NoReplay,
    Replay,
    banner_replay,
    election_replay,
    entry_replay,
    own_replay,
)
from swarmtui.console.stories.reports import Reports
from swarmtui.objects.events import Event, EventKind


@contextmanager
def _reporting_bugs() -> Iterator[None]:
    """Turn a bug into a message, because reports can be incomplete in any way and the console must go on."""
    try:
        yield
    except NoReplay:
        raise
    except Exception as error:
        raise NoReplay(f"internal error: {type(error).__name__}: {error}; this cannot be replayed") from error


@_reporting_bugs()
def last_election(context: KeyContext) -> Replay:
    """Return the last election up to the moment shown. Raises NoReplay."""
    return election_replay(_reports(context))


@_reporting_bugs()
def selected_election(context: KeyContext) -> Replay:
    """Return the election of the selected event, or else the last one. Raises NoReplay."""
    subjects = list_subjects(context.screen, context.view())
    events = (subject for subject in subjects if isinstance(subject, Event) and subject.kind == EventKind.ELECTION)
    event = next(events, None)
    return election_replay(_reports(context), at=event.time if event else 0.0)


@_reporting_bugs()
def selection_or_last_change(context: KeyContext, page_entry: int = 0) -> Replay:
    """Return the replay of the selection, of this console's last change, or of the newest banner. Raises NoReplay.

    `page_entry` is the index of the entry that a lesson's page is about, which comes before the banner.
    """
    screen = context.screen
    reports = _reports(context)
    own = context.state.own_changes.latest(reports.snapshot.now)
    if screen.current_pane is screen.log_grid and screen.log_grid.chosen_row is not None:
        index, term = screen.log_grid.row_key(screen.log_grid.chosen_row)
        return entry_replay(index, reports, term)
    if screen.current_pane is screen.what_happened and (banner := screen.what_happened.chosen()):
        return banner_replay(banner, reports)
    if own is not None:
        return own_replay(own, reports)
    if page_entry:
        return entry_replay(page_entry, reports)
    banners = list(reports.snapshot.earlier_banners)
    if reports.snapshot.banner is not None:
        banners.append(reports.snapshot.banner)
    if not banners:
        raise NoReplay("nothing to replay yet: select a log entry, or make a change such as :kv put colour red")
    return banner_replay(banners[-1], reports)


def _reports(context: KeyContext) -> Reports:
    view = context.view()
    return Reports(view.snapshot, view.events, view.steps, view.step_position)

"""Decides which story a key plays."""

from collections.abc import Iterator
from contextlib import contextmanager

from swarmtui.console.actions.context import KeyContext
from swarmtui.console.stories.catalogue import NoStory, banner_story, election_story, entry_story, own_story
from swarmtui.console.stories.election_steps import undecided_term
from swarmtui.console.stories.reports import Reports
from swarmtui.console.stories.story import Story


@contextmanager
def _reporting_bugs() -> Iterator[None]:
    """Turn a bug into a message, because reports can be incomplete in any way and the console must go on."""
    try:
        yield
    except NoStory:
        raise
    except Exception as error:
        raise NoStory(f"internal error: {type(error).__name__}: {error}; this cannot be replayed") from error


@_reporting_bugs()
def last_election(context: KeyContext) -> Story:
    """Return the last election up to the moment shown. Raises NoStory."""
    reports = _reports(context)
    if context.state.held_view is None and (term := undecided_term(reports.events)):
        raise NoStory(f"term {term} has no winner yet" + context.hint("view.election", "; {} draws its election"))
    return election_story(reports)


@_reporting_bugs()
def selection_or_last_change(context: KeyContext, page_entry: int = 0) -> Story:
    """Return the story of the selection, of this console's last change, or of the newest banner. Raises NoStory.

    `page_entry` is the index of the entry that a lesson's page is about, which comes before the banner.
    """
    screen = context.screen
    reports = _reports(context)
    own = context.state.own_changes.latest(reports.snapshot.now)
    if screen.current_pane is screen.log_grid and screen.log_grid.chosen_row is not None:
        index, term = screen.log_grid.row_key(screen.log_grid.chosen_row)
        return entry_story(index, reports, term)
    if screen.current_pane is screen.what_happened and (banner := screen.what_happened.chosen()):
        return banner_story(banner, reports)
    if own is not None:
        return own_story(own, reports)
    if page_entry:
        return entry_story(page_entry, reports)
    banners = list(reports.snapshot.earlier_banners)
    if reports.snapshot.banner is not None:
        banners.append(reports.snapshot.banner)
    if not banners:
        raise NoStory("nothing to replay yet: select a log entry, or make a change such as :kv put colour red")
    return banner_story(banners[-1], reports)


def _reports(context: KeyContext) -> Reports:
    view = context.view()
    timeline = context.state.travel.timeline
    timeline.flush()
    return Reports(view.snapshot, view.log, view.events, timeline.marks_since)

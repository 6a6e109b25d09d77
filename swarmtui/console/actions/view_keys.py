"""Handles the keys that act on what the screen shows: sort a table, save the screen, and Esc."""

import os
from pathlib import Path

from swarmtui.console.actions.context import KeyContext
from swarmtui.console.model.key_values import KeyUsed
from swarmtui.console.terminal.screen_files import save_screen, unused_paths


def sort_current_list(context: KeyContext, step: int) -> None:
    pane = context.screen.current_list
    if pane.SORTS and pane.has_header:
        pane.sort_by_next_column(step)
    else:
        advice = context.hint("view.full", "; {} shows the services as a table")
        context.app.notify(f"only the tables of services and tasks can be sorted{advice}")


def save_screenshot(context: KeyContext, name: str) -> None:
    """Save the screen to `name`, or by default to an SVG file and a text file named after the cluster."""
    try:
        cluster_name = context.state.model.manifest.name
        paths = [Path(os.path.expanduser(name))] if name else unused_paths(cluster_name, context.view().now)
        for path in paths:
            save_screen(context.app, path)
    except OSError as error:
        context.app.notify(f"cannot write {error.filename or 'the file'}: {error.strerror}", severity="error")
    else:
        context.app.notify(f"saved {' and '.join(path.name for path in paths)} in {paths[0].absolute().parent}")


def handle_escape(context: KeyContext, *, keeps_chips: bool) -> None:
    """Close the first of: notification, replay, selection, search, filter, output, full screen, pane, chips, notice."""
    pane = context.screen.current_list
    screen = context.screen
    if context.app.has_notification:
        context.app.clear_notifications()
    elif context.state.story_player.frame is not None:
        context.state.story_player.close()
    elif (replay := context.state.step_replay) is not None and screen.facts.shows_messages:
        context.state.travel.return_to(replay.returns_to)
        if replay.has_opened_screen:
            screen.toggle_full_screen()
    elif screen.current_pane is screen.what_happened:
        screen.leave_what_happened()
    elif pane.has_selection:
        pane.clear_selection()
    elif pane.search is not None:
        pane.end_search()
    elif pane.filter:
        pane.set_filter("")
    elif screen.can_leave_output:
        screen.leave_output()
    elif screen.navigation.is_full:
        screen.toggle_full_screen()
    elif screen.is_log_replaced and screen.current_pane is screen.nodes:  # Esc never changes what K would kill
        screen.use_layout(screen.navigation.layout)
    elif context.state.live_snapshot().key_values is not None and not keeps_chips:
        context.state.observe(KeyUsed(""))
        context.app.run_worker(context.state.backend.follow_key(""), exit_on_error=False)
    else:
        screen.what_happened.dismiss()
    context.paint()

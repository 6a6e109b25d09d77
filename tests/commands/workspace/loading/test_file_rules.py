"""Which files a cluster keeps, and when a `run` would undo those of the latest `up`."""

from pathlib import Path

import pytest

from swarmtui.commands.workspace.loading.file_rules import files_to_keep, find_undone_files
from swarmtui.datadir.markers.given.record import KeptFiles, LatestUp

BASE = Path("/shop")
KEPT = KeptFiles(("compose.yaml",))
FROM_RUN = KeptFiles(("compose.yaml",), is_from_run=True)
OTHER = KeptFiles(("test.yaml",))
PLAIN = LatestUp(("compose.yaml",))
WITH_OVERRIDE = LatestUp(("compose.yaml", "dev.yaml"))
WITH_ENV_FILE = LatestUp(("compose.yaml",), ("staging.env",))


@pytest.mark.parametrize(
    ("kept", "read", "command", "is_replaced"),
    [
        (KEPT, OTHER, {}, False),
        (KEPT, OTHER, {"is_new": True, "for_run": True}, True),
        (KEPT, OTHER, {"names_defaults": True}, True),
        (KEPT, OTHER, {"names_defaults": True, "for_run": True}, False),
        (FROM_RUN, OTHER, {}, True),
        (FROM_RUN, OTHER, {"for_run": True}, False),
        (KeptFiles(("-",), "old text"), KeptFiles(("-",), "new text"), {}, True),
    ],
)
def test_a_cluster_keeps_the_files_of_its_first_up(kept, read, command, is_replaced):
    defaults = {"is_new": False, "for_run": False, "names_defaults": False}
    assert files_to_keep(kept, read, **defaults | command) == (read if is_replaced else kept)


@pytest.mark.parametrize(
    ("last", "run", "has_f_option", "files", "env_files"),
    [
        (PLAIN, PLAIN, False, [], []),
        (LatestUp(), PLAIN, False, [], []),
        (WITH_OVERRIDE, PLAIN, False, ["compose.yaml", "dev.yaml"], []),
        (WITH_OVERRIDE, PLAIN, True, [], []),
        (LatestUp(WITH_OVERRIDE.names, are_defaults=True), PLAIN, False, [], []),
        (WITH_ENV_FILE, PLAIN, False, [], ["staging.env"]),
        (WITH_ENV_FILE, PLAIN, True, [], ["staging.env"]),
        (WITH_ENV_FILE, LatestUp(PLAIN.names, ("test.env",)), False, [], []),
        (LatestUp(PLAIN.names, (".env",)), PLAIN, False, [], []),
    ],
)
def test_run_undoes_what_the_latest_up_has_named_unless_it_names_its_own(last, run, has_f_option, files, env_files):
    undone = find_undone_files(last, run, BASE, BASE / ".env", has_f_option=has_f_option)
    assert list(undone.files) == [BASE / name for name in files]
    assert list(undone.env_files) == [BASE / name for name in env_files]

"""`up` builds all codecs in advance only while it has to wait for a new host."""

from unittest.mock import patch

from swarmtui.wire import codec


async def test_codecs_are_not_built_in_advance_for_a_running_cluster(run_command, empty, tmp_path, autojump_clock):
    (tmp_path / "Procfile").write_text("worker: sleep 100\n")
    with patch.object(codec, "prepare") as prepare:
        await run_command("up -d")
        assert prepare.call_count == 1
        await run_command("up -d")
        assert prepare.call_count == 1

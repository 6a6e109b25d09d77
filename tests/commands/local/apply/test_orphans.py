"""A service is an orphan only of the file that it came from."""

import pytest

from swarmtui.commands.framework.errors import CommandFailed
from swarmtui.commands.framework.output import Note
from swarmtui.objects.operations import Remove
from swarmtui.objects.records import Service


@pytest.fixture
def apply(run_command, empty, tmp_path):
    """Return a function that writes a file with these services, runs a command, and returns all services."""

    async def run(line: str, file: str, *names: str, command: str = "serve") -> list[str]:
        services = ", ".join(f"{name}: {{command: {command}}}" for name in names)
        (tmp_path / file).write_text(f"services: {{{services}}}")
        await run_command(line)
        return sorted(one.name for one in empty.cluster.store.all(Service))

    return run


async def test_each_file_removes_only_its_own_services(apply, run_command, empty, autojump_clock):
    await apply("up -d", "compose.yaml", "db", "old")
    (task,) = empty.cluster.store.tasks(service_id=empty.cluster.service("old").id)
    await apply("stack deploy -d -c a.yaml", "a.yaml", "a1", "a2")
    assert await apply("stack deploy -d -c b.yaml --prune", "b.yaml", "b") == ["a1", "a2", "b", "db", "old"]
    await apply("stack deploy -d -c a.yaml", "a.yaml", "a1")
    notes = [one.text for one in run_command.out.items if isinstance(one, Note)]
    assert [text.split()[0] for text in notes if "no longer in the file" in text] == ["a2"]
    empty.cluster.play = lambda cluster: (cluster.run_services(), cluster.write(Remove("task", task.id)))
    assert await apply("up -d --remove-orphans", "compose.yaml", "db") == ["a1", "a2", "b", "db"]
    assert await apply("stack deploy -d -c a.yaml --prune", "a.yaml", "a1") == ["a1", "b", "db"]
    assert await apply("stack deploy -d --prune", "compose.yaml", "web") == ["a1", "b", "web"]


@pytest.mark.parametrize(("line", "file"), [("up -d", "compose.yaml"), ("stack deploy -d -c a.yaml", "a.yaml")])
async def test_a_second_writer_is_refused_whichever_file_the_first_came_from(apply, line, file, autojump_clock):
    writes = "db $$SWARMTUI_VOLUME_DATA"
    await apply("up -d", "compose.yaml", "web")
    await apply(line, file, "db", command=writes)
    with pytest.raises(CommandFailed, match="db is not in the file, but still writes") as raised:
        await apply("stack deploy -d -c a.yaml", "a.yaml", "postgres", command=writes)
    assert "swarmtui stop db;" in str(raised.value)

"""What the console says of an `up` that has failed behind it."""

from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.output import CollectedOutput, Failure, Line, Note
from swarmtui.commands.framework.place import Place
from swarmtui.commands.framework.up_behind_console import RestOfUp


async def test_the_notification_leaves_the_output_of_tasks_for_the_terminal(machine, tmp_path) -> None:
    context = Context(out=CollectedOutput(), place=Place(None, tmp_path, {}), machine=machine)
    items = [Note("a port has moved"), Note("  in use", is_task_output=True), Failure("db has failed"), Line("is up")]

    async def steps(buffered, health_timeout_s, on_applied) -> None:
        for item in items:
            buffered.out.show(item)

    rest_of_up = RestOfUp(context, (), steps, stop=None)
    await rest_of_up.run()
    assert rest_of_up.warnings == ["a port has moved", "db has failed"]
    assert rest_of_up.buffer.items == items

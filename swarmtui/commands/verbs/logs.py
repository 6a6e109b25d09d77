"""`logs`: shows the output of tasks."""

from swarmtui.commands.cluster.logs.task_output import LOG_FOREIGN, LOG_OPTIONS, show_logs
from swarmtui.commands.framework.command import Arguments, Command, Completes, flag, positional
from swarmtui.commands.framework.context import Context
lazy from swarmtui.commands.docker_swarm import logs


async def run_logs(context: Context, arguments: Arguments) -> None:
    await show_logs(context, arguments, arguments.get_texts("targets"))


async def run_docker_logs(context: Context, arguments: Arguments) -> None:
    await logs.show(context, arguments)


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("logs",),
        summary="Show the logs of all tasks, or of stacks, services, nodes or slots",
        detail="Shows the output of every task since the cluster last started, in chronological order. "
        "If a node with some of it does not respond, the rest is shown and the exit code is 4.",
        parameters=(
            *LOG_OPTIONS,
            flag("-a --all", "Include output from before the cluster last started"),
            flag("--latest", "Show only the newest task of each slot that has started"),
            positional("targets", required=False, repeated=True, completes=Completes.TARGET, metavar="TARGET"),
        ),
        run=run_logs,
        on_docker=run_docker_logs,
        brief=True,
        foreign=LOG_FOREIGN,
        examples=("logs -f web", "logs --latest --tail 20 web", "logs web.2 ticker"),
    ),
)

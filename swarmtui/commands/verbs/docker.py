"""`docker ARGS…` and `docker --serve`: use the docker command or a Docker SDK with this cluster."""

import signal

import trio

from swarmtui.commands.framework.command import Arguments, Command, Parameter, Risk, flag
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed, FailedWith, WrongUsage
from swarmtui.commands.framework.output import Line, Note
from swarmtui.objects.identifiers import new_id
lazy from swarmtui.commands.docker_api.listener import serve_api
lazy from swarmtui.commands.docker_api.swarm import NO_JOIN_TOKENS

STOP_GRACE_S = 2.0
NAME_LENGTH = 12  # characters of the random ID in the socket's name; a socket path holds only about 100 bytes
CONNECTION_VARIABLES = ("DOCKER_HOST", "DOCKER_CONTEXT", "DOCKER_TLS", "DOCKER_TLS_VERIFY", "DOCKER_API_VERSION")


async def run_docker(context: Context, arguments: Arguments) -> None:
    words = arguments.get_texts("args")
    if bool(words) == arguments.get_flag("serve"):
        raise WrongUsage("expected either a docker command or --serve, for example: swarmtui docker node ls")
    if words[:2] == ("swarm", "join-token") and "--help" not in words:
        # The docker command would succeed, and print a command that cannot run.
        raise CommandFailed(NO_JOIN_TOKENS)
    if words[:2] == ("system", "prune") and "--help" not in words:
        # The docker command would delete the containers, and then fail at the networks.
        raise CommandFailed("system prune is not supported by swarmtui, and nothing was deleted; use plain docker")
    context.cluster.check_runs()
    if words:
        await _run_docker_cli(context, words)
    else:
        await _serve(context)


async def _run_docker_cli(context: Context, words: tuple[str, ...]) -> None:
    environment = {key: value for key, value in context.place.environment.items() if key not in CONNECTION_VARIABLES}
    async with serve_api(context, new_id()[:NAME_LENGTH]) as address:
        # Pass --host rather than DOCKER_HOST, so that docker rejects a --host or --context among the user's arguments.
        code = await context.machine.run_program(("docker", "--host", address, *words), environment, STOP_GRACE_S)
    if code:
        raise FailedWith("", code)


async def _serve(context: Context) -> None:
    # Stay immune to SIGHUP under nohup.
    hangup = () if signal.getsignal(signal.SIGHUP) is signal.SIG_IGN else (signal.SIGHUP,)
    with trio.open_signal_receiver(signal.SIGINT, signal.SIGTERM, *hangup) as signals:
        async with serve_api(context, context.cluster.manifest.id[:NAME_LENGTH]) as address:
            context.out.show(Line(address, "Host"))
            context.out.show(Note("serving the Docker API at this address; press Ctrl-C to stop"))
            await anext(signals)


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("docker",),
        summary="Run the docker command against this cluster, or serve the Docker API",
        detail="Supports docker version, info, node, service, stack, network, secret, config and events, and passes "
        "container, image and volume commands on to the container engine. All arguments "
        "are passed to docker, and its exit code is passed on.",
        parameters=(
            flag("--serve", "Print the address of a private socket and serve the API there, for SDKs"),
            Parameter(name="args", rest=True, bare=True, required=False, metavar="ARGS...", help="docker's arguments"),
        ),
        run=run_docker,
        risk=Risk.CHANGE,
        in_console=False,
        examples=("docker node ls", "docker service scale web=5", "docker --serve"),
    ),
)

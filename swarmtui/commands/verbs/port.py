"""`port`: prints the address at which a service's port is published."""

from swarmtui.commands.cluster.query.listings import format_local_ports
from swarmtui.commands.cluster.query.targets import find_service
from swarmtui.commands.cluster.query.views import fetch
from swarmtui.commands.framework.command import Arguments, Command, Completes, option, positional
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.errors import CommandFailed, WrongUsage
from swarmtui.commands.framework.output import Line
from swarmtui.datadir.markers.moved_ports import read_port_table
from swarmtui.objects.notations import parse_count
from swarmtui.objects.service_calls import is_private

PORT = positional("port", "The port that the service listens on, if it has several", reader=parse_count, required=False)


async def run_port(context: Context, arguments: Arguments) -> None:
    service = find_service(arguments.get_text("service"), (await fetch(context, "service")).services)
    number = arguments.get(PORT)
    protocol = arguments.get_text("protocol")
    published = [port for port in service.spec.endpoint_spec.ports if port.protocol == protocol]
    choices = [port for port in published if not is_private(port)] or published
    if number is None and len({port.target_port or port.published_port for port in choices}) > 1:
        raise WrongUsage(f"{service.name} has several ports: {format_local_ports(service.spec)}; name one of them")
    table = read_port_table(context.cluster.directory, context.cluster.manifest.id)
    if address := table.address_of(service.spec, number, protocol):
        context.out.show(Line(address, "Address"))
        return
    ports = format_local_ports(service.spec)
    hint = f"its ports: {ports}" if ports else "it has no ports"
    wanted = f"a {protocol} port" if number is None else f"port {number}/{protocol}"
    raise CommandFailed(f"{service.name} does not publish {wanted}; {hint}")


COMMANDS: tuple[Command, ...] = (
    Command(
        name=("port",),
        summary="Print the published address of a service's port",
        parameters=(
            option("--protocol", "Protocol: tcp or udp", metavar="NAME", default="tcp"),
            positional("service", completes=Completes.SERVICE),
            PORT,
        ),
        run=run_port,
        examples=("port web", "port web 80"),
    ),
)

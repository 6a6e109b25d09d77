"""Describes a connection that has reached another server than the service to which the file gives its port."""

from swarmtui.health.port_advice import add_variable_advice
from swarmtui.wire.host_calls import WrongConnection


def describe_wrong_connection(connection: WrongConnection, other_tasks: int = 0) -> str:
    """Say what has happened and what to change. `other_tasks` counts the replicas that have done the same."""
    callers = f"{connection.task} and {other_tasks} more" if other_tasks else connection.task
    if connection.is_refused:
        fact = f"{connection.holder} has refused {callers}, which must use"
    else:
        fact = f"{callers} {'have' if other_tasks else 'has'} connected to {connection.holder}, and not to"
    problem = f"wrong server on port {connection.port}: {fact} this project's {connection.meant_service}"
    return f"{problem}; {_advice(connection)}"


def _advice(connection: WrongConnection) -> str:
    name = connection.meant_service
    if connection.is_refused and connection.new_port:
        return add_variable_advice(name, connection.port, [connection.service])
    if connection.is_refused:
        return "give this project its own ports with: swarmtui down && swarmtui up --free-ports"
    if connection.new_port:
        return (
            f"{name} has moved to port {connection.new_port}, so have the program read localhost:{connection.port} "
            "from a variable, which gets the new port"
        )
    if connection.can_move:
        return "free that port, or give this project its own ports with: swarmtui down && swarmtui up --free-ports"
    return f"free that port, or give {name} another one"

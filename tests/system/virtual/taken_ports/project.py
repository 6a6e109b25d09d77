"""A project with a database and its callers, and another server that takes the database's port."""

from tests.system.virtual.projects import compose
from tests.system.virtual.tasks import TaskProcess
from tests.system.virtual.world import World

PORT = 5432
NEW_PORT = 5433
STYLES = ("dotenv", "file", "swarmtui")  # where the callers get the address from
ALWAYS = {"restart": "always"}
SETTLE_S = 20.0  # in virtual time: long enough for any task that would start by itself
DB = {"ports": [f"{PORT}:auto"]}
MIGRATE = {"command": "true", "depends_on": ["db"]}
AFTER_MIGRATION = {"depends_on": {"migrate": {"condition": "service_completed_successfully"}}}
WORKER = {"depends_on": ["db"]}


def take_port(world: World) -> None:
    world.network.foreign_servers[PORT] = "postgres"


def free_port(world: World) -> None:
    world.network.foreign_servers.clear()


def starts(world: World, *names: str) -> list[str]:
    return [task.service for task in world.tasks if task.service in names]


def write_project(
    world: World, port: int, style: str, release: int = 1, address_port: int = 0, **services: dict
) -> None:
    """Give `db` the port. Its callers have `address_port` instead, if that is given."""
    services = services or {
        "migrate": MIGRATE,
        "web": AFTER_MIGRATION | ALWAYS | {"deploy": {"replicas": 2}},
        "worker": WORKER | ALWAYS,
    }
    url = f"postgres://shop:hunter2@localhost:{address_port or port}"
    world.write(".env", f"DB_URL={url}\n" if style == "dotenv" else "")
    variables = {"RELEASE": str(release)} | ({"DB_URL": url} if style == "file" else {})
    callers = {name: {"environment": variables} | keys for name, keys in services.items()}
    compose(world, db={"ports": [f"{port}:auto"]} | ALWAYS, **callers)


def port_of(task: TaskProcess) -> int:
    address = task.environment.get("DB_URL") or task.environment["SWARMTUI_DB_ADDR"]
    return int(address.rpartition(":")[2])


def used_ports(world: World) -> set[int]:
    return {port_of(task) for task in world.tasks if task.service != "db"}


def cut_power(world: World) -> None:
    if host := world.hosts.get(world.cluster_directory):
        host.process.kill()


async def wait_for_old_port(world: World, style: str, **services: dict) -> str:
    """Start the project beside the other server, and return the errors."""
    write_project(world, PORT, style, **services)
    take_port(world)
    return await world.must_fail("up -d")

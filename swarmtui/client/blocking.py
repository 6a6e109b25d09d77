"""Static types for `with swarmtui.connect()`: the client's methods with the same parameters, but not async.

Nothing is implemented here. At run time, `BlockingProxy` looks the methods up on the real client.
"""

from typing import TYPE_CHECKING

from swarmtui.client.proxy import BlockingProxy

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Generator
    from pathlib import Path
    from typing import Any, Concatenate

    from swarmtui.client.cluster import Cluster
    from swarmtui.client.kv import Keys
    from swarmtui.client.locks.reusable import AsyncLock, BlockingLock
    from swarmtui.client.lookups import Lookups
    from swarmtui.client.nodes import Nodes
    from swarmtui.client.routing.host import HostClient
    from swarmtui.client.secrets import Values
    from swarmtui.client.services import Services
    from swarmtui.client.tasks import Tasks
    from swarmtui.objects.manifest import Manifest
    from swarmtui.objects.records import Config, Secret

    type Method[**P, T] = Callable[Concatenate[Any, P], T]

    def _call[**P, T](method: Method[P, Awaitable[T]]) -> Method[P, T]: ...
    def _stream[**P, T](method: Method[P, AsyncIterator[T]]) -> Method[P, Generator[T]]: ...
    def _lock[**P](method: Method[P, AsyncLock]) -> Method[P, BlockingLock]: ...

    class BlockingKeys:
        get = _call(Lookups.get)
        put = _call(Keys.put)
        cas = _call(Keys.cas)
        delete = _call(Keys.delete)
        write = _call(Keys.write)
        list = _call(Keys.list)
        names = _call(Keys.names)
        previews = _call(Keys.previews)
        lock = _lock(Keys.lock)
        watch = _stream(Keys.watch)

    class BlockingServices:
        create = _call(Services.create)
        list = _call(Services.list)
        inspect = _call(Services.inspect)
        update = _call(Services.update)
        scale = _call(Services.scale)
        rollback = _call(Services.rollback)
        stop = _call(Services.stop)
        start = _call(Services.start)
        remove = _call(Services.remove)
        tasks = _call(Services.tasks)
        address = _call(Services.address)
        wait_healthy = _call(Services.wait_healthy)

    class BlockingNodes:
        list = _call(Nodes.list)
        inspect = _call(Nodes.inspect)
        update = _call(Nodes.update)
        promote = _call(Nodes.promote)
        demote = _call(Nodes.demote)
        join = _call(Nodes.join)
        remove = _call(Nodes.remove)
        move = _call(Nodes.move)

    class BlockingTasks:
        list = _call(Tasks.list)
        inspect = _call(Tasks.inspect)
        frozen = _call(Tasks.frozen)
        signal = _call(Tasks.signal)
        output = _stream(Tasks.output)

    class BlockingSecrets:
        create = _call(Values[Secret].create)
        list = _call(Values[Secret].list)
        inspect = _call(Values[Secret].inspect)
        update = _call(Values[Secret].update)
        stage = _call(Values[Secret].stage)
        is_staged = _call(Values[Secret].is_staged)
        roll_out = _call(Values[Secret].roll_out)
        remove = _call(Values[Secret].remove)

    class BlockingConfigs:
        create = _call(Values[Config].create)
        list = _call(Values[Config].list)
        inspect = _call(Values[Config].inspect)
        update = _call(Values[Config].update)
        stage = _call(Values[Config].stage)
        is_staged = _call(Values[Config].is_staged)
        roll_out = _call(Values[Config].roll_out)
        remove = _call(Values[Config].remove)

    class BlockingHost:
        report = _call(HostClient.report)
        power = _call(HostClient.power)
        partition = _call(HostClient.partition)
        link = _call(HostClient.link)
        faults = _call(HostClient.faults)
        make = _call(HostClient.make)
        forget = _call(HostClient.forget)
        move = _call(HostClient.move)
        pace = _call(HostClient.pace)
        heal = _call(HostClient.heal)
        heal_and_report = _call(HostClient.heal_and_report)
        end_faults = _call(HostClient.end_faults)
        undo = _call(HostClient.undo)
        shut_down = _call(HostClient.shut_down)
        observe = _stream(HostClient.observe)
        ask = _call(HostClient.ask)


class BlockingCluster(BlockingProxy):
    """A `Cluster` whose calls block. Any number of threads may use it at once."""

    if TYPE_CHECKING:
        directory: Path
        manifest: Manifest
        kv: BlockingKeys
        services: BlockingServices
        nodes: BlockingNodes
        tasks: BlockingTasks
        secrets: BlockingSecrets
        configs: BlockingConfigs
        host: BlockingHost
        status = _call(Cluster.status)
        events = _stream(Cluster.events)
        records = _call(Cluster.records)
        watch_records = _stream(Cluster.watch_records)
        transact = _call(Cluster.transact)
        propose = _call(Cluster.propose)
        report = _call(Cluster.report)
        save_backup = _call(Cluster.save_backup)

"""Lets `up` and `start` replace the tasks that wait because a port was taken (`objects.port_waits`)."""

import time
from collections.abc import Collection

from swarmtui.client.changes import ChangeCalls
from swarmtui.client.elections import read_consistent
from swarmtui.objects.port_waits import index_by_name, needs_successor
from swarmtui.objects.records import Service, Task
from swarmtui.objects.withdrawal import transactions_to_withdraw


async def replace_waiting_tasks(cluster: ChangeCalls, names: Collection[str]) -> None:
    """Replace the waiting tasks of these services. The new ones check the ports again."""
    records = (await read_consistent(cluster.records, Service.TABLE, Task.TABLE)).records
    find = index_by_name(record for record in records if isinstance(record, Service))
    tasks = (record for record in records if isinstance(record, Task))
    waiting = [task for task in tasks if task.service_name in names and needs_successor(task, find)]
    for transaction in transactions_to_withdraw(waiting, time.time()):
        await cluster.transact(transaction)

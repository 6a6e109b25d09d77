"""Lets `up` and `start` replace the tasks that wait for them, after a port was taken (`objects.port_waits`)."""

from __future__ import annotations

import time
from collections.abc import Collection

from swarmtui.client.changes import ChangeCalls
from swarmtui.client.elections import read_consistent
from swarmtui.objects.port_waits import tasks_awaiting_command
from swarmtui.objects.records import Service, Task
from swarmtui.objects.withdrawal import transactions_to_withdraw


async def replace_waiting_tasks(cluster: ChangeCalls, names: Collection[str]) -> None:
    """Replace the tasks of these services that will not start by themselves. The new ones check the ports again."""
    records = (await read_consistent(cluster.records, Service.TABLE, Task.TABLE)).records
    services = [record for record in records if isinstance(record, Service)]
    tasks = [record for record in records if isinstance(record, Task)]
    selected = (service for service in services if service.name in names)
    waiting = [task for service in selected for task in tasks_awaiting_command(service, services, tasks)]
    for transaction in transactions_to_withdraw(waiting, time.time()):
        await cluster.transact(transaction)

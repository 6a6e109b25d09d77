"""An unfinished stream leaves no generator to the garbage collector, whose warning would fail `pytest -W error`."""

import gc

import pytest
import trio.testing

from swarmtui.objects.encoding.codec import encode
from swarmtui.objects.operations import Create, Transaction
from swarmtui.objects.records import Task
from tests.client.fake_swarm import connected


@pytest.mark.slow
@pytest.mark.parametrize("ending", ["closed", "dropped", "kept"])
async def test_a_stream_closes_its_generators(world, ending, recwarn):
    await world.start()
    task = Task(id="t1", service_id="id of web", service_name="web", slot=1, node_id=world.nodes["n2"].entry.id)
    world.apply(encode(Transaction((Create(task),))))
    world.nodes["n2"].output["t1"] = ["1", "2"]
    world.nodes["n2"].add_event("task", "started")
    gc.collect()
    recwarn.clear()
    async with connected(world) as cluster:
        streams = [
            cluster.kv.watch(),
            cluster.events(since=1),
            cluster.tasks.output("web.1", follow=True),
            cluster.watch_records("node"),
        ]
        await cluster.kv.put("color", "green")
        for stream in streams:
            await anext(stream)
            if ending == "closed":
                await stream.aclose()
        del stream
        if ending == "dropped":
            streams.clear()
        await trio.testing.wait_all_tasks_blocked()
    streams.clear()
    gc.collect()
    assert [str(warning.message) for warning in recwarn if "swarmtui.client" in str(warning.message)] == []

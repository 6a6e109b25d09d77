"""The blocking client bridges a method by what it returns, however that is annotated."""

from contextlib import asynccontextmanager

import trio

from swarmtui.client.blocking_bridge import _BlockingBridge
from swarmtui.client.proxy import BlockingProxy
from swarmtui.client.trio_thread import TrioThread


class Unannotated:
    async def double(self, number):
        await trio.lowlevel.checkpoint()
        return 2 * number

    def forward(self, number):
        return self.double(number)

    def plain(self):
        return trio.lowlevel.current_task() is not None

    async def count(self):
        for number in range(3):
            yield number

    def forward_count(self):
        return self.count()

    @asynccontextmanager
    async def hold(self):
        yield "held"


@asynccontextmanager
async def connection():
    yield Unannotated()


def test_each_kind_of_method_is_bridged_without_an_annotation():
    thread = TrioThread(connection())
    try:
        proxy = BlockingProxy(thread.opened.result(), _BlockingBridge(thread))
        assert (proxy.double(2), proxy.forward(3), proxy.plain()) == (4, 6, True)
        assert list(proxy.count()) == list(proxy.forward_count()) == [0, 1, 2]
        with proxy.hold() as held:
            assert held == "held"
    finally:
        thread.close()
        thread.ended.result()

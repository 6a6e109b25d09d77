"""Requests a service's page throughout a lesson. It is no task, so the student can neither stop nor move it."""

from contextlib import suppress

import trio

from swarmtui.util import loopback

VISIT_INTERVAL_S = 0.5
VISIT_TIMEOUT_S = 5.0  # as long as a published port lets a connection wait for a task


class Visitor:
    def __init__(self, port: int) -> None:
        self.failed = 0
        self._port = port

    async def wait_until_served(self) -> None:
        while True:
            if await self._is_served_in_time():
                return
            await trio.sleep(VISIT_INTERVAL_S)

    async def run(self) -> None:
        while True:
            if not await self._is_served_in_time():
                self.failed += 1
            await trio.sleep(VISIT_INTERVAL_S)

    async def _is_served_in_time(self) -> bool:
        with trio.move_on_after(VISIT_TIMEOUT_S), suppress(trio.BrokenResourceError):
            return await request_page(self._port)
        return False


async def request_page(port: int) -> bool:
    """Return whether the server on this port answers with the status 200."""
    stream = await loopback.connect(port, [loopback.IPV4])
    if stream is None:
        return False
    async with stream:
        await stream.send_all(b"GET / HTTP/1.0\r\n\r\n")
        response = b"".join([data async for data in stream])
    return response.split(maxsplit=2)[1:2] == [b"200"]

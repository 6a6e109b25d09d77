"""When a request for a health check is answered by a probe that has already begun."""

import pytest
import trio

from swarmtui.agent.check_requests import CheckRequests


@pytest.mark.parametrize(
    ("earlier_failure", "asked_after_s", "max_age_s", "expected"),
    [
        pytest.param("", 2, 3, "", id="a recent pass counts"),
        pytest.param("", 0.5, 3, "", id="so does one that is still running"),
        pytest.param("", 2, 1.5, "new", id="one that began too early does not, although it ended in time"),
        pytest.param("", 0.5, 0, "new", id="without an age, none counts"),
        pytest.param("earlier", 2, 3, "new", id="a failure is repeated"),
    ],
)
async def test_the_answer(virtual_time, earlier_failure, asked_after_s, max_age_s, expected):
    requests = CheckRequests()

    async def probe_twice():
        with requests.answering() as result:
            await trio.sleep(1)
            result.failure = earlier_failure
        await requests.wait_for_request()
        with requests.answering() as result:
            result.failure = "new"

    with requests.accepting():
        async with trio.open_nursery() as nursery:
            nursery.start_soon(probe_twice)
            await trio.sleep(asked_after_s)
            assert await requests.ask(max_age_s) == expected
            nursery.cancel_scope.cancel()

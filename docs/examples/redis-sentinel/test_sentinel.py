import time
from contextlib import suppress

import pytest
import redis
from app import save


def eventually(check):
    deadline = time.monotonic() + 45
    while True:
        with suppress(redis.ConnectionError):  # Sentinel disconnects a server's clients when it changes its role
            if check():
                return
        assert time.monotonic() < deadline
        time.sleep(0.1)


# Redis advertises a bare port number, which swarmtui cannot replace with a free one.
@pytest.mark.swarmtui_fresh(free_ports=False)
def test_a_write_to_the_isolated_master_does_not_count_as_saved(swarmtui_cluster):
    ports = (6201, 6202, 6301, 6302, 6303)
    old, new, *sentinels = (redis.from_url(f"redis://127.0.0.1:{port}", socket_timeout=5) for port in ports)
    eventually(lambda: all(len(one.sentinel_sentinels("main")) == 2 for one in sentinels))
    eventually(lambda: save(old, "order", "open"))

    swarmtui_cluster.host.partition([["redis1", "sentinel1"], ["redis2", "sentinel2", "sentinel3"]])
    assert not save(old, "order", "paid")
    eventually(lambda: new.info("replication")["role"] == "master")
    assert old.info("replication")["role"] == "master"  # two masters
    assert old.get("order") == b"paid"

    swarmtui_cluster.host.heal()
    eventually(lambda: old.info("replication").get("master_link_status") == "up")
    assert old.get("order") == new.get("order") == b"open"  # the write is lost

"""Increments a key twice a second and logs each write's latency, which shows how long a failover takes.
It uses compare-and-swap, because a write that timed out may still be applied later and would set the count back."""

import trio

import swarmtui
from swarmtui.client.errors import ClientError

KEY = "ticker"
PERIOD_S = 0.5
ATTEMPT_S = 1.0  # timeout of one attempt at full speed; a retry may use another manager
RETRY_S = 0.02


async def main() -> None:
    async with swarmtui.connect() as cluster:
        count, version = 0, -1
        attempts = 1
        due = trio.current_time()
        while True:
            try:
                with trio.fail_after(ATTEMPT_S * cluster.clock.factor):
                    if version < 0:  # at startup, or when the last write's outcome is unknown
                        record = await cluster.kv.get(KEY)
                        count, version = (int(record.value), record.version) if record else (0, 0)
                    version = await cluster.kv.cas(KEY, version, str(count + 1))
            except ClientError, trio.TooSlowError:
                version, attempts = -1, attempts + 1
                await trio.sleep(RETRY_S)
                continue
            count, took_s = count + 1, trio.current_time() - due
            gap = f": writes had stopped, attempt {attempts} went through" if attempts > 1 else ""
            print(f"tick {count} written in {took_s * 1000:.1f} ms{gap}")
            attempts, due = 1, max(due + PERIOD_S, trio.current_time())
            await trio.sleep_until(due)


if __name__ == "__main__":
    trio.run(main)

"""Times `service ls` over ssh at a round trip of 150 ms, beside docker: `python -m tests.bench.bench_ssh`, as root.

Docker gives up its first login after 2 s and makes another, so its time depends on the number that is printed.
"""

import os
import statistics
import subprocess
import sys
import time

from tests.docker_swarm.real_swarm import RealSwarm, real_swarm

ROUND_TRIP_S = 0.15
SERVICES = 5
RUNS = 3
PAUSE_S = 10  # keeps the logins below the firewall's limit
COMMANDS = {"docker": ["docker", "--context"], "swarmtui": [sys.executable, "-m", "swarmtui", "--docker"]}


def time_listing(swarm: RealSwarm, command: list[str]) -> tuple[float, int]:
    """Return the seconds and the logins that it takes."""
    earlier_logins = swarm.nodes[0].logins
    time.sleep(PAUSE_S)
    words = [*command, swarm.context, "service", "ls"]
    began = time.monotonic()
    subprocess.run(words, env=os.environ | swarm.environment, check=True, stdout=subprocess.DEVNULL)
    return time.monotonic() - began, swarm.nodes[0].logins - earlier_logins


def main() -> None:
    with real_swarm(ssh=True) as swarm, swarm.delayed(ROUND_TRIP_S):
        for number in range(SERVICES):
            swarm.create_service(f"app{number}")
        runs = [{name: time_listing(swarm, command) for name, command in COMMANDS.items()} for _ in range(RUNS)]
    medians = {name: statistics.median_low(run[name] for run in runs) for name in COMMANDS}
    for name, (seconds, logins) in medians.items():
        print(f"{name}: {seconds:.2f} s, logins: {logins}")
    print(f"ratio: {medians['swarmtui'][0] / medians['docker'][0]:.2f}")


if __name__ == "__main__":
    main()

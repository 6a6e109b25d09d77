"""Compares random conversations through published ports with direct ones, and with those through `docker run -p`.

    python -m tests.system.connections --minutes 20

The connections, bytes and endings must be equal. It needs root.
"""

import argparse
import itertools
import random
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

from tests.support.real_engine.container_engine import own_engine, why_unavailable
from tests.system.cluster.real_cluster import RealCluster, ended
from tests.system.connections.comparison import find_differences
from tests.system.connections.conversations import BUSY, generate
from tests.system.connections.servers import Servers, containers, processes

VARIANTS = ("processes", "containers")
CONVERSATIONS = 100  # for each seed
BUSY_EVERY = 4  # seeds


def start(stack: ExitStack, variant: str) -> tuple[RealCluster, Servers]:
    real = RealCluster(Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="connections-"))))
    if variant == "containers":
        servers = stack.enter_context(containers(real, stack.enter_context(own_engine())))
    else:
        servers = stack.enter_context(processes(real))
    stack.callback(ended, real)
    return real, servers


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=float, default=0.0, help="default: one seed")
    parser.add_argument("--seed", type=int, default=random.randrange(1_000_000), help="the first seed")
    parser.add_argument("--variant", choices=VARIANTS, help="default: both")
    options = parser.parse_args()
    variants = [options.variant] if options.variant else VARIANTS
    if "containers" in variants and (reason := why_unavailable()):
        parser.error(f"{reason}; pass --variant processes")
    played = found = 0
    with ExitStack() as stack:
        projects = {variant: start(stack, variant) for variant in variants}
        deadline = time.monotonic() + 60 * options.minutes
        for seed in itertools.count(options.seed):
            for variant, (real, servers) in projects.items():
                conversations = generate(seed, CONVERSATIONS)
                if seed % BUSY_EVERY == 0:
                    conversations.append(BUSY)
                differences = find_differences(real, servers, conversations)
                print(f"--seed {seed} --variant {variant}", *differences, sep="\n", flush=True)
                played += sum(map(servers.is_repeatable, conversations))
                found += len(differences)
            if time.monotonic() >= deadline:
                break
    print(f"{found} differences in {played} conversations")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())

"""Scenarios that bias a run's parameters toward otherwise rare situations.

Seeds below `SCENARIOS_FROM` use unbiased parameters, so that regression seeds keep their runs. For higher seeds a
second random stream picks a scenario and enables `timed_faults`. From `ATTESTED_FROM` on, more runs have clients, and
some of their reads are quorum reads, and their keys are watched. From `LOCKS_FROM` on, those runs also have a lock,
and from `BANK_FROM` on a bank.
"""

import random
from collections.abc import Callable

import attrs

from swarmtui.sim.parameters import Parameters, draw_parameters, with_services

SCENARIOS_FROM = 10**9
ATTESTED_FROM = 2 * 10**9
VARIED_FROM = 25 * 10**8  # from this seed on, runs may set `Parameters.varied` (24 % of new seeds)
UPDATES_FROM = 28 * 10**8  # from this seed on, runs with services may set `Parameters.updates` (36 % of new seeds)
LOCKS_FROM = 281 * 10**7  # from this seed on, runs with clients have contenders for a lock (35 % of new seeds)
BANK_FROM = 3 * 10**9  # from this seed on, runs with clients have tellers (20 % of new seeds)
LOST_MAJORITY_SHARE = 0.1  # chance that a run without services ends with quorum loss


def parameters_for_seed(seed: int) -> Parameters:
    unbiased = draw_parameters(seed)
    if seed < SCENARIOS_FROM:
        return unbiased
    rng = random.Random(f"theme {seed}")
    scenario = rng.choice(SCENARIOS)
    biased = unbiased if scenario is None else scenario(attrs.evolve(unbiased, services=0), rng)
    biased = attrs.evolve(biased, timed_faults=rng.choice([0.1, 0.3, 0.6, 1.0]))
    if seed >= ATTESTED_FROM:
        biased = _with_quorum_reads(biased, random.Random(f"attested {seed}"))
        if biased.clients:
            biased = attrs.evolve(biased, watchers=2, contenders=3 if seed >= LOCKS_FROM else 0)
            biased = attrs.evolve(biased, tellers=3 if seed >= BANK_FROM else 0)
    biased = attrs.evolve(biased, varied=VARIED_FROM <= seed < UPDATES_FROM, updates=seed >= UPDATES_FROM)
    ending_rng = random.Random(f"end {seed}")
    if biased.services or ending_rng.random() > LOST_MAJORITY_SHARE:
        return biased
    return attrs.evolve(
        biased,
        loses_majority=True,
        with_store=True,
        segment_bytes=biased.segment_bytes or ending_rng.choice([4096, 65536]),
    )


def _with_quorum_reads(base: Parameters, rng: random.Random) -> Parameters:
    """Enable quorum reads, and add clients to a third of the runs that have none."""
    share = rng.choice([0.2, 0.5, 0.9])
    if not base.clients and rng.random() < 1 / 3:
        base = attrs.evolve(base, clients=rng.choice([2, 4]), with_store=True)
    return attrs.evolve(base, attested=share)


def _membership_scenario(base: Parameters, rng: random.Random) -> Parameters:
    """Change the membership constantly, often several members at once, with catch-up by snapshot or by log."""
    return attrs.evolve(
        base,
        nodes=rng.choice([2, 3, 3, 4, 5]),
        changes_rate=rng.uniform(2.0, 8.0),
        changes_together=rng.choice([0.2, 0.8]),
        transfers_rate=rng.choice([0.0, 0.5, 2.0]),
        snapshot_entries=rng.choice([3, 10, 10, 40]),
    )


def _joint_scenario(base: Parameters, rng: random.Random) -> Parameters:
    """Make every change a joint one, and prolong it with slow disks, slow links and frequent crashes."""
    return attrs.evolve(
        _membership_scenario(base, rng),
        changes_together=1.0,
        options=attrs.evolve(base.options, keep_entries=rng.choice([0, 0, 50]), keep_bytes_max=0),
        snapshot_entries=rng.choice([10, 1000, 1000]),
        crashes_rate=rng.uniform(0.5, 3.0),
        network=attrs.evolve(base.network, delay_mean_s=rng.choice([0.01, 0.03])),
        disk=attrs.evolve(base.disk, sync_mean_s=rng.choice([0.01, 0.03])),
    )


def _snapshot_scenario(base: Parameters, rng: random.Random) -> Parameters:
    """Make followers need a snapshot after even a brief absence. Send it in many chunks, under a heavy read load."""
    options = attrs.evolve(
        base.options,
        keep_entries=rng.choice([0, 1]),
        keep_bytes_max=0,
        snapshot_chunk_bytes=rng.choice([100, 300]),
        reads_waiting_max=1000,
        inflight_messages_max=rng.choice([4, 64, 64]),
        inflight_bytes_max=1_000_000,
    )
    return attrs.evolve(
        base,
        options=options,
        nodes=rng.choice([3, 3, 4, 5]),
        snapshot_entries=rng.choice([1, 3, 10]),
        network=attrs.evolve(base.network, loss=rng.choice([base.network.loss, 0.1, 0.2])),
        proposals_rate=rng.choice([30.0, 100.0]),
        reads_rate=rng.uniform(10.0, 40.0),
        one_way_rate=rng.uniform(0.5, 3.0),
        crashes_rate=rng.uniform(0.5, 2.0),
        partitions_rate=rng.uniform(0.5, 2.0),
    )


def _stale_leader_scenario(base: Parameters, rng: random.Random) -> Parameters:
    """Cut off or pause leaders that hold unreplicated entries, including configurations."""
    return attrs.evolve(
        base,
        nodes=rng.choice([3, 4, 5, 5]),
        stale_leaders_rate=rng.uniform(1.0, 3.0),
        hints_rate=rng.uniform(1.0, 10.0),
        transfers_rate=rng.uniform(0.5, 2.0),
        changes_rate=rng.uniform(1.0, 5.0),
        changes_together=rng.choice([0.2, 0.8]),
        pauses_rate=rng.uniform(0.2, 1.0),
    )


def _role_scenario(base: Parameters, rng: random.Random) -> Parameters:
    """Promote and demote nodes while a service runs on them."""
    return attrs.evolve(
        with_services(base, 1),
        nodes=rng.choice([3, 3, 4, 5]),
        roles_rate=rng.uniform(0.3, 2.0),
        snapshot_entries=rng.choice([10, 40, 1000]),
    )


def _backup_scenario(base: Parameters, rng: random.Random) -> Parameters:
    """Back up node directories and restore them some restarts later."""
    return attrs.evolve(
        base,
        nodes=rng.choice([3, 3, 4, 5]),
        segment_bytes=rng.choice([4096, 65536]),
        copies_rate=rng.uniform(3.0, 20.0),
        crashes_rate=rng.uniform(0.5, 3.0),
        kills_rate=rng.uniform(0.0, 2.0),
        fault_s=rng.choice([0.3, 1.0]),
    )


Scenario = Callable[[Parameters, random.Random], Parameters]
# A seed draws one of these. None leaves the parameters unbiased, and an entry that is repeated is more likely.
SCENARIOS: tuple[Scenario | None, ...] = (
    None,
    None,
    None,
    _membership_scenario,
    _joint_scenario,
    _snapshot_scenario,
    _stale_leader_scenario,
    _stale_leader_scenario,
    _role_scenario,
    _backup_scenario,
)

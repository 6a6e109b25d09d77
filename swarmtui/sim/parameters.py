"""Derives a run's parameters from its seed, so that load and fault rates vary between runs.

Never add, remove or reorder a draw in `draw_parameters`, or change its number of choices. All draws share one random
stream, so the seeds in tests/sim/seeds.txt would get different runs and no longer test their bugs. Draws happen in the
order of the lines, and `draw_or_zero` always draws twice. Leave a new parameter at its default here, and draw it in
`scenarios` from its own stream, for seeds from `SCENARIOS_FROM` on.
"""

import random

import attrs

from swarmtui.raft.options import RaftOptions

DURATION_MIN_S = 1.0  # length of the fault phase
DURATION_MAX_S = 8.0
DURATION_SKEW = 2.0  # favors short runs, so that more seeds are tried; 10 % of runs last over 6.7 s


@attrs.frozen(kw_only=True)
class NetworkParameters:
    delay_min_s: float = 0.0005
    delay_mean_s: float = 0.001  # mean of the exponentially distributed delay that is added to the minimum
    loss: float = 0.0  # share of messages that are dropped
    duplication: float = 0.0
    keeps_order: bool = True  # as with TCP; otherwise messages can overtake each other
    replayed: float = 0.0  # share of messages that are delivered again seconds later
    through_wire: bool = False  # encode and decode every message as a frame


@attrs.frozen(kw_only=True)
class DiskParameters:
    sync_min_s: float = 0.0005
    sync_mean_s: float = 0.001
    stall_chance: float = 0.0  # share of syncs that take up to `stall_max_s`
    stall_max_s: float = 0.0


@attrs.frozen(kw_only=True)
class Parameters:
    """The settings of one run. Rates are events per simulated second across the whole cluster."""

    nodes: int = 3
    duration_s: float = 10.0
    options: RaftOptions = RaftOptions()
    network: NetworkParameters = NetworkParameters()
    disk: DiskParameters = DiskParameters()
    proposals_rate: float = 0.0
    payload_bytes_max: int = 64
    reads_rate: float = 0.0
    transfers_rate: float = 0.0
    crashes_rate: float = 0.0  # rate of one machine losing power, and with it its unsynced writes
    partitions_rate: float = 0.0
    one_way_rate: float = 0.0  # rate of network cuts in one direction
    pauses_rate: float = 0.0
    hints_rate: float = 0.0  # rate of false reports to a node that its leader is down
    stale_leaders_rate: float = 0.0
    disk_failures_rate: float = 0.0
    power_cuts_rate: float = 0.0
    kills_rate: float = 0.0  # rate of killed processes, whose unsynced writes survive
    midway_crashes_rate: float = 0.0  # rate of crashes between two effects of one step
    clogs_rate: float = 0.0  # rate of congestions, which hold messages back
    resets_rate: float = 0.0  # rate of broken connections
    tick_bursts_rate: float = 0.0  # rate of several ticks at once, before any deadline needs them
    damages_rate: float = 0.0  # rate of flipped bits and deleted directories
    copies_rate: float = 0.0  # rate of backups and restores of a node's directory
    changes_rate: float = 0.0  # rate of membership changes
    changes_together: float = 0.0  # share of membership changes forced to affect several members
    timed_faults: float = 0.0  # chance that entering a rare state triggers a fault
    fault_s: float = 1.0  # mean time until a fault is healed
    clock_drift: float = 0.0  # clock rates lie between 2^-drift and 2^drift
    apply_late_s: float = 0.0  # longest delay before entries are applied
    tick_late_s: float = 0.0  # longest delay of a tick
    batching: float = 0.0  # share of inputs whose effects are drained together with later ones
    snapshot_entries: int = 1000  # applied entries between two snapshots
    clients: int = 0  # number of kv clients
    client_rate: float = 10.0  # operations per second of one idle client
    client_patience_s: float = 1.0  # mean time until a client gives up on an operation
    keys: int = 2  # number of keys that the clients use
    watchers: int = 0  # number of clients that watch those keys
    contenders: int = 0  # number of clients that take turns at a lock
    tellers: int = 0  # number of clients that transfer money between keys
    attested: float = 0.0  # share of client reads that are quorum reads
    services: int = 0  # number of services; the real manager schedules them on simulated agents
    varied: bool = False  # also create and remove services of all modes, relabel nodes, and vary task endings
    updates: bool = False  # deploy good and bad versions, and check how each update ends
    roles_rate: float = 0.0  # rate of promotions and demotions; only in runs with services
    sessions: float = 0.0  # share of clients that use a session
    wall_speed: float = 1.0  # speeds up the entries' timestamps, so that idle sessions expire within a run
    loses_majority: bool = False  # end with quorum loss and --force-new-cluster; needs the real store and storage
    with_store: bool = False  # use the real store as the state machine, not just a checksum
    segment_bytes: int = 0  # log segment size of the real storage; 0 uses only the disk model


def draw_parameters(seed: int) -> Parameters:
    """Draw unbiased parameters, in which each kind of fault appears in about half of the seeds at a random rate."""
    rng = random.Random(f"parameters {seed}")

    def draw_or_zero(chance: float, low: float, high: float) -> float:
        """Return a value between `low` and `high` with the given chance, and otherwise 0."""
        is_present = rng.random() < chance
        value = rng.uniform(low, high)
        return value if is_present else 0.0

    heartbeat_s = rng.choice([0.05, 0.1])
    options = RaftOptions(
        heartbeat_s=heartbeat_s,
        election_timeout_s=heartbeat_s * rng.choice([3, 5, 8]),
        early_pre_vote=rng.random() < 0.8,
        append_bytes_max=rng.choice([64, 400, 4000, 1_000_000]),
        inflight_messages_max=rng.choice([1, 2, 4, 64]),
        inflight_bytes_max=rng.choice([200, 5000, 1_000_000]),
        uncommitted_bytes_max=rng.choice([2000, 50_000, 1_000_000]),
        snapshot_chunk_bytes=rng.choice([100, 300, 5000]),
        keep_entries=rng.choice([0, 1, 5, 50]),
        keep_bytes_max=rng.choice([0, 500, 100_000]),
        reads_waiting_max=rng.choice([3, 1000]),
    )
    network = NetworkParameters(
        delay_min_s=rng.choice([0.0, 0.0005, 0.005]),
        delay_mean_s=rng.choice([0.0005, 0.002, 0.02]),
        loss=draw_or_zero(0.5, 0.0, 0.2),
        duplication=draw_or_zero(0.5, 0.0, 0.2),
        keeps_order=rng.random() < 0.7,
        replayed=draw_or_zero(0.3, 0.0, 0.05),
        through_wire=rng.random() < 0.15,
    )
    disk = DiskParameters(
        sync_min_s=rng.choice([0.0, 0.0005]),
        sync_mean_s=rng.choice([0.0002, 0.002, 0.02]),
        stall_chance=draw_or_zero(0.3, 0.001, 0.02),
        stall_max_s=rng.uniform(0.1, 3.0),
    )
    with_store = rng.random() < 0.3
    segment_bytes = rng.choice([0, 0, 0, 4096, 65536])
    clients = rng.choice([0, 0, 2, 4, 8])
    parameters = Parameters(
        nodes=rng.choice([1, 2, 3, 3, 3, 4, 5, 5]),
        duration_s=DURATION_MIN_S + (DURATION_MAX_S - DURATION_MIN_S) * rng.random() ** DURATION_SKEW,
        options=options,
        network=network,
        disk=disk,
        proposals_rate=rng.choice([5.0, 30.0, 100.0]),
        payload_bytes_max=rng.choice([8, 64, 600]),
        reads_rate=draw_or_zero(0.6, 1.0, 20.0),
        transfers_rate=draw_or_zero(0.3, 0.1, 2.0),
        crashes_rate=draw_or_zero(0.6, 0.1, 3.0),
        partitions_rate=draw_or_zero(0.5, 0.1, 2.0),
        one_way_rate=draw_or_zero(0.4, 0.1, 2.0),
        pauses_rate=draw_or_zero(0.3, 0.1, 1.0),
        hints_rate=draw_or_zero(0.4, 0.2, 10.0),
        stale_leaders_rate=draw_or_zero(0.4, 0.1, 1.0),
        disk_failures_rate=draw_or_zero(0.3, 0.05, 0.5),
        power_cuts_rate=draw_or_zero(0.2, 0.05, 0.3),
        fault_s=rng.choice([0.05, 0.3, 1.0, 2.0]),
        clock_drift=rng.choice([0.0, 0.0, 0.0, 0.1, 0.3, 1.0]),
        tick_late_s=draw_or_zero(0.4, 0.0, 0.05),
        batching=draw_or_zero(0.5, 0.0, 0.8),
        snapshot_entries=rng.choice([3, 10, 40, 1000]),
        with_store=with_store or clients > 0,
        segment_bytes=segment_bytes,
        clients=clients,
        client_rate=rng.choice([2.0, 10.0, 50.0]),
        client_patience_s=rng.choice([0.2, 1.0, 4.0]),
        keys=rng.choice([1, 2, 5]),
        kills_rate=draw_or_zero(0.4, 0.1, 2.0),
        midway_crashes_rate=draw_or_zero(0.4, 0.1, 3.0),
        clogs_rate=draw_or_zero(0.3, 0.1, 2.0),
        resets_rate=draw_or_zero(0.4, 0.1, 5.0),
        tick_bursts_rate=draw_or_zero(0.2, 0.1, 2.0),
        damages_rate=draw_or_zero(0.3, 0.1, 2.0),
        apply_late_s=draw_or_zero(0.3, 0.0, 0.1),
        sessions=rng.choice([0.0, 0.5, 1.0]),
        wall_speed=rng.choice([1.0, 3000.0]),
        changes_rate=draw_or_zero(0.4, 0.2, 4.0),
    )
    services = rng.choice([0, 0, 0, 0, 1, 2])
    return with_services(parameters, services) if services else parameters


def with_services(base: Parameters, services: int) -> Parameters:
    """Adapt parameters to a run with services, which needs more time, fixed members and undamaged disks."""
    return attrs.evolve(
        base,
        services=services,
        with_store=True,
        duration_s=base.duration_s * 2,
        changes_rate=0.0,
        damages_rate=0.0,
        options=attrs.evolve(base.options, uncommitted_bytes_max=1_000_000),
        proposals_rate=min(base.proposals_rate, 5.0),
    )

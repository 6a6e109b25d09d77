"""The parameters and seeds of simulations with busy clients."""

from swarmtui.sim.parameters import NetworkParameters, Parameters

SEEDS = 30
BUSY = Parameters(
    nodes=3,
    duration_s=6.0,
    network=NetworkParameters(delay_mean_s=0.005),
    clients=6,
    client_rate=30.0,
    client_patience_s=0.5,
    keys=2,
    with_store=True,
    crashes_rate=0.5,
    stale_leaders_rate=0.5,
    partitions_rate=0.5,
    snapshot_entries=20,
)

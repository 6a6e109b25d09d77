"""The wait that ends `up --wait`, `status --wait`, `wait_healthy`, `swarmtui.start` and the pytest fixture.

`health.working` has its rules. This package gathers the facts for them, and changes nothing.

wait           polls until the services work, one has failed for good, or the time is up
poll           one look at the cluster
fresh_checks   has the nodes run the health checks now
edits          finds the newest edit, which a reloader may not have seen yet
"""

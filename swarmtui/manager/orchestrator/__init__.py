"""Orchestrators create, restart and replace tasks until each service matches its spec.

A *slot* is the place of one replica: the sequence of tasks that succeed each other under one number, or on one node for
a global service. A task is *runnable* while its desired state is at most RUNNING, even if it has exited. It is *up to
date* if it matches its service's current spec, and *outdated* otherwise.

A task that an update creates is *monitored*: it must stay healthy for the monitor period, or it counts as a failure of
the update. A replacement without a health check is also *on trial*: it counts as healthy only once its node reports
that it has run for `HEALTHY_AFTER_S`. A task's `spec_version` is the index of the log entry that created it.

    replicated, global_, jobs   decide which slots a service has, one module per service mode
    base, budget                what those three share; how much of their work fits into one transaction
    slots, restart_delay        replace a slot's task when it exits or loses its node; ended_task says why
    monitoring                  decides how an update judges the start of each new task
    update_and_rollback         replaces outdated tasks; the other update_* modules are its parts
    dependents                  restarts the services that depend on an updated one, as Compose does
    moves                       replaces healthy tasks for a drain or a rebalance
    released_tasks              starts the tasks that wait for a delay, a predecessor or a dependency
    enforcer                    evicts tasks that no longer fit their node
    reaper                      deletes old tasks
    image_pinner                records which image a service runs
    timetable                   decides when a scheduled job is due
"""
